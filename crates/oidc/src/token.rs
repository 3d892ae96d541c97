//! `POST /realms/{realm}/protocol/openid-connect/token` (RFC 6749 section 3.2).
//!
//! The phases are fixed: find the grant type, authenticate the client, check the origin, validate the request, redeem,
//! issue. A grant implements only `redeem`.

mod event;
mod policies;

use std::sync::OnceLock;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode};
use keyraft_core::client_policies::Violation;
use keyraft_core::token_protection::Protected;
use keyraft_model::client_attribute;
use keyraft_web::Form;
use keyraft_wire::oauth::token_request::{self, GrantType, Unreadable};
use keyraft_wire::oauth::{ErrorCode, Params, scope};

use crate::Oidc;
use crate::asked::Asked;
use crate::client_auth::{self, ClientAuthError};
use crate::client_policies::PolicyCheck;
use crate::cors::{Cors, ForeignOrigin};
use crate::dpop::{self, ProofError};
use crate::grants::token_exchange::ExchangeError;
use crate::grants::{self, GrantError};
use crate::protection::{self, Unprotected};
use crate::refusal::{Refusal, json, no_store};
use crate::tokens::issue::{self, IssueError, TokenSet};

/// An error of the token endpoint.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenError {
    /// The realm requires HTTPS for this request.
    #[error("https is required")]
    Plain,
    /// The realm is disabled.
    #[error("realm is disabled")]
    RealmDisabled,
    /// The grant type is missing or unsupported, or a parameter is repeated.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// Client authentication failed.
    #[error(transparent)]
    Client(#[from] ClientAuthError),
    /// A bearer-only client never gets tokens.
    #[error("client is bearer-only")]
    BearerOnly,
    /// The client's tokens would be less protected than configured.
    #[error(transparent)]
    Unprotected(#[from] Unprotected),
    /// The `DPoP` proof is invalid, or required and missing.
    #[error(transparent)]
    Proof(#[from] ProofError),
    /// A client policy refuses the request, and the response has this error code.
    #[error("{1}")]
    Policy(ErrorCode, Violation),
    /// The grant was not redeemed.
    #[error(transparent)]
    Grant(#[from] GrantError),
    /// An internal error.
    #[error("something behind us failed")]
    Failure(#[from] keyraft_core::Error),
}

impl TokenError {
    /// Returns the error response for the client.
    fn refusal(&self) -> Refusal {
        match self {
            Self::Plain => Refusal::https_required(),
            Self::RealmDisabled => Refusal::realm_disabled(),
            Self::Unreadable(error) => Refusal::bad_request(
                match error {
                    Unreadable::GrantTypeMissing | Unreadable::Duplicated => ErrorCode::InvalidRequest,
                    Unreadable::GrantTypeUnsupported => ErrorCode::UnsupportedGrantType,
                },
                error.to_string(),
            ),
            Self::Client(error) => error.refusal(),
            Self::BearerOnly => Refusal::bad_request(ErrorCode::InvalidClient, "Bearer-only not allowed"),
            Self::Failure(error) | Self::Proof(ProofError::Failure(error)) => Refusal::failure(error),
            Self::Unprotected(_) | Self::Proof(_) => {
                Refusal::bad_request(ErrorCode::InvalidRequest, self.to_string())
            }
            Self::Policy(code, _) => Refusal::bad_request(*code, self.to_string()),
            Self::Grant(error) => error.refusal(),
        }
    }
}

/// Handles a token request.
pub(crate) async fn token(State(oidc): State<Oidc>, asked: Asked, Form(form): Form) -> Response {
    let cors = Cors::new(&asked);
    let params = Params::new(form.into_pairs());
    let answer = async {
        let grant = match begin(&asked, &params) {
            Ok(grant) => grant,
            Err(error) => return Ok(error.refusal().into_response()),
        };
        let about = OnceLock::new();
        let told = event::Told { oidc: &oidc, asked: &asked, grant, params: &params, about: &about };
        let client = match client_auth::authenticate(&oidc, &asked, &params).await {
            Ok(client) => client,
            Err(error) => {
                let error = TokenError::Client(error);
                told.refused(None, &error);
                return Ok(cors.open(error.refusal().into_response()));
            }
        };
        cors.check(&asked, &client)?;
        let redemption = grants::Redemption {
            oidc: &oidc,
            asked: &asked,
            client: &client,
            params: &params,
            about: &about,
            key: None,
        };
        let answer = match redeem(grant, redemption).await {
            Ok(tokens) => {
                told.issued(&client, &tokens);
                shown(&tokens)
            }
            Err(error) => {
                told.refused(Some(&client), &error);
                Err(error)
            }
        };
        Ok::<_, ForeignOrigin>(cors.open(answer.unwrap_or_else(|error| error.refusal().into_response())))
    };
    no_store(answer.await.unwrap_or_else(IntoResponse::into_response))
}

/// Runs the checks that precede client authentication.
fn begin(asked: &Asked, params: &Params) -> Result<GrantType, TokenError> {
    if !asked.is_secure_enough() {
        return Err(TokenError::Plain);
    }
    if !asked.realm.realm.enabled {
        return Err(TokenError::RealmDisabled);
    }
    Ok(token_request::grant_type(params)?)
}

async fn redeem(grant: GrantType, redemption: grants::Redemption<'_>) -> Result<TokenSet, TokenError> {
    let grants::Redemption { oidc, asked, client, about, .. } = redemption;
    if client.client.bearer_only {
        return Err(TokenError::BearerOnly);
    }
    let wanted = redemption.params.standard("scope");
    protection::check(&asked.realm, client, wanted)?;
    token_request::is_unambiguous(redemption.params, grant)?;
    let key = dpop::proof(oidc, asked, &Method::POST, "token", None).await?;
    let mut check = PolicyCheck::new(asked, &client.client, redemption.params);
    policies::before_grant(&mut check, grant, &client.client, wanted)?;
    if key.is_none() && client.client.is_attribute(client_attribute::DPOP_BOUND_ACCESS_TOKENS) {
        return Err(ProofError::Missing.into());
    }
    let redemption = grants::Redemption { key: key.as_deref(), ..redemption };
    let mut authorization = match grant {
        // These grants have large futures. Boxing them keeps the future of every token request small.
        GrantType::AuthorizationCode => Box::pin(grants::authorization_code::redeem(redemption)).await?,
        GrantType::Password => Box::pin(grants::password::redeem(redemption)).await?,
        GrantType::ClientCredentials => grants::client_credentials::redeem(redemption).await?,
        GrantType::RefreshToken => grants::refresh_token::redeem(redemption).await?,
        GrantType::DeviceCode => Box::pin(grants::device_code::redeem(redemption)).await?,
        GrantType::TokenExchange => Box::pin(grants::token_exchange::redeem(redemption)).await?,
    };
    authorization.key = key;
    about.get_or_init(|| authorization.user.user.id.clone());
    policies::after_grant(&mut check, grant, &authorization.scope)?;
    if scope::is_openid(Some(&authorization.scope)) {
        protection::check_setting(client, Protected::IdToken)?;
    }
    protection::check_mappers(&asked.realm, client, Some(&authorization.scope))?;
    match issue::issue(oidc, asked, client, authorization, &check.effects).await {
        Ok(tokens) => Ok(tokens),
        Err(IssueError::Audience(missing)) => {
            Err(TokenError::Grant(GrantError::Exchange(ExchangeError::Audience(missing))))
        }
        Err(IssueError::Failure(error)) => Err(error.into()),
    }
}

fn shown(tokens: &TokenSet) -> Result<Response, TokenError> {
    let mut body = Vec::with_capacity(tokens.usual_size());
    serde_json::to_writer(&mut body, tokens).map_err(|error| {
        keyraft_core::Error::Internal(format!("failed to serialize the token response: {error}"))
    })?;
    Ok(json(StatusCode::OK, body))
}
