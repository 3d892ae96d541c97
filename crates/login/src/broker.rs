//! Signs a user in through an identity provider.

mod first_login;
mod link;

use axum::response::Response;
use keyraft_core::Error;
use keyraft_federation::identity::BrokeredIdentity;
use keyraft_model::IdentityProvider;
use serde::{Deserialize, Serialize};

use self::first_login::FirstLogin;
use crate::auth_context::AuthContext;

/// A verified answer of an identity provider, kept until its login ends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BrokerLogin {
    /// The id of its row, for `Core::broker_login`.
    pub(crate) id: String,
    /// The provider's alias.
    pub(crate) alias: String,
    /// The provider's answer.
    pub(crate) identity: BrokeredIdentity,
    /// The state of the first broker login flow.
    pub(crate) first: FirstLogin,
}

/// The reason for sending the browser to a provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Purpose {
    /// To sign in.
    SignIn,
    /// To link the provider's account to the signed-in user.
    Link,
}

impl AuthContext {
    /// Redirects to the broker login endpoint of a provider.
    pub(crate) fn redirect_to_provider(&mut self, alias: &str, purpose: Purpose) -> Response {
        todo!()
    }

    /// The URL of the broker login endpoint of a provider, for a link on a page.
    pub(crate) fn provider_login_url(&self, alias: &str) -> String {
        todo!()
    }

    /// The provider of [`AuthContext::brokered`], if it is still enabled.
    pub(crate) fn broker_provider(&self) -> Option<IdentityProvider> {
        todo!()
    }

    /// Stores a change to [`AuthContext::brokered`].
    pub(crate) async fn save_brokered(&mut self) -> Result<(), Error> {
        todo!()
    }

    /// Continues with the post broker login flow or the required actions, once [`AuthContext::user`] is linked.
    pub(crate) async fn continue_as_linked(&mut self) -> Result<Response, Error> {
        todo!()
    }
}
