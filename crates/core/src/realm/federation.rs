//! Restricts users who are linked to a user federation provider (LDAP, Kerberos).
//!
//! No directory is contacted, so nothing shows whether it has disabled or removed a user. A linked user therefore signs
//! in only with a password that is already stored here, as an import or an administrator left it. Keycloak also prefers
//! such a password to the directory's, in every edit mode. Neither a mailbox nor a session can create one.

use keyraft_model::{Component, ComponentId, Realm, User, UserId};
use keyraft_store::users;
use serde::Deserialize as _;

use crate::{
    Core, Error, RealmView,
    admin::{
        actor::{Actor, Permission, Resource},
        audit::Audit,
    },
};

/// `providerType` of user federation providers.
pub const USER_STORAGE: &str = "org.keycloak.storage.UserStorageProvider";

/// Users read per query, and at most written per transaction, when a provider's users are unlinked or removed.
const PAGE: i64 = 500;

/// The settings of a provider that apply without its directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Provider {
    pub(crate) enabled: bool,
    read_only: bool,
}

impl Provider {
    /// Applies Keycloak's defaults. An unknown edit mode is read-only.
    fn new(provider_id: &str, enabled: Option<&str>, edit_mode: Option<&str>) -> Self {
        Self {
            enabled: enabled.is_none_or(|value| value.eq_ignore_ascii_case("true")),
            read_only: edit_mode
                .map_or(provider_id != "kerberos", |mode| !matches!(mode, "WRITABLE" | "UNSYNCED")),
        }
    }
}

/// An entry of `userFederationProviders`, which old exports have instead of a component.
#[derive(Default, serde::Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LegacyProvider {
    provider_name: String,
    config: LegacyConfig,
}

#[derive(Default, serde::Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LegacyConfig {
    enabled: Option<String>,
    edit_mode: Option<String>,
}

/// The id of the provider that a user is linked to. A blank link is none.
pub fn link(user: &User) -> Option<&str> {
    user.federation_link.as_deref().filter(|link| !link.trim().is_empty())
}

/// The realm's provider with that id.
pub(crate) fn provider(realm: &RealmView, id: &str) -> Option<Provider> {
    provider_in(&realm.settings, &realm.components, id)
}

/// As [`provider`], for a realm that is being imported.
pub(crate) fn provider_in(realm: &Realm, components: &[Component], id: &str) -> Option<Provider> {
    let found = components.iter().find(|of| of.id.as_str() == id && of.provider_type == USER_STORAGE);
    if let Some(found) = found {
        return Some(Provider::new(&found.provider_id, found.config("enabled"), found.config("editMode")));
    }
    let legacy = realm.extra.get("userFederationProviders")?.as_array()?;
    let LegacyProvider { provider_name, config } =
        LegacyProvider::deserialize(legacy.iter().find(|entry| entry["id"] == id)?).ok()?;
    Some(Provider::new(&provider_name, config.enabled.as_deref(), config.edit_mode.as_deref()))
}

/// Whether a `READ_ONLY` provider owns the user's profile and password, so that the user cannot change them.
pub fn is_read_only(realm: &RealmView, user: &User) -> bool {
    link(user).is_some_and(|id| provider(realm, id).is_none_or(|provider| provider.read_only))
}

/// Whether an emailed link may set the user's password. For a linked user it would bypass a lock in the directory.
pub fn may_reset_password(user: &User) -> bool {
    link(user).is_none()
}

impl Core {
    /// Turns every user of a provider into a local user. After a failure, calling it again continues the work.
    ///
    /// # Errors
    /// [`Error::Denied`], also at a user with more permissions than the caller; [`Error::Unavailable`].
    pub async fn unlink_users(
        &self,
        actor: &Actor,
        realm: &RealmView,
        provider: &ComponentId,
    ) -> Result<(), Error> {
        actor.require(realm, Permission::ManageRealm, Resource::Realm)?;
        let (of, unique_email) = (&realm.id, !realm.duplicate_emails_allowed);
        let mut after = String::new();
        while let Some(linked) = self.next_linked(realm, provider, &mut after).await? {
            let linked = &linked;
            self.write(async |tx| {
                for id in linked {
                    if let Some(mut found) = users::load(&tx, of, id).await? {
                        actor.require_permissions_of_user(realm, &found.value)?;
                        crate::directory::groups::release(&tx, of, &mut found.value).await?;
                        found.value.user.federation_link = None;
                        users::update(&tx, of, &found.value.user, found.ver, unique_email).await?;
                    }
                }
                Ok::<_, Error>(())
            })
            .await?;
        }
        Ok(())
    }

    /// Deletes every user of a provider. After a failure, calling it again continues the work.
    ///
    /// # Errors
    /// As [`Core::unlink_users`].
    pub async fn remove_linked_users(
        &self,
        actor: &Actor,
        realm: &RealmView,
        provider: &ComponentId,
    ) -> Result<(), Error> {
        actor.require(realm, Permission::ManageRealm, Resource::Realm)?;
        let mut after = String::new();
        while let Some(linked) = self.next_linked(realm, provider, &mut after).await? {
            for id in &linked {
                match self.remove_user(actor, &Audit::default(), realm, id).await {
                    Ok(()) | Err(Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// The next users of a provider behind the username `after`, which is advanced; `None` at the end.
    async fn next_linked(
        &self,
        realm: &RealmView,
        provider: &ComponentId,
        after: &mut String,
    ) -> Result<Option<Vec<UserId>>, Error> {
        loop {
            let page = users::list_after(&self.store, &realm.id, after, PAGE).await?;
            let Some(last) = page.last() else { return Ok(None) };
            after.clone_from(&last.value.username);
            let linked = page.into_iter().filter(|found| link(&found.value) == Some(provider.as_str()));
            let ids: Vec<_> = linked.map(|found| found.value.id).collect();
            if !ids.is_empty() {
                return Ok(Some(ids));
            }
        }
    }
}
