//! The actors of dynamic client registration.
//!
//! A registrant has no admin role, so [`Actor::require`] denies it every administrative operation. It can only use the
//! operations of [`crate::admin::client_registration`], which check its token.

use keyraft_model::RealmId;

use super::{Actor, Kind};
use crate::{
    Error, RealmView,
    admin::initial_access::{RegistrationAuth, RegistrationToken},
};

/// The authentication of a caller of the client registration endpoint.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RegistrationCaller<'a> {
    /// No token.
    Anonymous,
    /// An initial access token.
    Initial { id: &'a str, web_origins: &'a [String] },
    /// A registration access token, which is valid only for the client that stores its id.
    Own { id: &'a str, introduced: RegistrationAuth },
    /// An access token. The actor's admin roles decide.
    Bearer,
}

impl Actor {
    /// A caller of the client registration endpoint without a token.
    pub fn registrant(realm: &RealmId) -> Self {
        Self::new(Kind::Registrant(None), realm.clone())
    }

    /// A caller of the client registration endpoint with a token from [`crate::Core::read_registration_token`].
    pub fn registrant_with(realm: &RealmId, token: RegistrationToken) -> Self {
        Self::new(Kind::Registrant(Some(token)), realm.clone())
    }

    /// Checks that the actor may call the client registration endpoint of `realm`.
    pub(crate) fn registration_caller(&self, realm: &RealmView) -> Result<RegistrationCaller<'_>, Error> {
        match &self.kind {
            _ if !self.acts_in(realm) => Err(Error::Denied("the caller belongs to another realm")),
            Kind::Registrant(None) => Ok(RegistrationCaller::Anonymous),
            Kind::Registrant(Some(RegistrationToken::Initial { id, web_origins })) => {
                Ok(RegistrationCaller::Initial { id, web_origins })
            }
            Kind::Registrant(Some(RegistrationToken::Own { id, introduced })) => {
                Ok(RegistrationCaller::Own { id, introduced: *introduced })
            }
            Kind::Administrator(_) | Kind::System => Ok(RegistrationCaller::Bearer),
            Kind::User(_) => Err(Error::Denied("self-service cannot register clients")),
        }
    }
}
