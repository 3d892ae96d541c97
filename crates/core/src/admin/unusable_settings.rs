//! The stored values that make requests fail. `keyraft doctor` and the console's home page report them.

use keyraft_model::{Client, ClientUuid, secrets::is_placeholder};
use keyraft_store::{Source, clients};

use crate::{Error, RealmView, realm::pattern_settings::UnsupportedPattern};

/// One such value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnusableSetting {
    /// The client with this UUID and `client_id` has a placeholder as its secret.
    #[error("The secret of the client {1} is a placeholder from an export.")]
    ClientSecret(ClientUuid, String),
    /// A regular expression cannot run.
    #[error("{0}")]
    Pattern(UnsupportedPattern),
}

impl UnusableSetting {
    /// Returns the effect and the remedy.
    pub const fn remedy(&self) -> &'static str {
        match self {
            Self::ClientSecret(..) => {
                "Everybody can guess it, so a production server refuses it. Generate a new secret."
            }
            Self::Pattern(_) => UnsupportedPattern::REMEDY,
        }
    }
}

/// Checks a realm and its first `max_clients` clients. Their secrets are encrypted, so the database cannot select them.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn of_realm(
    on: &impl Source,
    realm: &RealmView,
    max_clients: Option<i64>,
) -> Result<Vec<UnusableSetting>, Error> {
    let stored = clients::list(on, &realm.id, None, 0, max_clients).await?;
    let clients = || stored.iter().map(|stored| &stored.value).filter(|client| client.enabled);
    let mut patterns =
        UnsupportedPattern::of_realm(realm, &realm.configs, realm.profile(), realm.scopes.values());
    patterns.extend(clients().filter_map(UnsupportedPattern::of_client));
    Ok(patterns
        .into_iter()
        .map(UnusableSetting::Pattern)
        .chain(clients().filter_map(placeholder_secret))
        .collect())
}

fn placeholder_secret(client: &Client) -> Option<UnusableSetting> {
    (client.is_confidential()
        && client.is_openid_connect()
        && client.secret.as_deref().is_some_and(is_placeholder))
    .then(|| UnusableSetting::ClientSecret(client.id.clone(), client.client_id.clone()))
}
