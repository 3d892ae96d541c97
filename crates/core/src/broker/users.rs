//! Finds, creates, links and updates the users of an identity provider.

use std::sync::Arc;

use keyraft_federation::identity::BrokeredIdentity;
use keyraft_model::{IdentityProvider, User, UserId};

use crate::{Core, Error, RealmView, UserRecord};

impl Core {
    /// Returns the user who is linked to an account at a provider. It is never a service account.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn brokered_user(
        &self,
        realm: &RealmView,
        alias: &str,
        subject: &str,
    ) -> Result<Option<Arc<UserRecord>>, Error> {
        todo!()
    }

    /// Creates the user of a first login, with default and mapped roles and groups, `trustEmail` applied, and the link, in one
    /// transaction. `reviewed` is [`super::mappers::propose_user`] after the review.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the username, the address or the account at the provider is taken; [`Error::Unavailable`].
    pub async fn create_brokered_user(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        identity: &BrokeredIdentity,
        reviewed: User,
    ) -> Result<Arc<UserRecord>, Error> {
        todo!()
    }

    /// Links an existing user, who has proved to own both accounts. `replaces` allows it to replace the user's link to this provider.
    ///
    /// # Errors
    /// [`Error::Conflict`] if either account has another link; [`Error::Unavailable`].
    pub async fn link_brokered_user(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        identity: &BrokeredIdentity,
        user: &UserId,
        replaces: bool,
    ) -> Result<Arc<UserRecord>, Error> {
        todo!()
    }

    /// Updates a linked user at a later login, according to the sync modes. It writes only if something changes.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the new address is taken; [`Error::Invalid`] for a mapper that does not run; [`Error::Unavailable`].
    pub async fn sync_brokered_user(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        identity: &BrokeredIdentity,
        user: &UserId,
    ) -> Result<Arc<UserRecord>, Error> {
        todo!()
    }
}
