//! The persistent SAML name identifiers of users, in Keycloak's user attributes.

use std::sync::{Mutex, PoisonError};

use keyraft_crypto::random;
use keyraft_macros::boxed_future;
use keyraft_model::{EntityKind, User};
use keyraft_realm::user_profile::reserved::ATTRIBUTE_PREFIX;

use crate::{Core, Error, RealmView};

/// Returns a new opaque name in Keycloak's form.
pub fn generate() -> String {
    format!("G-{}", random::uuid())
}

/// Returns the name that a user has for a client: the client's own, or else the one for all clients.
pub fn stored<'a>(user: &'a User, client_id: &str) -> Option<&'a str> {
    let named = |suffix: &str| user.attribute(&format!("{ATTRIBUTE_PREFIX}{suffix}"));
    [client_id, "*"].into_iter().filter_map(named).find(|name| !name.is_empty())
}

impl Core {
    /// Returns a user's persistent name for a client, and stores a new one if they have none.
    ///
    /// Concurrent first logins get the same name. The user of a read-only directory gets one too.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the user was deleted; [`Error::Unavailable`].
    #[boxed_future]
    pub async fn persistent_name(
        &self,
        realm: &RealmView,
        user: &User,
        client_id: &str,
    ) -> Result<String, Error> {
        if let Some(name) = stored(user, client_id) {
            return Ok(name.to_owned());
        }
        // A client with the id `*` must not create the name that all other clients would then get.
        if client_id == "*" {
            return Err(Error::Invalid {
                field: "clientId".into(),
                rule: "a client with the id * gets no generated persistent names".into(),
            });
        }
        // The transaction may run several times. Its last run has seen the name that a concurrent login stored.
        let new = generate();
        let chosen = Mutex::new(None);
        self.change_user(realm, &user.id, |user| {
            let known = stored(user, client_id).map(str::to_owned);
            if known.is_none() {
                user.attributes.insert(format!("{ATTRIBUTE_PREFIX}{client_id}"), vec![new.clone()]);
            }
            *chosen.lock().unwrap_or_else(PoisonError::into_inner) = known.or_else(|| Some(new.clone()));
        })
        .await?;
        chosen.into_inner().unwrap_or_else(PoisonError::into_inner).ok_or(Error::NotFound(EntityKind::User))
    }
}
