//! `GET` and `POST /realms/{realm}/protocol/openid-connect/auth` (RFC 6749 section 3.1, OpenID Connect Core 3.1.2).
//!
//! A request passes the [`checks`] in order and then goes to `login`, which calls [`OpenIdConnect`] through the
//! `Protocol` trait to respond. In between, the request travels sealed (the [`continuation`]). The client's settings
//! are checked again at the end, because hours may have passed.

pub mod continuation;
pub mod gates;
pub(crate) mod out_of_band;
mod policies;
mod protocol;
pub(crate) mod request_object;
pub mod respond;
pub(crate) mod signed;
mod told;

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::HeaderMap;
use keyraft_cluster::session::Kind;
use keyraft_core::token_protection::Protected;
use keyraft_core::{ClientView, mappers::pairwise};
use keyraft_login::Door;
use keyraft_login::protocol::{Browser, LoginRequest};
use keyraft_model::{Client, Realm, client_attribute};
use keyraft_web::{CookieJar, Fields, Form, Locales, Query};
use keyraft_wire::oauth::{AuthorizationRequest, Params, redirect_uri};

use crate::asked::Asked;
use crate::client_policies::PolicyCheck;
use crate::pages;
use crate::par;
use crate::protection;
use crate::tokens::GrantedScopes;
use crate::tokens::verify::Kind as TokenKind;
use crate::{Oidc, acr};
use continuation::Continuation;
use gates::AuthorizeError;
use request_object::Sent;
use respond::Answer;

pub use protocol::OpenIdConnect;

/// Handles an authorization request in the query.
pub(crate) async fn get(State(oidc): State<Oidc>, asked: Asked, Query(query): Query) -> Response {
    let params = Params::new(query.clone().into_pairs());
    begin(&oidc, Door::SignIn, asked, query, params).await
}

/// `GET …/registrations`: an authorization request that starts with registration. With a `token`, it comes from an
/// invitation email instead of a client.
pub(crate) async fn registrations(State(oidc): State<Oidc>, asked: Asked, Query(query): Query) -> Response {
    if query.filled("token").is_some() {
        return oidc.login.begin_invited(asked.realm, asked.origin, asked.headers, query).await;
    }
    let params = Params::new(query.clone().into_pairs());
    begin(&oidc, Door::Registration, asked, query, params).await
}

/// `GET …/forgot-credentials`: an authorization request that starts with a password reset.
pub(crate) async fn forgot_credentials(
    State(oidc): State<Oidc>,
    asked: Asked,
    Query(query): Query,
) -> Response {
    let params = Params::new(query.clone().into_pairs());
    begin(&oidc, Door::ResetCredentials, asked, query, params).await
}

/// Handles an authorization request in a form; parameters in the query are ignored.
pub(crate) async fn post(
    State(oidc): State<Oidc>,
    asked: Asked,
    Query(query): Query,
    Form(form): Form,
) -> Response {
    let params = Params::new(form.into_pairs());
    begin(&oidc, Door::SignIn, asked, query, params).await
}

/// `POST …/registrations`.
pub(crate) async fn post_registration(
    State(oidc): State<Oidc>,
    asked: Asked,
    Query(query): Query,
    Form(form): Form,
) -> Response {
    begin(&oidc, Door::Registration, asked, query, Params::new(form.into_pairs())).await
}

/// `POST …/forgot-credentials`.
pub(crate) async fn post_reset(
    State(oidc): State<Oidc>,
    asked: Asked,
    Query(query): Query,
    Form(form): Form,
) -> Response {
    begin(&oidc, Door::ResetCredentials, asked, query, Params::new(form.into_pairs())).await
}

async fn begin(oidc: &Oidc, door: Door, asked: Asked, query: Fields, params: Params) -> Response {
    let (pushed, prepared) = match par::named(oidc, &asked, &params).await {
        Ok(Some(pushed)) => (true, prepare(oidc, &asked, &params, Some(&pushed), door).await),
        Ok(None) => (false, prepare(oidc, &asked, &params, None, door).await),
        Err(error) => (true, Err(error)),
    };
    match prepared {
        Ok((client, request, door)) => {
            let browser = browser(asked, &query, client, request.ui_locales.as_deref());
            if pushed && !request.silent && door == Door::SignIn {
                return oidc.login.begin_once(browser, request).await;
            }
            oidc.login.begin_at(door, browser, request).await
        }
        Err(error) => {
            told::refused(oidc, &asked, &params, door, &error);
            let client = match &error {
                AuthorizeError::RedirectUri
                | AuthorizeError::Told(..)
                | AuthorizeError::Unprotected(..)
                | AuthorizeError::Policy(Some(_), _) => named(oidc, &asked, &params).await,
                // The other errors do not need the client, and after an internal error the lookup may fail again.
                _ => None,
            };
            refuse(oidc, &asked, &query, &error, client.as_deref()).await
        }
    }
}

/// Builds the login's [`Browser`] for a request and client.
pub(crate) fn browser(
    asked: Asked,
    query: &Fields,
    client: Arc<ClientView>,
    ui_locales: Option<&str>,
) -> Browser {
    Browser {
        cookies: CookieJar::read(&asked.headers, &asked.origin, &asked.realm.realm),
        locales: locales(&asked.headers, query, ui_locales),
        realm: asked.realm,
        client,
        origin: asked.origin,
    }
}

/// Returns the client that a request names.
async fn named(oidc: &Oidc, asked: &Asked, params: &Params) -> Option<Arc<ClientView>> {
    let client_id = AuthorizationRequest::client_id(params).ok()?;
    oidc.core.client(&asked.realm, client_id).await.ok()?
}

fn locales(headers: &HeaderMap, query: &Fields, ui_locales: Option<&str>) -> Locales {
    let mut locales = Locales::read(headers, query);
    locales.client = locales.client.or_else(|| ui_locales.map(str::to_owned));
    locales
}

/// Rejects a flow that the realm has disabled.
fn check_door(realm: &Realm, door: Door) -> Result<(), AuthorizeError> {
    match door {
        Door::Registration if !realm.registration_allowed => Err(AuthorizeError::RegistrationOff),
        Door::ResetCredentials if !realm.reset_password_allowed => Err(AuthorizeError::ResetOff),
        Door::SignIn | Door::Link | Door::Registration | Door::ResetCredentials => Ok(()),
    }
}

/// Parses and validates the request and builds the login request.
async fn prepare(
    oidc: &Oidc,
    asked: &Asked,
    received: &Params,
    pushed: Option<&par::Stored>,
    door: Door,
) -> Result<(Arc<ClientView>, LoginRequest, Door), AuthorizeError> {
    let (ticket, pushed) = pushed.map(|stored| (stored.ticket, &stored.params)).unzip();
    let (params, is_pushed) = (pushed.unwrap_or(received), pushed.is_some());
    check_door(&asked.realm.realm, door)?;
    let client_id = AuthorizationRequest::client_id(params).map_err(AuthorizeError::Unreadable)?;
    gates::check_realm(asked)?;
    let client = oidc.core.client(&asked.realm, client_id).await?.filter(|_| !client_id.is_empty());
    let client = client.ok_or(AuthorizeError::ClientUnknown)?;
    let mut check = PolicyCheck::new(asked, &client.client, received);
    policies::before_validation(&mut check, pushed)?;
    gates::check_client(&client.client)?;
    let unpacked = if is_pushed {
        // Its request object was unpacked when it was pushed.
        request_object::check_due(&client.client, Sent::Address)?;
        None
    } else {
        request_object::unpack(oidc, asked, &client.client, params).await?
    };
    let contradicts = unpacked.as_ref().is_some_and(|unpacked| unpacked.contradicts);
    let params = unpacked.as_ref().map_or(params, |unpacked| &unpacked.params);
    let request = AuthorizationRequest::read(params).map_err(AuthorizeError::Unreadable)?;
    let request = AuthorizationRequest { pushed: is_pushed, contradicts, ..request };
    let passed = gates::pass(asked, &client, &request)?;
    let wanted = acr::wanted(&asked.realm.realm, &client.client, &request);
    if check.is_needed() {
        let names = wanted.as_ref().map(|wanted| wanted.names.as_slice()).unwrap_or_default();
        let object = unpacked.as_ref().map(|unpacked| &unpacked.object);
        let validated = policies::Validated {
            params,
            object: object.or_else(|| pushed.filter(|pushed| par::is_from_object(pushed))),
            passed: &passed,
            acr_values: &acr::requested(&asked.realm.realm, &client.client, &request, names),
            now: asked.origin.at.secs(),
        };
        policies::after_validation(&mut check, &validated)?;
    }
    let mut protected = protection::check(&asked.realm, &client, request.scope.as_deref());
    if passed.back.mode.is_signed() {
        protected =
            protected.and_then(|()| protection::check_setting(&client, Protected::AuthorizationResponse));
    }
    if let Err(missing) = protected {
        return Err(AuthorizeError::Unprotected(passed.back, Some(missing.to_string().into())));
    }
    let wanted = wanted?;
    let door = if request.prompt.create { Door::Registration } else { door };
    check_door(&asked.realm.realm, door)?;
    let scopes = GrantedScopes::of(&asked.realm, &client, request.scope.as_deref());
    let subject = subject(oidc, asked, request.id_token_hint.as_deref()).await?;
    let continuation = Continuation::new(&request, &passed, &scopes)
        .called(wanted.names)
        .with_pushed(ticket)
        .with_policies(asked.realm.client_policies(), check.effects.browser_flow);
    let login = LoginRequest {
        client_id: client_id.to_owned(),
        silent: request.prompt.none,
        force_login: request.prompt.login,
        force_consent: request.prompt.consent,
        max_age_secs: max_age(&request, &client.client),
        login_hint: request.login_hint,
        level: wanted.level,
        demands_level: wanted.is_essential,
        ui_locales: request.ui_locales,
        demands_consent: false,
        action: request.kc_action,
        subject,
        scopes: scopes.ids(),
        continuation: continuation.to_bytes()?,
        invitation: None,
        idp_hint: params.get("kc_idp_hint").map(str::to_owned),
    };
    Ok((client, login, door))
}

/// The request's `max_age`, else the client's `default.max.age`.
fn max_age(request: &AuthorizationRequest, client: &Client) -> Option<i64> {
    request
        .max_age
        .or_else(|| client.attribute_number(client_attribute::DEFAULT_MAX_AGE))
        .filter(|secs| *secs >= 0)
}

/// Returns the user that an `id_token_hint` names. An invalid hint is ignored, as in Keycloak.
async fn subject(oidc: &Oidc, asked: &Asked, hint: Option<&str>) -> Result<Option<String>, AuthorizeError> {
    let Some(hint) = hint else { return Ok(None) };
    let now = oidc.core.sessions.view().await?.now();
    let token = oidc.signatures.verify(TokenKind::IdHint, &asked.realm, &asked.issuer, hint, now).ok();
    let Some(token) = token else { return Ok(None) };
    let named = token.text("sub").map(str::to_owned);
    // A pairwise subject cannot be reversed, so the user comes from the session.
    if let (Some(sid), true) = (token.text("sid"), named.as_deref().is_some_and(pairwise::is_subject)) {
        let session = oidc.core.sessions.find(&asked.realm, sid, Kind::Online).await?;
        return Ok(session.map(|session| session.user.to_string()).or(named));
    }
    Ok(named)
}

/// Responds with an error page, or with an error redirect if the redirect URI has been validated.
pub(crate) async fn refuse(
    oidc: &Oidc,
    asked: &Asked,
    query: &Fields,
    error: &AuthorizeError,
    client: Option<&ClientView>,
) -> Response {
    let (back, code, description) = match error.face() {
        gates::Face::Page(sentence) => {
            let lost = client.filter(|_| matches!(error, AuthorizeError::RedirectUri));
            let home = lost.and_then(|client| home(&client.client, asked));
            return pages::error_with_way_back(asked, query, sentence, home.as_deref());
        }
        gates::Face::Description(text) => return pages::description(asked, query, text),
        gates::Face::Failure(error) => return pages::failure(asked, query, error),
        gates::Face::Redirect(back, code, description) => (back, code, description),
    };
    let answer =
        Answer::error(&asked.issuer, client.map(|client| &client.client), back, code).described(description);
    let sealed = match client {
        Some(client) => signed::seal(&oidc.core, &asked.realm, &asked.issuer, &client.client, answer).await,
        None => Ok(answer),
    };
    match sealed {
        Ok(answer) => answer.respond(&asked.realm.realm, &pages::texts(asked, query), &asked.origin.root),
        Err(error) => pages::failure(asked, query, &error),
    }
}

/// Returns the client's home URL, for the error page of an invalid redirect URI.
fn home(client: &Client, asked: &Asked) -> Option<String> {
    redirect_uri::home(client.root_url.as_deref(), client.base_url.as_deref(), asked.base_url())
}
