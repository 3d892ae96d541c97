//! Calls upstream identity providers through the outbound guard.

use keyraft_federation::{
    identity::{BrokeredIdentity, Tokens},
    upstream::{AuthorizationRequest, Callback, LogoutToken, UpstreamError},
};
use keyraft_model::IdentityProvider;

use crate::{Core, RealmView};

impl Core {
    /// Returns the URL at which the provider authenticates the user.
    ///
    /// # Errors
    /// [`UpstreamError`].
    pub async fn upstream_authorization_url(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        request: AuthorizationRequest<'_>,
    ) -> Result<String, UpstreamError> {
        todo!()
    }

    /// Redeems an authorization code and verifies the provider's answers.
    ///
    /// # Errors
    /// [`UpstreamError`].
    pub async fn redeem_upstream_code(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        callback: Callback<'_>,
    ) -> Result<BrokeredIdentity, UpstreamError> {
        todo!()
    }

    /// Redeems a refresh token.
    ///
    /// # Errors
    /// [`UpstreamError`].
    pub async fn refresh_upstream_tokens(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        refresh_token: &str,
    ) -> Result<Tokens, UpstreamError> {
        todo!()
    }

    /// Verifies a provider's back-channel logout token.
    ///
    /// # Errors
    /// [`UpstreamError`].
    pub async fn verify_upstream_logout_token(
        &self,
        realm: &RealmView,
        provider: &IdentityProvider,
        token: &str,
    ) -> Result<LogoutToken, UpstreamError> {
        todo!()
    }
}
