//! Finds the settings with which nobody can sign in to a realm's admin console, and asks before a change makes one.
//!
//! Only `master` is judged by all of them, because its administrators can mend every other realm.

use std::{
    mem::discriminant,
    sync::{Arc, OnceLock},
};

use futures::future::BoxFuture;
use keyraft_core::{
    ClientView, Core, RealmView,
    identity::{actor::Actor, audit::stage::ChangeGuard},
};
use keyraft_model::{Client, RealmId, User};
use keyraft_realm::{
    admin_roles::{ADMIN, MASTER},
    authz,
    features::Features,
};
use keyraft_store::{Db, Error as StoreError, ReadSource, RolesOf, Tx, clients, realm_parts, role_lists};

use crate::workflow_runs::lockout::able_holders;

/// The client of the admin console.
pub const CONSOLE_CLIENT: &str = "security-admin-console";

/// Returns the sentence that says why the browser flow with an alias admits nobody, if that is so.
pub type FlowReview = fn(&RealmView, &str) -> Option<String>;

/// A reason why nobody can sign in.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Lockout {
    /// The browser flow with this alias admits nobody, for this reason.
    #[error("Users sign in with the flow {0}. {1}")]
    Flow(String, String),
    /// The console's client is missing or disabled.
    #[error("The client {CONSOLE_CLIENT} is missing or disabled.")]
    ClientDisabled,
    /// The console's client cannot receive an authorization code.
    #[error("The client {CONSOLE_CLIENT} lacks the standard flow, or the console's redirect URI.")]
    ClientCannotSignIn,
    /// The console's client hides the role `admin`.
    #[error("The role {ADMIN} is not in the scope of the client {CONSOLE_CLIENT}.")]
    RoleOutOfScope,
    /// No enabled user has the role `admin`.
    #[error("No enabled user has the role {ADMIN}.")]
    NoAdministrator,
}

/// Returns the lockouts of a realm.
pub async fn find(
    on: &impl ReadSource,
    realm: &RealmView,
    review: FlowReview,
) -> Result<Vec<Lockout>, StoreError> {
    let of_flow = |alias: &str| review(realm, alias).map(|reason| Lockout::Flow(alias.to_owned(), reason));
    if realm.name != MASTER {
        return Ok(of_flow(&realm.browser_flow).filter(|_| realm.enabled).into_iter().collect());
    }
    let mut found = Vec::new();
    match clients::find_by_client_id(on, &realm.id, CONSOLE_CLIENT).await? {
        Some(stored) => {
            let scope_mappings = role_lists::list(on, &realm.id, RolesOf::Client(&stored.value.id)).await?;
            let view = ClientView { client: stored.value, ver: stored.ver, scope_mappings };
            found.extend(of_flow(browser_flow(realm, &view.client)));
            found.extend(of_client(realm, &view));
        }
        None => found.push(Lockout::ClientDisabled),
    }
    if administrators(on, realm).await?.is_empty() {
        found.push(Lockout::NoAdministrator);
    }
    Ok(found)
}

/// Returns enabled users who have the role `admin`: at least two, if there are so many.
pub async fn administrators(on: &impl ReadSource, master: &RealmView) -> Result<Vec<User>, StoreError> {
    match master.roles.find_by_name(None, ADMIN) {
        Some(role) => able_holders(on, master, &role.id).await,
        None => Ok(Vec::new()),
    }
}

fn browser_flow<'a>(realm: &'a RealmView, client: &'a Client) -> &'a str {
    match client.authentication_flow_binding_overrides.get("browser").filter(|id| !id.is_empty()) {
        Some(id) => realm.flows.iter().find(|flow| flow.id.as_str() == id).map_or(id, |flow| &flow.alias),
        None => &realm.browser_flow,
    }
}

fn of_client(master: &RealmView, view: &ClientView) -> impl Iterator<Item = Lockout> {
    let client = &view.client;
    // The host is not known here, so any wildcard may match.
    let may_match = |uri: &String| uri.ends_with('*') || uri.contains("/console");
    let can_sign_in =
        client.standard_flow_enabled && !client.bearer_only && client.redirect_uris.iter().any(may_match);
    let scopes: Vec<_> = master.scopes_of(&client.default_client_scopes).collect();
    let has_admin = authz::roles_in_scope(master, view, &scopes).is_none_or(|roles| {
        master.roles.find_by_name(None, ADMIN).is_some_and(|admin| roles.contains(&admin.id))
    });
    [
        (client.enabled, Lockout::ClientDisabled),
        (can_sign_in, Lockout::ClientCannotSignIn),
        (has_admin, Lockout::RoleOutOfScope),
    ]
    .into_iter()
    .filter_map(|(is_fine, lockout)| (!is_fine).then_some(lockout))
}

/// Refuses an actor's transactions if they would add a lockout to a realm.
pub struct LockoutGuard {
    store: Db,
    realm: RealmId,
    features: Features,
    review: FlowReview,
    refused: OnceLock<Lockout>,
}

impl LockoutGuard {
    /// Guards the actor's following writes.
    pub fn attach(core: &Core, actor: &Actor, realm: &RealmView, review: FlowReview) -> Arc<Self> {
        let guard = Arc::new(Self {
            store: core.store.clone(),
            realm: realm.id.clone(),
            features: core.features(),
            review,
            refused: OnceLock::new(),
        });
        actor.stage.lock().guard = Some(guard.clone());
        guard
    }

    /// Returns the lockout for which a transaction was refused.
    pub fn refused(&self) -> Option<&Lockout> {
        self.refused.get()
    }

    async fn lockouts(&self, on: &impl ReadSource) -> Result<Vec<Lockout>, StoreError> {
        let Some(parts) = realm_parts::load(on, &self.realm).await? else { return Ok(Vec::new()) };
        let realm = RealmView::of(parts).with_features(self.features);
        find(on, &realm, self.review).await
    }
}

impl ChangeGuard for LockoutGuard {
    fn check<'a>(&'a self, tx: &'a Tx) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let after = self.lockouts(tx).await?;
            // Outside the transaction, the realm is still unchanged.
            let before = if after.is_empty() { Vec::new() } else { self.lockouts(&self.store).await? };
            let is_new =
                |lockout: &Lockout| before.iter().all(|old| discriminant(old) != discriminant(lockout));
            let Some(lockout) = after.into_iter().find(is_new) else { return Ok(()) };
            self.refused.get_or_init(|| lockout);
            Err(StoreError::Invalid("This would lock everyone out."))
        })
    }
}

impl std::fmt::Debug for LockoutGuard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LockoutGuard").field("realm", &self.realm).finish_non_exhaustive()
    }
}
