//! Authenticates the caller of the client registration endpoint.

use http::{StatusCode, header};
use keyraft_core::identity::actor::{Actor, RequestInfo, registration::RegistrationToken};
use keyraft_management::AdministrationExt as _;
use keyraft_oidc::{
    Oidc,
    bearer::{self, BearerError},
    realm_request::RealmRequest,
};

use crate::error::Error;

/// The caller of a request.
pub(super) struct Caller {
    pub(super) actor: Actor,
    /// The registration access token that the caller presented. Responses repeat it unless it is replaced.
    pub(super) token: Option<String>,
}

impl Caller {
    /// Reads the `Authorization` header.
    ///
    /// # Errors
    /// 401 for a token that is invalid or from another realm.
    pub(super) async fn find(oidc: &Oidc, realm_request: &RealmRequest) -> Result<Self, Error> {
        let request = RequestInfo {
            ip: realm_request.ip(),
            issuer: Some(realm_request.issuer.clone()),
            resource_path: None,
        };
        let caller = |actor: Actor, token: Option<String>| Self { actor: actor.with_request(request), token };
        let realm = &realm_request.realm.settings;
        let line = realm_request.header(header::AUTHORIZATION).map_err(|_| undecodable())?;
        let parts = line.and_then(|line| line.split_once(' '));
        let Some((_, presented)) = parts.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")) else {
            return Ok(caller(Actor::registrant(&realm.id), None));
        };
        let presented = presented.trim();
        let Some(token) = oidc
            .core
            .admin()
            .read_registration_token(&realm_request.realm, &realm_request.issuer, presented)
            .await?
        else {
            return Ok(caller(administrator(oidc, realm_request).await?, None));
        };
        let own = match &token {
            RegistrationToken::Own { .. } => Some(presented.to_owned()),
            RegistrationToken::Initial { id, .. } => {
                if !realm.initial_access_tokens().iter().any(|known| known.id == *id) {
                    return Err(invalid_token("No initial access token"));
                }
                None
            }
        };
        Ok(caller(Actor::registrant_with(&realm.id, token), own))
    }
}

/// The actor for an access token of this realm.
async fn administrator(oidc: &Oidc, realm_request: &RealmRequest) -> Result<Actor, Error> {
    let found = bearer::bearer(oidc, &realm_request.origin, &realm_request.headers).await;
    let found = found.map_err(|error| match error {
        BearerError::Failure(error) => error.into(),
        BearerError::Unauthorized | BearerError::ForeignOrigin => undecodable(),
    })?;
    if found.realm.id != realm_request.realm.id {
        return Err(undecodable());
    }
    // Keycloak requires the scope of nobody here, so the service accounts that register clients lack it.
    if !found.is_for_admin_api(oidc) && found.user.user.service_account_client.is_none() {
        return Err(invalid_token("The token lacks the client scope kc-admin-api"));
    }
    found.require_administration_of(oidc, &found.realm).await?;
    let principal = found.principal(oidc).await?;
    Ok(oidc.core.administrator(&principal, &realm_request.realm).await?)
}

fn undecodable() -> Error {
    invalid_token("Failed decode token")
}

/// 401 with a message.
pub(super) fn invalid_token(message: &str) -> Error {
    Error::Described(StatusCode::UNAUTHORIZED, "invalid_token", message.to_owned())
}
