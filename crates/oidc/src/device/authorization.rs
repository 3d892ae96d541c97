//! `POST /realms/{realm}/protocol/openid-connect/auth/device` (RFC 8628 section 3.1): issues a device code and a user
//! code.

use std::{borrow::Cow, sync::Arc};

use axum::{
    extract::State,
    response::{IntoResponse, Response},
};
use http::{StatusCode, header};
use keyraft_cluster::command::StartDevice;
use keyraft_core::{ClientView, Error};
use keyraft_model::{
    Client, DurationMs, EventError, EventType, HasSettings as _, PageError, RefusalReason, Setting,
    client_attribute, realm_attribute,
};
use keyraft_realm::client_policies::{PolicyEvent, PolicyViolation};
use keyraft_web::{Fields, Form, page::NO_STORE};
use keyraft_wire::oauth::{AuthorizationRequest, ErrorCode, Params};
use serde::Serialize;

use super::{DeviceCode, code_lifespan_secs, codes, is_allowed, page, receipt};
use crate::{
    Oidc,
    authorize::{checks, continuation},
    client_auth::{self, ClientAuthError},
    client_policies::{self, PolicyCheck},
    cors::{Cors, ForeignOrigin},
    error_response::{ErrorResponse, json},
    events, notes,
    pages::{self, ErrorMessage},
    par,
    realm_request::RealmRequest,
};

/// The number of user code collisions after which the server reports that it is busy.
const MAX_CODE_ATTEMPTS: usize = 5;

/// An error of the device authorization endpoint.
#[derive(Debug, thiserror::Error)]
enum DeviceError {
    #[error("{}", RefusalReason::HttpsRequired)]
    HttpsRequired,
    #[error("{}", RefusalReason::EndpointRealmDisabled)]
    RealmDisabled,
    #[error(transparent)]
    Client(#[from] ClientAuthError),
    #[error(transparent)]
    Origin(#[from] ForeignOrigin),
    #[error("duplicated parameter")]
    Duplicated,
    #[error(
        "Client is not allowed to initiate OAuth 2.0 Device Authorization Grant. The flow is disabled for the client."
    )]
    Off,
    /// A parameter is invalid or unsupported.
    #[error("{0} cannot be read")]
    Parameter(&'static str),
    /// The request lacks a proof of possession that its client requires, or has an invalid one.
    #[error("{1:?}")]
    Proof(ErrorCode, Option<Cow<'static, str>>),
    #[error(transparent)]
    Policy(#[from] PolicyViolation),
    #[error("{}", RefusalReason::InternalError)]
    Failure(#[from] Error),
}

impl DeviceError {
    fn response(&self, req: &RealmRequest) -> Response {
        let response = match self {
            Self::HttpsRequired => ErrorResponse::https_required(),
            Self::RealmDisabled => ErrorResponse::realm_disabled(),
            Self::Client(error) => error.error_response(),
            Self::Origin(error) => return error.into_response(),
            Self::Duplicated => ErrorResponse::bad_request(ErrorCode::InvalidGrant, self.to_string()),
            Self::Off => ErrorResponse::bad_request(ErrorCode::UnauthorizedClient, self.to_string()),
            // As in Keycloak, the response is a page even though the caller is a device.
            Self::Parameter(name) => {
                return pages::error(
                    req,
                    &Fields::default(),
                    ErrorMessage::about(PageError::InvalidRequest, name),
                );
            }
            Self::Proof(code, text) => {
                ErrorResponse { status: StatusCode::BAD_REQUEST, code: *code, description: text.clone() }
            }
            Self::Policy(violation) => client_policies::error_response(violation),
            Self::Failure(error) => ErrorResponse::failure(error),
        };
        response.into_response()
    }

    /// Returns the event's `error`.
    fn event_error(&self) -> String {
        match self {
            Self::Client(error) => error.event_error(),
            Self::Off | Self::Origin(_) => EventError::NotAllowed.to_string(),
            Self::HttpsRequired => EventError::SslRequired.to_string(),
            Self::RealmDisabled => EventError::RealmDisabled.to_string(),
            Self::Duplicated | Self::Parameter(_) | Self::Proof(..) => EventError::InvalidRequest.to_string(),
            Self::Policy(violation) => violation.error.to_string(),
            Self::Failure(error) => error.to_string(),
        }
    }

    /// Returns the event's `reason` detail.
    fn reason(&self) -> Option<String> {
        match self {
            Self::Client(error) => error.reason(),
            Self::Proof(_, text) => text.as_deref().map(str::to_owned),
            Self::Parameter(_) => Some(self.to_string()),
            _ => None,
        }
    }

    /// Emits the error event.
    fn emit(&self, oidc: &Oidc, req: &RealmRequest, params: &Params, client: Option<&ClientView>) {
        let kind = EventType::Oauth2DeviceAuthError;
        let client = client.map(|view| &view.settings);

        if let Self::Policy(violation) = self {
            let client_id = client.map(|client| client.client_id.as_str());
            client_policies::emit(oidc, req, kind, client_id, violation);
        } else {
            events::ErrorEvent { kind, client, error_name: self.event_error(), reason: self.reason() }
                .emit_event(oidc, req, params);
        }
    }
}

/// The device authorization response (RFC 8628 section 3.2).
#[derive(Serialize)]
struct Codes {
    device_code: String,
    user_code: String,
    verification_uri: String,
    verification_uri_complete: String,
    expires_in: i64,
    interval: i64,
}

/// Handles a device authorization request.
pub(crate) async fn post(State(oidc): State<Oidc>, req: RealmRequest, Form(form): Form) -> Response {
    let cors = Cors::new(&req);
    let params = Params::new(form.into_pairs());

    let mut client = None;
    let codes = issue_codes(&oidc, &req, &cors, &params, &mut client).await;
    let body = codes.and_then(|codes| {
        serde_json::to_vec(&codes).map_err(|error| Error::Internal(error.to_string()).into())
    });

    let response = match body {
        Ok(body) => {
            let mut response = json(StatusCode::OK, body);
            response.headers_mut().insert(header::CACHE_CONTROL, NO_STORE);
            response
        }
        Err(error) => {
            error.emit(&oidc, &req, &params, client.as_deref());

            // An origin that is not allowed gets no CORS headers.
            if let DeviceError::Origin(error) = error {
                return error.into_response();
            }
            error.response(&req)
        }
    };
    cors.open(response)
}

/// Validates the request and issues the codes.
///
/// Sets `authenticated` as soon as the client is known, for the error event.
async fn issue_codes(
    oidc: &Oidc,
    req: &RealmRequest,
    cors: &Cors,
    params: &Params,
    authenticated: &mut Option<Arc<ClientView>>,
) -> Result<Codes, DeviceError> {
    if !req.is_secure_enough() {
        return Err(DeviceError::HttpsRequired);
    }
    if !req.realm.enabled {
        return Err(DeviceError::RealmDisabled);
    }

    let client = authenticated.insert(client_auth::authenticate(oidc, req, params).await?);
    cors.check(req, client)?;

    if params.has_duplicates() {
        return Err(DeviceError::Duplicated);
    }
    if !is_allowed(&client.settings) {
        return Err(DeviceError::Off);
    }
    // Request objects are not supported in this grant.
    if let Some(name) = ["request", "request_uri"].into_iter().find(|name| params.get(name).is_some()) {
        return Err(DeviceError::Parameter(name));
    }

    // `client_id` is set from the authenticated client, so only `max_age` can fail to parse.
    let request_params = Params::new(par::request_params(params, client));
    let request =
        AuthorizationRequest::read(&request_params).map_err(|_| DeviceError::Parameter("max_age"))?;
    PolicyCheck::new(req, &client.settings, params).run(PolicyEvent::DeviceAuthorization, None)?;

    start_authorization(oidc, req, client, request).await
}

/// Stores the pending authorization.
async fn start_authorization(
    oidc: &Oidc,
    req: &RealmRequest,
    client: &ClientView,
    request: AuthorizationRequest,
) -> Result<Codes, DeviceError> {
    // A client that a client ID metadata document describes follows OAuth 2.1, and must use PKCE in a browser
    // whatever its settings say. OAuth 2.1 asks for no PKCE in this grant, so the attribute is read directly
    // here instead of through `pkce_method`, which would apply that rule.
    let required = client.settings.attribute(client_attribute::PKCE_CODE_CHALLENGE_METHOD);
    let method = checks::check_pkce(required, &request)
        .map_err(|error| DeviceError::Proof(error.code, error.description))?;
    let challenge = request.code_challenge.as_deref();
    // A challenge that is not a valid hash becomes all zeros, which no verifier matches.
    let challenge = challenge.map(|text| continuation::hash_of(text, method).unwrap_or_default());

    let realm = &req.realm.settings;
    let client = &client.settings;
    let sessions = &oidc.core.sessions;
    let expires_in = code_lifespan_secs(realm, client);
    let interval = secs_or(
        client,
        client_attribute::OAUTH2_DEVICE_POLLING_INTERVAL,
        realm.oauth2_device_polling_interval,
    );
    let lifespan = DurationMs::from_secs(expires_in);
    let now = sessions.view().await?.now();
    let expires = now.plus(lifespan);

    // A user code is short and may be in use already. Then another one is tried.
    for _ in 0..MAX_CODE_ATTEMPTS {
        let user_code = codes::new_user_code();
        let hash = codes::user_code_hash(&user_code);
        let (device_code, device_hash) = DeviceCode::generate(&realm.id, &hash, expires, challenge);
        let mut request_notes = receipt::request_notes(&hash, now);
        if let Some(nonce) = &request.nonce {
            request_notes.insert(notes::NONCE.to_owned(), nonce.clone());
        }

        let start = StartDevice {
            realm: realm.id.clone(),
            user_code: hash,
            device_code: device_hash,
            client: client.id.clone(),
            scope: request.scope.clone().unwrap_or_default(),
            notes: request_notes,
            lifespan,
            interval: DurationMs::from_secs(interval),
        };

        if sessions.start_device(start).await? {
            let verification_uri = match realm.attribute(realm_attribute::SHORT_VERIFICATION_URI) {
                Some(short_uri) => short_uri.to_owned(),
                None => page::verification_url(&req.issuer),
            };
            return Ok(Codes {
                verification_uri_complete: format!("{verification_uri}?user_code={user_code}"),
                verification_uri,
                device_code,
                user_code,
                expires_in,
                interval,
            });
        }
    }

    Err(Error::Busy.into())
}

/// Returns a client's setting in seconds if it is positive, or else the realm's value.
pub(super) fn secs_or(client: &Client, setting: Setting<Option<i64>>, realm_secs: i64) -> i64 {
    client.setting(setting).filter(|secs| *secs > 0).unwrap_or(realm_secs)
}
