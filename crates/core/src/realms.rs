//! Realms: making, changing and deleting them.

mod check;
mod patch;
mod settings;

use keyraft_cluster::{command::FenceScope, session::Kind};
use keyraft_model::{Client, GroupId, Realm, Rest};
use keyraft_store::{RolesOf, Tx, clients, realms, role_lists};

use crate::{
    Core, Error, RealmView,
    actor::{Actor, MASTER, Principal},
    authz,
    groups::may_join,
    overlay::{fits, invalid, text, texts},
    policies::password::PasswordPolicy,
    roles::taken,
};
use check::{check, is_ssl_required, no_reserved};
use settings::changed;
pub(crate) use settings::settle_shared_emails;

/// What reads back instead of a secret; coming in, it means "as it is".
pub const MASKED: &str = "**********";

/// Longest name of a realm.
const MAX_NAME: usize = 255;

/// Rejects a representation whose password policy is invalid or names a blacklist file that cannot be used.
async fn check_password_policy(given: &Rest) -> Result<(), Error> {
    let Some(line) = text(given, "passwordPolicy") else { return Ok(()) };
    let rejected = |sentence: String| invalid("passwordPolicy", sentence);
    PasswordPolicy::parse(line).map_err(rejected)?.check_files().await.map_err(rejected)
}

/// Runs the checks of a settings update without storing it.
pub(crate) fn check_update(view: &RealmView, given: &Rest) -> Result<(), Error> {
    check(&changed(&view.realm, given)?, view)
}

impl Core {
    /// Creates a realm from a representation, whole or in part, and gives its creator every role over it, unless
    /// he has authority over all realms anyway. Returns its name.
    ///
    /// # Errors
    /// [`Error::Conflict`] (`new realm`), [`Error::Invalid`] with Keycloak's sentence or the path of what does not
    /// fit.
    pub async fn create_realm(&self, given: Rest, creator: &Principal) -> Result<String, Error> {
        let name = text(&given, "realm").unwrap_or_default().to_owned();
        may_be_name(&name)?;
        check_password_policy(&given).await?;
        if text(&given, "sslRequired").is_some_and(|value| !is_ssl_required(value)) {
            return Err(invalid("sslRequired", "Invalid value for sslRequired"));
        }
        let conflict = || Error::Conflict { what: "new realm", name: name.clone() };
        if self.realm(&name).await?.is_some() {
            return Err(conflict());
        }
        // Whoever holds roles of such a client already would have authority over the realm as it is made.
        let stands_for = format!("{name}-realm");
        if let Some(master) = self.realm(MASTER).await?
            && self.client(&master, &stands_for).await?.is_some()
        {
            return Err(Error::Conflict { what: "client", name: stands_for });
        }
        let now = self.sessions.view().await?.now();
        let created =
            crate::import::create_realm_with(&self.store, &self.hasher, given, self.masked_secrets(), now)
                .await;
        if let Err(Error::Conflict { .. }) = created {
            // Another caller was a moment earlier, or the id is another realm's.
            let is_name = realms::find_by_name(&self.store, &name).await?.is_some();
            return Err(if is_name { conflict() } else { Error::Conflict { what: "realm id", name } });
        }
        created?;
        self.give_to_creator(&name, creator).await?;
        Ok(name)
    }

    /// Gives every role of `<realm>-realm` to whoever made the realm.
    async fn give_to_creator(&self, name: &str, creator: &Principal) -> Result<(), Error> {
        // Both changed with the new realm: its client's roles are new, and `admin` includes them.
        let master = self.realm(MASTER).await?.ok_or(Error::NotFound("realm master"))?;
        let Some(view) = self.realm(name).await? else { return Ok(()) };
        let user = self.user(&master, &creator.user.user.id).await?;
        let Some(user) = user.filter(|_| creator.realm.realm.id == master.realm.id) else { return Ok(()) };
        let client = &view.realm.master_admin_client;
        let held: Vec<_> = authz::held_roles(&master, &user).iter().map(|role| role.id.clone()).collect();
        // `impersonation` is made after the creator got his roles, so that Keycloak never gives it.
        let given = master.roles.of(Some(client)).filter(|role| role.name != "impersonation");
        let missing: Vec<_> = given.map(|role| role.id.clone()).filter(|id| !held.contains(id)).collect();
        if !client.is_empty() && !missing.is_empty() {
            let (of, id, missing) = (&master.realm.id, &user.user.id, &missing);
            self.write(async |tx| role_lists::add(&tx, of, RolesOf::User(id), missing).await).await?;
        }
        Ok(())
    }

    /// Lays a representation over a realm's settings; attributes are replaced.
    ///
    /// # Errors
    /// [`Error::Conflict`] when the new name is taken, [`Error::Invalid`] with Keycloak's sentence, [`Error::Denied`]
    /// for a new default group that gives authority which the caller does not have.
    pub async fn update_realm(&self, view: &RealmView, given: &Rest, actor: &Actor) -> Result<(), Error> {
        self.update_realm_with(view, given, &|stored| changed(stored, given), actor).await
    }

    /// Validates and stores the settings that `change` makes of the stored ones by applying `given`.
    async fn update_realm_with(
        &self,
        view: &RealmView,
        given: &Rest,
        change: &(dyn Fn(&Realm) -> Result<Realm, Error> + Sync),
        actor: &Actor,
    ) -> Result<(), Error> {
        let name = text(given, "realm").unwrap_or(&view.realm.realm);
        if name != view.realm.realm {
            if view.realm.realm == MASTER {
                return Err(invalid("realm", "Can't rename master realm"));
            }
            may_be_name(name)?;
            if self.realm(name).await?.is_some() {
                return Err(Error::Conflict { what: "realm", name: name.to_owned() });
            }
        }
        let wanted = change(&view.realm)?;
        // Its administrators' tokens would stop working, so nobody could enable it again.
        if view.realm.realm == MASTER && view.realm.enabled && !wanted.enabled {
            return Err(invalid("enabled", "Can't disable master realm"));
        }
        check(&wanted, view)?;
        check_password_policy(given).await?;
        let default_groups = default_groups(view, given, actor)?;
        let id = &view.realm.id;
        let written = self
            .write(async |tx| {
                let found = realms::find(&tx, id).await?.ok_or(Error::NotFound("realm"))?;
                let mut changed = change(&found.value)?;
                // Two changes that are valid alone can be invalid together.
                check(&changed, view)?;
                if let Some(groups) = &default_groups {
                    changed.default_groups.clone_from(groups);
                }
                realms::update(&tx, &changed, found.ver).await?;
                if changed.realm != found.value.realm {
                    rename_clients(&tx, &found.value, &changed).await?;
                }
                Ok::<_, Error>(())
            })
            .await;
        written.map_err(|error| taken(error, "realm", name))
    }

    /// Has every node forget what it knows of a realm, and read anew what it needs.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn read_anew(&self, view: &RealmView) -> Result<(), Error> {
        let id = &view.realm.id;
        self.write(async |tx| {
            realms::read_anew(&tx, id);
            Ok::<_, Error>(())
        })
        .await?;
        self.caches.drop_all(id);
        Ok(())
    }

    /// Reads, changes and writes a realm's settings in one transaction.
    pub(crate) async fn change_realm<T: Send + 'static>(
        &self,
        audit: &crate::audit::Audit,
        view: &RealmView,
        change: impl Fn(&mut Realm) -> Result<T, Error> + Send + Sync,
    ) -> Result<T, Error> {
        let (id, change) = (&view.realm.id, &change);
        self.write_audited(audit, async |tx| {
            let mut found = realms::find(&tx, id).await?.ok_or(Error::NotFound("realm"))?;
            let done = change(&mut found.value)?;
            realms::update(&tx, &found.value, found.ver).await?;
            Ok::<_, Error>(done)
        })
        .await
    }

    /// Deletes a realm; its rows follow in the background. Its sessions end, and so does the client that
    /// stands for it in `master`.
    ///
    /// # Errors
    /// [`Error::Invalid`] for `master`, [`Error::NotFound`].
    pub async fn delete_realm(&self, view: &RealmView) -> Result<(), Error> {
        if view.realm.realm == MASTER {
            return Err(invalid("realm", "Can't remove master realm"));
        }
        let master = self.realm(MASTER).await?.ok_or(Error::NotFound("realm master"))?;
        let (id, stands_for) = (&view.realm.id, &view.realm.master_admin_client);
        let master = &master.realm.id;
        let was_there = self
            .write(async |tx| {
                if !stands_for.is_empty() {
                    clients::delete(&tx, master, stands_for).await?;
                }
                realms::delete(&tx, id).await
            })
            .await?;
        if !was_there {
            return Err(Error::NotFound("realm"));
        }
        self.sessions.end_before(FenceScope::Realm(id.clone()), &[Kind::Online, Kind::Offline]).await
    }
}

/// The groups that a representation has new users join, if it says so.
fn default_groups(view: &RealmView, given: &Rest, actor: &Actor) -> Result<Option<Vec<GroupId>>, Error> {
    let Some(paths) = texts(given, "defaultGroups") else { return Ok(None) };
    let group = |path: &String| {
        let group = view.groups.find_by_path(path).map(|group| group.id.clone());
        let group = group.ok_or_else(|| invalid("defaultGroups", "Failed to update realm"))?;
        if !view.realm.default_groups.contains(&group) && !may_join(view, &group, actor) {
            return Err(Error::Denied("the group carries more authority than its giver has"));
        }
        Ok(group)
    };
    paths.iter().map(group).collect::<Result<_, _>>().map(Some)
}

/// Refuses what no realm may be called.
///
/// # Errors
/// [`Error::Invalid`] with Keycloak's sentence.
pub fn may_be_name(name: &str) -> Result<(), Error> {
    if name.trim().is_empty() {
        return Err(invalid("realm", "Realm name cannot be empty"));
    }
    no_reserved("name", name)?;
    // An import refuses these, so a realm that was renamed so would not come back from its backup.
    let is_unfit = |character: char| character.is_control() || "%\"'<>".contains(character);
    if name.chars().any(is_unfit) || name == "." || name == ".." {
        return Err(invalid("realm", "Realm name has characters that are not allowed"));
    }
    fits("realm", name, MAX_NAME)
}

/// The clients that carry the realm's name: the one that stands for it in `master`, and its own consoles.
async fn rename_clients(tx: &Tx, was: &Realm, is: &Realm) -> Result<(), Error> {
    if !is.master_admin_client.is_empty()
        && let Some(master) = realms::find_by_name(tx, MASTER).await?
        && let Some(mut found) = clients::find(tx, &master.value.id, &is.master_admin_client).await?
    {
        found.value.client_id = format!("{}-realm", is.realm);
        clients::update(tx, &master.value.id, &found.value, found.ver).await?;
    }
    for client_id in ["account", "account-console", "security-admin-console"] {
        if let Some(mut found) = clients::find_by_client_id(tx, &is.id, client_id).await? {
            move_urls(&mut found.value, &was.realm, &is.realm);
            clients::update(tx, &is.id, &found.value, found.ver).await?;
        }
    }
    Ok(())
}

fn move_urls(client: &mut Client, was: &str, is: &str) {
    for root in ["realms", "admin"] {
        let (was, is) = (format!("/{root}/{was}/"), format!("/{root}/{is}/"));
        for url in client.base_url.iter_mut().chain(&mut client.redirect_uris) {
            *url = url.replace(&was, &is);
        }
    }
}
