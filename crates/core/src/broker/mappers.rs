//! Runs the mappers of an identity provider.

use keyraft_federation::identity::BrokeredIdentity;
use keyraft_model::{IdentityProvider, User};

use crate::{Error, RealmView};

/// Returns the user that a first login proposes: username, names, email address and mapped attributes, without an id.
///
/// # Errors
/// [`Error::Invalid`] if the provider has a mapper that this release does not run.
pub fn propose_user(
    realm: &RealmView,
    provider: &IdentityProvider,
    identity: &BrokeredIdentity,
) -> Result<User, Error> {
    todo!()
}

/// Returns the notes that mappers add to the user session.
pub fn session_notes(
    realm: &RealmView,
    provider: &IdentityProvider,
    identity: &BrokeredIdentity,
) -> Vec<(String, String)> {
    todo!()
}
