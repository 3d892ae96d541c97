//! Links the signed-in user to an account at an identity provider.

use axum::response::Response;
use keyraft_core::Error;
use keyraft_federation::identity::BrokeredIdentity;
use keyraft_model::IdentityProvider;

use crate::auth_context::AuthContext;

impl AuthContext {
    /// Ends a request with [`super::Purpose::Link`]. The error is the provider's error code, such as `access_denied`.
    pub(crate) async fn conclude_link(
        &mut self,
        provider: &IdentityProvider,
        answer: Result<BrokeredIdentity, String>,
    ) -> Result<Response, Error> {
        todo!()
    }
}
