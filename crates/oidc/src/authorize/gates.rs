//! The gates that an authorization request passes, in an order that matters.
//!
//! First who asks and where the answer may go: until both are proven nobody is redirected, whatever else is wrong.
//! Then what is asked for. `GATES` is the table of the second part; each gate sees a request whose client and
//! redirect URI are good.

use std::borrow::Cow;

use http::StatusCode;
use keyraft_core::client_policies::Violation;
use keyraft_core::{ClientView, Error};
use keyraft_model::{Client, client_attribute};
use keyraft_wire::oauth::authorization_request::Unreadable;
use keyraft_wire::oauth::pkce::{self, Method};
use keyraft_wire::oauth::resource::is_resource;
use keyraft_wire::oauth::{
    AuthorizationRequest, ErrorCode, RedirectUris, ResponseMode, ResponseType, redirect_uri, scope,
};

use super::request_object::RequestObjectError;
use crate::asked::Asked;
use crate::client_policies;
use crate::pages::Sentence;
use crate::tokens::GrantedScopes;

const STANDARD_FLOW_OFF: &str = "Client is not allowed to initiate browser login with given \
     response_type. Standard flow is disabled for the client.";
const IMPLICIT_FLOW_OFF: &str = "Client is not allowed to initiate browser login with given response_type. \
     Implicit flow is disabled for the client.";
const BOUND_TOKENS_ONLY: &str =
    "DPoP is not supported for implicit nor hybrid flows. Client requires DPoP bound access tokens.";

/// The way back to the client, once it is proven.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Back {
    /// Where the client may be answered.
    pub redirect_uri: String,
    /// How.
    pub mode: ResponseMode,
    /// The client's own reminder.
    pub state: Option<String>,
}

/// What the gates found out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Passed {
    /// The way back.
    pub back: Back,
    /// What is asked for.
    pub kind: ResponseType,
    /// How the PKCE challenge, if there is one, was made.
    pub method: Method,
}

/// Why a request goes no further.
#[derive(Debug, thiserror::Error)]
pub enum AuthorizeError {
    /// The request came over plain http from outside.
    #[error("https is required")]
    Plain,
    /// The realm is disabled.
    #[error("realm is disabled")]
    RealmDisabled,
    /// Nobody can say which client asks, or for what.
    #[error(transparent)]
    Unreadable(Unreadable),
    /// No such client.
    #[error("client is unknown")]
    ClientUnknown,
    /// The client is disabled.
    #[error("client is disabled")]
    ClientDisabled,
    /// The client speaks another protocol.
    #[error("client speaks another protocol")]
    Protocol,
    /// The client only reads tokens.
    #[error("client is bearer-only")]
    BearerOnly,
    /// What is asked for cannot be taken from its request object.
    #[error(transparent)]
    RequestObject(#[from] RequestObjectError),
    /// Not one of the client's redirect URIs.
    #[error("redirect_uri is none of the client's")]
    RedirectUri,
    /// The pushed request that is named was used, is too old, or is another client's.
    #[error("request_uri names no request that waits")]
    PushedGone,
    /// An essential `acr` that nobody can reach.
    #[error("claims ask for an unknown acr")]
    Claims,
    /// Nobody may register.
    #[error("registration is off")]
    RegistrationOff,
    /// Nobody may reset his password.
    #[error("resetting passwords is off")]
    ResetOff,
    /// The client's tokens would be less protected than was configured: it is told what is missing.
    #[error("{1:?}")]
    Unprotected(Back, Option<Cow<'static, str>>),
    /// A client policy refuses the request. The client is notified if its redirect URI was verified by then.
    #[error("{1}")]
    Policy(Option<Box<Back>>, Violation),
    /// Something that the client is told.
    #[error("{1:?} {2:?}")]
    Told(Back, ErrorCode, Option<Cow<'static, str>>),
    /// Something behind us failed.
    #[error("something behind us failed")]
    Failure(#[from] Error),
}

/// The public face of an error.
#[derive(Debug)]
pub enum Face<'a> {
    /// A page: nobody may be redirected.
    Page(Sentence),
    /// A page with an error description that has no message key.
    Description(&'a str),
    /// A page that says that we are at fault.
    Failure(&'a Error),
    /// The way back to the client.
    Redirect(&'a Back, ErrorCode, Option<&'a str>),
}

impl AuthorizeError {
    /// What the world sees.
    pub fn face(&self) -> Face<'_> {
        Face::Page(match self {
            Self::Plain => {
                Sentence { status: StatusCode::FORBIDDEN, key: "httpsRequiredMessage", argument: "" }
            }
            Self::RealmDisabled => Sentence::bad_request("realmNotEnabledMessage"),
            // Keycloak's sentence names no parameter; what stands below it does.
            Self::Unreadable(Unreadable::ClientId) => Sentence::about("invalidRequestMessage", "client_id"),
            Self::Unreadable(Unreadable::MaxAge) => Sentence::about("invalidRequestMessage", "max_age"),
            Self::PushedGone => Sentence::about("invalidRequestMessage", "request_uri"),
            Self::Failure(error) | Self::RequestObject(RequestObjectError::Failure(error)) => {
                return Face::Failure(error);
            }
            Self::RequestObject(error) => Sentence::about("invalidRequestMessage", error.parameter()),
            Self::ClientUnknown => Sentence::bad_request("clientNotFoundMessage"),
            Self::ClientDisabled => Sentence::bad_request("clientDisabledMessage"),
            Self::Protocol => Sentence::bad_request("wrongClientProtocolMessage"),
            Self::BearerOnly => {
                Sentence { status: StatusCode::FORBIDDEN, key: "bearerOnlyMessage", argument: "" }
            }
            Self::RedirectUri => Sentence::about("invalidParameterMessage", "redirect_uri"),
            Self::Claims => Sentence::about("invalidParameterMessage", "claims"),
            Self::RegistrationOff => Sentence::bad_request("registrationNotAllowedMessage"),
            Self::ResetOff => Sentence::bad_request("resetCredentialNotAllowedMessage"),
            Self::Unprotected(back, missing) => {
                return Face::Redirect(back, ErrorCode::InvalidRequest, missing.as_deref());
            }
            Self::Told(back, code, description) => {
                return Face::Redirect(back, *code, description.as_deref());
            }
            Self::Policy(None, violation) => return Face::Description(&violation.description),
            Self::Policy(Some(back), violation) => {
                return Face::Redirect(
                    back,
                    client_policies::error_code(violation),
                    Some(&violation.description),
                );
            }
        })
    }
}

/// Whether the realm answers at all.
///
/// # Errors
///
/// It is disabled, or must be asked over https.
pub fn check_realm(asked: &Asked) -> Result<(), AuthorizeError> {
    if !asked.is_secure_enough() {
        return Err(AuthorizeError::Plain);
    }
    if asked.realm.realm.enabled { Ok(()) } else { Err(AuthorizeError::RealmDisabled) }
}

/// Whether the client may send browsers here.
///
/// # Errors
///
/// It may not.
pub fn check_client(client: &Client) -> Result<(), AuthorizeError> {
    if !client.enabled {
        return Err(AuthorizeError::ClientDisabled);
    }
    if !client.is_openid_connect() {
        return Err(AuthorizeError::Protocol);
    }
    if client.bearer_only { Err(AuthorizeError::BearerOnly) } else { Ok(()) }
}

/// What a gate sees.
struct View<'a> {
    asked: &'a Asked,
    client: &'a ClientView,
    request: &'a AuthorizationRequest,
    kind: ResponseType,
}

/// Why a gate is shut: what the client is told.
pub(crate) type Shut = (ErrorCode, Option<Cow<'static, str>>);

fn invalid(description: &'static str) -> Shut {
    (ErrorCode::InvalidRequest, Some(Cow::Borrowed(description)))
}

/// One row of the table.
type Gate = fn(&View<'_>) -> Result<(), Shut>;

/// The gates behind the redirect URI, in their order.
const GATES: [Gate; 6] = [pushed_only, contradictions, duplicates, granted_scopes, nonce, resource];

/// Leads a request of a good client through the gates.
///
/// # Errors
///
/// The first gate that is shut.
pub fn pass(
    asked: &Asked,
    client: &ClientView,
    request: &AuthorizationRequest,
) -> Result<Passed, AuthorizeError> {
    let mut back = Back {
        redirect_uri: check_redirect_uri(asked, &client.client, request)?,
        mode: ResponseMode::Query,
        state: request.state.clone(),
    };
    let kind = match response_type(&client.client, request, &mut back.mode) {
        Ok(kind) => kind,
        Err((code, description)) => return Err(AuthorizeError::Told(back, code, description)),
    };
    let view = View { asked, client, request, kind };
    let passed = GATES
        .iter()
        .try_for_each(|gate| gate(&view))
        .and_then(|()| if is_implicit(kind) { Ok(Method::Plain) } else { proof(client, request) });
    match passed {
        Ok(method) => Ok(Passed { back, kind, method }),
        Err((code, description)) => Err(AuthorizeError::Told(back, code, description)),
    }
}

fn check_redirect_uri(
    asked: &Asked,
    client: &Client,
    request: &AuthorizationRequest,
) -> Result<String, AuthorizeError> {
    match &request.redirect_uri {
        Some(uri) if is_redirect_uri(client, asked.base_url(), uri) => Ok(uri.clone()),
        // OpenID Connect demands the parameter; OAuth does not where there is only one URI.
        None if !scope::is_openid(request.scope.as_deref()) => {
            let root_url = redirect_uri::resolve_root_url(client.root_url.as_deref(), asked.base_url());
            let uris = RedirectUris { patterns: &client.redirect_uris, root_url: &root_url };
            uris.only().ok_or(AuthorizeError::RedirectUri)
        }
        Some(_) | None => Err(AuthorizeError::RedirectUri),
    }
}

/// Whether somebody may be sent to that address for a client; `base` is the server's own for this realm.
pub fn is_redirect_uri(client: &Client, base: &str, uri: &str) -> bool {
    let root_url = redirect_uri::resolve_root_url(client.root_url.as_deref(), base);
    let uris = RedirectUris { patterns: &client.redirect_uris, root_url: &root_url };
    uris.allow_redirect(uri)
}

/// Reads `response_type` and `response_mode`. `mode` is how to say what is wrong: the query until it is known.
fn response_type(
    client: &Client,
    request: &AuthorizationRequest,
    mode: &mut ResponseMode,
) -> Result<ResponseType, Shut> {
    *mode = request.response_mode.as_deref().and_then(ResponseMode::named).unwrap_or(*mode);
    let text = request.response_type.as_deref().ok_or_else(|| invalid("Missing parameter: response_type"))?;
    let kind = ResponseType::parse(text).ok_or((ErrorCode::UnsupportedResponseType, None))?;
    let named = ResponseMode::parse(request.response_mode.as_deref(), kind);
    *mode = named.ok_or_else(|| invalid("Invalid parameter: response_mode"))?;
    match *mode {
        ResponseMode::Query if kind.is_front_channel() => {
            return Err(invalid("Response_mode 'query' not allowed for implicit or hybrid flow"));
        }
        // None is encrypted here.
        ResponseMode::QueryJwt if kind.is_front_channel() => {
            return Err(invalid(
                "Response_mode 'query.jwt' is allowed only when the authorization response token is encrypted",
            ));
        }
        _ => {}
    }
    match flow_that_is_off(client, kind) {
        Some(text) => Err((ErrorCode::UnauthorizedClient, Some(Cow::Borrowed(text)))),
        None => Ok(kind),
    }
}

/// What the client hears if it asks for a flow that is switched off for it.
pub(super) fn flow_that_is_off(client: &Client, kind: ResponseType) -> Option<&'static str> {
    if (kind.code || kind.none) && !client.standard_flow_enabled {
        Some(STANDARD_FLOW_OFF)
    } else if kind.is_front_channel() && !client.implicit_flow_enabled {
        Some(IMPLICIT_FLOW_OFF)
    } else if kind.is_front_channel() && client.is_attribute(client_attribute::DPOP_BOUND_ACCESS_TOKENS) {
        // No proof comes through the browser: the token would serve whoever finds it.
        Some(BOUND_TOKENS_ONLY)
    } else {
        None
    }
}

fn pushed_only(view: &View<'_>) -> Result<(), Shut> {
    if !view.request.pushed
        && view.client.client.is_attribute(client_attribute::REQUIRE_PUSHED_AUTHORIZATION_REQUESTS)
    {
        return Err(invalid("Pushed Authorization Request is only allowed."));
    }
    Ok(())
}

/// Another program on the way may have read the type that stands outside (OpenID Connect Core section 6.1).
fn contradictions(view: &View<'_>) -> Result<(), Shut> {
    if view.request.contradicts { Err(invalid("Parameter response_type does not match")) } else { Ok(()) }
}

/// Which of two values was meant nobody can say; another program behind the client may have read the other.
fn duplicates(view: &View<'_>) -> Result<(), Shut> {
    if view.request.duplicated { Err(invalid("duplicated parameter")) } else { Ok(()) }
}

fn granted_scopes(view: &View<'_>) -> Result<(), Shut> {
    match GrantedScopes::request(&view.asked.realm, view.client, view.request.scope.as_deref()) {
        Ok(_) => Ok(()),
        Err(error) => Err((ErrorCode::InvalidScope, Some(Cow::Owned(error.to_string())))),
    }
}

/// An ID token from the front channel must be bound to its request (OpenID Connect Core 3.2.2.1).
fn nonce(view: &View<'_>) -> Result<(), Shut> {
    if view.kind.id_token && view.request.nonce.is_none() {
        return Err(invalid("Missing parameter: nonce"));
    }
    Ok(())
}

/// A resource that is none is refused (RFC 8707 section 2); tokens say nothing of one that could be.
fn resource(view: &View<'_>) -> Result<(), Shut> {
    match view.request.resource.as_deref() {
        Some(uri) if !is_resource(uri) => Err((
            ErrorCode::InvalidTarget,
            Some(Cow::Borrowed("The requested resource is invalid, missing, unknown, or malformed.")),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Whether tokens are asked for and no code, which is all that PKCE protects.
pub(super) fn is_implicit(kind: ResponseType) -> bool {
    kind.is_front_channel() && !kind.code
}

/// The `code_challenge_method` that a client has to use.
pub(super) fn required_method(client: &ClientView) -> Option<&str> {
    client.client.attribute(client_attribute::PKCE_CODE_CHALLENGE_METHOD)
}

/// PKCE (RFC 7636): what the client must send, and whether it did.
///
/// # Errors
///
/// What it is told.
pub(crate) fn proof(client: &ClientView, request: &AuthorizationRequest) -> Result<Method, Shut> {
    let required = required_method(client);
    let challenge = request.code_challenge.as_deref();
    let sent = request.code_challenge_method.as_deref();
    if let Some(required) = required {
        let sent = sent.ok_or_else(|| invalid("Missing parameter: code_challenge_method"))?;
        if sent != required {
            return Err(invalid(
                "Invalid parameter: code challenge method is not matching the configured one",
            ));
        }
    }
    if challenge.is_none() && (sent.is_some() || required.is_some()) {
        return Err(invalid("Missing parameter: code_challenge"));
    }
    let method = match sent {
        None => Method::Plain,
        Some(text) => {
            Method::parse(text).ok_or_else(|| invalid("Invalid parameter: code_challenge_method"))?
        }
    };
    if challenge.is_some_and(|challenge| !pkce::is_well_formed(challenge)) {
        return Err(invalid("Invalid parameter: code_challenge"));
    }
    Ok(method)
}
