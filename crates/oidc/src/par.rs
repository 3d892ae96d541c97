//! `POST /realms/{realm}/protocol/openid-connect/ext/par/request` (RFC 9126): a client pushes its authorization request
//! and gets a `request_uri` for the browser.
//!
//! The request passes the same checks as one from a browser. Its `request_uri` is valid for a minute and only for that
//! client. It may be opened repeatedly, as by a prefetch, until one login has ended with it; see [`Ticket`].

mod ticket;

use std::sync::Arc;

use axum::{
    extract::State,
    response::{IntoResponse, Response},
};
use http::{Method, StatusCode};
use keyraft_core::ClientView;
use keyraft_crypto::{encoding, random};
use keyraft_model::{
    DurationMs, EventError, EventType, HasSettings as _, Realm, RefusalReason, realm_attribute,
};
use keyraft_realm::client_policies::{PolicyEvent, PolicyParameters, PolicyViolation};
use keyraft_web::Form;
use keyraft_wire::oauth::{AuthorizationRequest, ErrorCode, Params};
use serde::Serialize;

use crate::{
    Oidc,
    authorize::{
        checks::{self, AuthorizeError},
        request_object::{self, RequestObjectError},
    },
    client_auth::{self, ClientAuthError},
    client_policies::{self, PolicyCheck},
    cors::Cors,
    dpop::{self, ProofError},
    error_response::{ErrorResponse, json},
    realm_request::RealmRequest,
};

pub(crate) use ticket::Ticket;

/// The prefix of a pushed request's `request_uri`.
const PREFIX: &str = "urn:ietf:params:oauth:request_uri:";
/// The client authentication parameters, which are not part of the authorization request.
const CREDENTIAL_PARAMS: [&str; 3] = ["client_secret", "client_assertion", "client_assertion_type"];
/// The name of a parameter that this module adds to a stored request to record that it came as a request
/// object (RFC 9101).
///
/// A client cannot forge the marker. If the client itself pushes a `request` parameter, that parameter is
/// unpacked as a request object and is never stored as it was sent.
const OBJECT_MARKER: &str = "request";
/// The value of [`OBJECT_MARKER`] for an object that was encrypted.
const ENCRYPTED: &str = "encrypted";

/// The value of [`OBJECT_MARKER`] for an object that was not encrypted.
const NOT_ENCRYPTED: &str = "";
/// The maximum size of a request, in bytes.
const MAX_REQUEST: usize = 32 * 1024;
/// The length of a UUID, in bytes.
const UUID_BYTES: usize = 16;

/// An error of the PAR endpoint.
#[derive(Debug, thiserror::Error)]
enum PushError {
    #[error("{}", RefusalReason::HttpsRequired)]
    HttpsRequired,
    #[error("{}", RefusalReason::EndpointRealmDisabled)]
    RealmDisabled,
    /// Client authentication failed, and the response has this error code.
    #[error("Authentication failed.")]
    Client(ErrorCode),
    #[error("duplicated parameter")]
    Duplicated,
    /// The pushed request itself refers to a `request_uri` (RFC 9126 section 2.1 forbids that).
    #[error("It is not allowed to include request_uri to PAR.")]
    Nested,
    #[error("The request is longer than {MAX_REQUEST} bytes")]
    TooLong,
    #[error(transparent)]
    Proof(#[from] ProofError),
    #[error("DPoP Proof public key thumbprint does not match dpop_jkt.")]
    OtherKey,
    #[error(transparent)]
    Request(#[from] AuthorizeError),
    #[error(transparent)]
    Policy(PolicyViolation),
    /// A policy refuses the client assertion.
    #[error(transparent)]
    Assertion(PolicyViolation),
    #[error("{}", RefusalReason::InternalError)]
    Failure(#[from] keyraft_core::Error),
}

impl PushError {
    fn error_response(&self) -> ErrorResponse {
        let invalid = |text: String| ErrorResponse::bad_request(ErrorCode::InvalidRequest, text);
        match self {
            Self::HttpsRequired => ErrorResponse::https_required(),
            Self::RealmDisabled => ErrorResponse::realm_disabled(),
            Self::Request(AuthorizeError::Failure(error))
            | Self::Proof(ProofError::Failure(error))
            | Self::Failure(error) => ErrorResponse::failure(error),
            Self::Policy(violation) => client_policies::error_response(violation),
            Self::Assertion(violation) => ErrorResponse {
                status: StatusCode::UNAUTHORIZED,
                ..client_policies::error_response(violation)
            },
            Self::Client(code) => ErrorResponse::new(StatusCode::UNAUTHORIZED, *code, self.to_string()),
            // A pushed request has no browser to redirect, so the errors that the authorization endpoint
            // would redirect or show on a page are returned as JSON.
            Self::Request(AuthorizeError::RedirectUri | AuthorizeError::NoRedirectUri) => {
                invalid("Invalid parameter: redirect_uri".to_owned())
            }
            Self::Request(AuthorizeError::Redirect(_, ErrorCode::UnsupportedResponseType, None)) => {
                invalid("Unsupported response type".to_owned())
            }
            Self::Request(AuthorizeError::Redirect(_, code @ ErrorCode::UnauthorizedClient, Some(text))) => {
                ErrorResponse::new(StatusCode::UNAUTHORIZED, *code, text.to_string())
            }
            Self::Request(
                AuthorizeError::Redirect(_, _, Some(text)) | AuthorizeError::Unprotected(_, Some(text)),
            ) => invalid(text.to_string()),
            Self::Request(error @ AuthorizeError::Duplicated(_)) => invalid(error.to_string()),
            Self::Request(AuthorizeError::RequestObject(RequestObjectError::Failure(error))) => {
                ErrorResponse::failure(error)
            }
            Self::Request(AuthorizeError::RequestObject(error)) => {
                let code = match error {
                    RequestObjectError::Required(_) => ErrorCode::InvalidRequest,
                    _ => ErrorCode::InvalidRequestObject,
                };
                ErrorResponse::bad_request(code, error.to_string())
            }
            Self::Duplicated
            | Self::Nested
            | Self::TooLong
            | Self::Proof(_)
            | Self::OtherKey
            | Self::Request(_) => invalid(self.to_string()),
        }
    }
}

/// The response to a pushed request.
#[derive(Serialize)]
struct Pushed {
    request_uri: String,
    expires_in: i64,
}

/// Handles a pushed authorization request.
pub(crate) async fn push(State(oidc): State<Oidc>, req: RealmRequest, Form(form): Form) -> Response {
    let params = Params::new(form.into_pairs());
    let cors = Cors::new(&req);

    let client = match authenticate_client(&oidc, &req, &params).await {
        Ok(client) => client,
        Err(error) => return cors.open(error.error_response().into_response()),
    };
    if let Err(foreign) = cors.check(&req, &client) {
        return foreign.into_response();
    }

    let pushed = store(&oidc, &req, &client, &params).await;
    let body = pushed.and_then(|pushed| {
        serde_json::to_vec(&pushed).map_err(|error| keyraft_core::Error::Internal(error.to_string()).into())
    });
    cors.open(match body {
        Ok(body) => json(StatusCode::CREATED, body),
        Err(error) => error.error_response().into_response(),
    })
}

/// Checks the transport and the realm, and authenticates the client.
async fn authenticate_client(
    oidc: &Oidc,
    req: &RealmRequest,
    params: &Params,
) -> Result<Arc<ClientView>, PushError> {
    if !req.is_secure_enough() {
        return Err(PushError::HttpsRequired);
    }
    if !req.realm.enabled {
        return Err(PushError::RealmDisabled);
    }

    let client = client_auth::authenticate(oidc, req, params).await;
    if let Err(error) = &client {
        error.emit(oidc, req, params, EventType::PushedAuthorizationRequestError);
    }

    client.map_err(|error| match error {
        ClientAuthError::Failure(error) => PushError::Failure(error),
        // Both cases have status 401. A client that sent an assertion gets `invalid_client`, which RFC 6749
        // section 5.2 defines and FAPI clients expect. Any other client gets `invalid_request`, as in
        // Keycloak.
        _ if params.get("client_assertion").is_some() => PushError::Client(ErrorCode::InvalidClient),
        _ => PushError::Client(ErrorCode::InvalidRequest),
    })
}

/// Validates the request like one from a browser, and stores it in the cluster.
async fn store(
    oidc: &Oidc,
    req: &RealmRequest,
    client: &ClientView,
    params: &Params,
) -> Result<Pushed, PushError> {
    if params.has_duplicates() {
        return Err(PushError::Duplicated);
    }
    if params.get("request_uri").is_some() {
        return Err(PushError::Nested);
    }

    let request_params = params_to_store(oidc, req, client, params).await?;
    let serialized = serde_json::to_vec(&request_params)
        .map_err(|error| keyraft_core::Error::Internal(error.to_string()))?;
    if serialized.len() > MAX_REQUEST {
        return Err(PushError::TooLong);
    }

    let request_params = Params::new(request_params);
    let request = AuthorizationRequest::read(&request_params).map_err(AuthorizeError::ParseError)?;
    check_policies(oidc, req, client, params, &request_params)?;
    checks::check_client(&client.settings)?;
    checks::validate(req, client, &AuthorizationRequest { pushed: true, ..request })?;

    let expires_in = lifespan_secs(&req.realm.settings);
    let lifespan = DurationMs::from_secs(expires_in);
    let uuid = random::uuid();
    let handle =
        handle(&uuid).ok_or_else(|| keyraft_core::Error::Internal(format!("{uuid} is not a UUID")))?;
    oidc.core.sessions.push_request(&req.realm.id, &client.settings.id, handle, serialized, lifespan).await?;

    Ok(Pushed { request_uri: format!("{PREFIX}{uuid}"), expires_in })
}

/// Returns the parameters in effect: those of the request object if there is one, and the key of a `DPoP`
/// proof.
async fn params_to_store(
    oidc: &Oidc,
    req: &RealmRequest,
    client: &ClientView,
    params: &Params,
) -> Result<Vec<(String, String)>, PushError> {
    let unpacked = request_object::unpack_pushed(oidc, req, &client.settings, params).await;
    let mut pairs = match unpacked.map_err(AuthorizeError::RequestObject)? {
        Some(object) => {
            let mut pairs = request_params(&object.params, client);

            // A claim that has the marker's name must not be mistaken for the marker.
            pairs.retain(|(name, _)| name != OBJECT_MARKER);
            let marker = if object.is_encrypted { ENCRYPTED } else { NOT_ENCRYPTED };
            pairs.push((OBJECT_MARKER.to_owned(), marker.to_owned()));
            pairs
        }
        None => request_params(params, client),
    };

    if let Some(key) = dpop::proof(oidc, req, &Method::POST, "ext/par/request", None).await? {
        bind(&mut pairs, key)?;
    }
    Ok(pairs)
}

/// The seconds for which a `request_uri` can be opened.
fn lifespan_secs(realm: &Realm) -> i64 {
    realm.setting(realm_attribute::PAR_REQUEST_URI_LIFESPAN)
}

/// Runs client policies. `params` is the form as the client sent it, with its credentials, and `request`
/// holds the authorization parameters that will be stored.
fn check_policies(
    oidc: &Oidc,
    req: &RealmRequest,
    client: &ClientView,
    params: &Params,
    request: &Params,
) -> Result<(), PushError> {
    let mut check = PolicyCheck::new(req, &client.settings, params);
    if !check.is_needed() {
        return Ok(());
    }

    let effective = client_policies::effective(request);
    let policy_event = PolicyEvent::PushedAuthorization(PolicyParameters(&effective));
    let Err(violation) = check.run(policy_event, request.standard("scope")) else {
        return Ok(());
    };

    let kind = EventType::PushedAuthorizationRequestError;
    client_policies::emit(oidc, req, kind, Some(&client.settings.client_id), &violation);

    // A policy that refuses the client's assertion has refused its authentication, which gets status 401.
    if violation.error == EventError::InvalidClient && params.get("client_assertion").is_some() {
        return Err(PushError::Assertion(violation));
    }
    Err(PushError::Policy(violation))
}

/// Whether a pushed request came as a request object, so that its parameters are the object's claims.
pub(crate) fn is_from_object(pushed: &Params) -> bool {
    pushed.get(OBJECT_MARKER).is_some()
}

/// Whether a pushed request came as an encrypted request object.
pub(crate) fn is_from_encrypted_object(pushed: &Params) -> bool {
    pushed.get(OBJECT_MARKER) == Some(ENCRYPTED)
}

/// Sets `dpop_jkt` to the thumbprint of the `DPoP` proof's key, or checks it if the client has sent one.
///
/// The authorization code is then bound to that key, so a stolen code cannot be redeemed (RFC 9449
/// section 10.1).
fn bind(request_params: &mut Vec<(String, String)>, key: String) -> Result<(), PushError> {
    match request_params.iter().find(|(name, _)| name == "dpop_jkt") {
        Some((_, named)) if *named != key => return Err(PushError::OtherKey),
        Some(_) => {}
        None => request_params.push(("dpop_jkt".to_owned(), key)),
    }
    Ok(())
}

/// Converts the UUID at the end of a `request_uri` to the *handle*: the key under which the cluster stores
/// the request. Returns `None` if the text is not a UUID.
fn handle(uuid: &str) -> Option<String> {
    let bytes = encoding::from_hex(&uuid.replace('-', "")).filter(|bytes| bytes.len() == UUID_BYTES)?;

    // The cluster expects the format of a session id, which is two bytes longer.
    Some(encoding::base64url(&[&bytes[..], &[0, 0]].concat()))
}

/// Returns the authorization parameters, with the authenticated `client_id` and without credentials.
pub(crate) fn request_params(params: &Params, client: &ClientView) -> Vec<(String, String)> {
    let mut pairs = vec![("client_id".to_owned(), client.settings.client_id.clone())];
    for (name, value) in params.iter() {
        if name != "client_id" && !CREDENTIAL_PARAMS.contains(&name) {
            pairs.push((name.to_owned(), value.to_owned()));
        }
    }
    pairs
}

/// A pushed request that a browser has opened.
pub(crate) struct Stored {
    pub(crate) params: Params,
    pub(crate) ticket: Ticket,
}

/// Returns the pushed request that `params` refer to, if any. All other parameters are then ignored.
///
/// # Errors
/// [`AuthorizeError::PushedGone`] if it was used, has expired or belongs to another client.
pub(crate) async fn find_pushed(
    oidc: &Oidc,
    req: &RealmRequest,
    params: &Params,
) -> Result<Option<Stored>, AuthorizeError> {
    let Some(name) = params.get("request_uri").and_then(|name| name.strip_prefix(PREFIX)) else {
        return Ok(None);
    };

    let client_id = AuthorizationRequest::client_id(params).map_err(AuthorizeError::ParseError)?;
    let client = oidc.core.client(&req.realm, client_id).await?.ok_or(AuthorizeError::ClientUnknown)?;
    let handle = handle(name).ok_or(AuthorizeError::PushedGone)?;

    let realm = &req.realm.settings;
    let client = &client.settings.id;
    let view = oidc.core.sessions.view().await?;
    // Opening the request does not consume it. The login carries the ticket, and consumes the request with it
    // when it ends.
    let ticket = Ticket::new(&handle, view.now());
    let (value, _) = view.pushed_request(&realm.id, &handle, client).ok_or(AuthorizeError::PushedGone)?;
    if ticket.is_consumed(&view, realm, client) {
        return Err(AuthorizeError::PushedGone);
    }

    let pairs = serde_json::from_slice(&value).map_err(|_| AuthorizeError::PushedGone)?;
    Ok(Some(Stored { params: Params::new(pairs), ticket }))
}
