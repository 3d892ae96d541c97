//! Restricts users who are linked to a user federation provider (LDAP, Kerberos).
//!
//! No directory is contacted, so nothing shows whether it has disabled or removed a user. A linked user therefore signs
//! in only with a password that is already stored here, as an import or an administrator left it. Keycloak also prefers
//! such a password to the directory's, in every edit mode. Neither a mailbox nor a session can create one.

use keyraft_model::{Component, ComponentId, Realm, User};
use keyraft_store::users;
use serde::Deserialize as _;

use crate::{Core, Error, RealmView};

/// `providerType` of user federation providers.
pub const USER_STORAGE: &str = "org.keycloak.storage.UserStorageProvider";

/// Users read per query, and at most written per transaction, when a provider's users are unlinked.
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
    provider_in(&realm.realm, &realm.components, id)
}

/// As [`provider`], for a realm that is being imported.
pub(crate) fn provider_in(realm: &Realm, components: &[Component], id: &str) -> Option<Provider> {
    let found = components.iter().find(|of| of.id.as_str() == id && of.provider_type == USER_STORAGE);
    if let Some(found) = found {
        return Some(Provider::new(&found.provider_id, found.config("enabled"), found.config("editMode")));
    }
    let legacy = realm.rest.get("userFederationProviders")?.as_array()?;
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
    /// [`Error::Unavailable`].
    pub async fn unlink_users(&self, realm: &RealmView, provider: &ComponentId) -> Result<(), Error> {
        let (of, unique_email) = (&realm.realm.id, !realm.realm.duplicate_emails_allowed);
        let is_linked = |user: &User| link(user) == Some(provider.as_str());
        let mut after = String::new();
        loop {
            let page = users::list_after(&self.store, of, &after, PAGE).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after.clone_from(&last.value.username);
            let linked: Vec<_> = page
                .into_iter()
                .filter(|found| is_linked(&found.value))
                .map(|found| found.value.id)
                .collect();
            if linked.is_empty() {
                continue;
            }
            let linked = &linked;
            self.write(async |tx| {
                for id in linked {
                    if let Some(mut found) = users::find(&tx, of, id).await? {
                        found.value.federation_link = None;
                        users::update(&tx, of, &found.value, found.ver, unique_email).await?;
                    }
                }
                Ok::<_, keyraft_store::Error>(())
            })
            .await?;
        }
    }
}
