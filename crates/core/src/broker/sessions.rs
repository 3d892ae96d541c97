//! Keeps what a brokered session needs later: the provider's tokens, and its session id for logout.

use keyraft_cluster::session::UserSession;
use keyraft_federation::identity::BrokeredIdentity;
use keyraft_model::IdentityProvider;

use crate::{Core, Error, RealmView};

impl Core {
    /// Records a brokered login once its session exists, and stores the tokens if the provider's `storeToken` says so.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn record_brokered_login(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        identity: &BrokeredIdentity,
        session: &UserSession,
    ) -> Result<(), Error> {
        todo!()
    }
}
