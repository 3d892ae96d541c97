//! Implements `LoginProtocol`: turns a finished login into the authorization response.
//!
//! The validated request travels through the login as a [`Continuation`]. At the end, the login calls
//! `grant`, which repeats the checks that protect the client and describes the client session and the code.
//! Once the session is stored, `respond` sends the code and any front-channel tokens to the client. A login
//! that ends without a session is answered by `refuse`.

use std::future::ready;

use axum::response::Response;
use futures::{FutureExt as _, future::BoxFuture};
use http::StatusCode;
use keyraft_cluster::{
    command::{LogoutNotification, NewClientSession, NewCode},
    session::{ClientSession, InternalSid, SessionKind, SessionNotes},
};
use keyraft_core::{
    ClientView, Core, Error, RealmView,
    auth::migrated::{OpenLogin, PublicSid},
};
use keyraft_login::{
    logout::FrontChannel,
    protocol::{
        AbortReason, BrowserContext, EventDetails, FinishedLogin, GrantedSession, LoginProtocol,
        LoginRequest, ResetReturn, RestartOutcome, SessionGrant,
    },
};
use keyraft_model::{Client, DurationMs, PageError, Realm, UnixMs};
use keyraft_realm::{
    client_policies::{PolicyContext, PolicyEffects, PolicyEvent, enforced_flow},
    limits,
    token_protection::ProtectedContent,
};
use keyraft_web::{Fields, page::redirect};
use keyraft_wire::oauth::{ErrorCode, ResponseType};

use super::{
    checks,
    continuation::Continuation,
    reset_link,
    respond::AuthorizationResponse,
    restart,
    signed::{self, SealError},
};
use crate::{
    acr, backchannel, code, device,
    encryption::{self, EncryptionKeys},
    logout, notes,
    pages::{self, ErrorMessage},
    realm_request::RealmRequest,
    resource,
    tokens::{
        GrantedScopes, Plans, Sources,
        front_channel::{self, FrontChannelRequest, FrontChannelTokens},
    },
};

/// OpenID Connect as a login protocol.
#[derive(Debug)]
pub struct OpenIdConnect {
    core: Core,
    /// The cache that token issuance uses for each client's prepared protocol mappers.
    plans: Plans,
    encryption_keys: EncryptionKeys,
}

impl LoginProtocol for OpenIdConnect {
    fn id(&self) -> &'static str {
        "openid-connect"
    }

    fn grant(
        &self,
        browser: &BrowserContext,
        request: &LoginRequest,
        finished: &FinishedLogin,
        sid: &InternalSid,
    ) -> Result<SessionGrant, AbortReason> {
        // An unreadable continuation is rejected like any other invalid request.
        let continuation = Continuation::from_bytes(&request.continuation).ok_or(AbortReason::NotAllowed)?;
        let realm = &browser.realm.settings;
        let client = &browser.client.settings;

        // The client's standard or implicit flow may have been disabled during the login. The device grant
        // has its own setting, which each poll checks.
        if continuation.device.is_none() && checks::disabled_flow_error(client, continuation.kind()).is_some()
        {
            return Err(AbortReason::NotAllowed);
        }

        // The client's settings may have become stricter since the request. `Expired` makes the client start
        // again, and its new request is checked against the current settings.
        if continuation.is_redirect_uri_revoked(&self.core, browser)
            || continuation.misses_new_requirements(browser, request)
        {
            return Err(AbortReason::Expired);
        }

        // Client policies may forbid a response that carries tokens.
        if continuation.kind().is_front_channel() {
            let cx = PolicyContext::new(&browser.realm, PolicyEvent::ImplicitResponse, Some(client));
            let checked = browser.realm.client_policies().run(&cx, &mut PolicyEffects::default());
            checked.map_err(|_| AbortReason::AccessDenied)?;
        }

        // The `claims` parameter may demand a certain subject.
        if continuation.names_other_user(browser, &finished.user.account.id) {
            return Err(AbortReason::LoginRequired);
        }

        let acr = if request.demands_level {
            acr::satisfied(realm, client, &continuation.acr, finished).ok_or(AbortReason::AccessDenied)?
        } else {
            acr::reached(realm, client, &continuation.acr, finished)
        };

        // The client gets `secret` as its authorization code, and only `hash` is stored.
        let (secret, hash) = code::new(sid, &client.id);
        let code = match &continuation.device {
            Some(user_code) => Some(device::receipt::new(realm, client, user_code, finished.now)),
            None => continuation.kind().code.then(|| NewCode {
                hash,
                lifespan: DurationMs::from_secs(realm.access_code_lifespan),
                client: client.id.clone(),
                redirect_uri: continuation.sent_redirect_uri(),
                challenge: continuation.challenge(),
                notes: continuation.code_notes(finished.now),
            }),
        };

        Ok(SessionGrant {
            client: client_session(realm, client, &continuation, acr, continuation.claims_note(browser)),
            code,
            secret,
            notes: SessionNotes::new(),
            device: continuation.device,
        })
    }

    fn restart(&self, browser: &BrowserContext, open: &OpenLogin) -> Option<RestartOutcome> {
        restart::url(&browser.origin.issuer(&browser.realm.settings), open).map(RestartOutcome::At)
    }

    fn minimum_level(&self, browser: &BrowserContext) -> Option<i64> {
        acr::minimum(&browser.realm.settings, &browser.client.settings)
    }

    fn scope(&self, request: &LoginRequest) -> String {
        Continuation::from_bytes(&request.continuation).map_or_default(|continuation| continuation.scope)
    }

    fn organizations(&self, browser: &BrowserContext, request: &LoginRequest) -> Vec<String> {
        let realm = &browser.realm;
        let scope = self.scope(request);

        // An organization is named as `<organization scope>:<alias>`. The alias `*` means all of the user's
        // organizations, and names none.
        let mut aliases = Vec::new();
        for (name, alias) in scope.split(' ').filter_map(|word| word.split_once(':')) {
            let is_organization_scope =
                realm.scopes_of(&realm.organization_scopes).any(|scope| scope.name == name);
            if is_organization_scope && !matches!(alias, "" | "*") {
                aliases.push(alias.to_owned());
            }
        }
        aliases
    }

    fn asks_for_one_organization(&self, browser: &BrowserContext, request: &LoginRequest) -> bool {
        Continuation::from_bytes(&request.continuation).is_some_and(|continuation| {
            continuation.scope.split(' ').any(|word| is_open_choice(browser, word))
        })
    }

    fn for_organization(
        &self,
        browser: &BrowserContext,
        request: &LoginRequest,
        alias: &str,
    ) -> LoginRequest {
        let chosen = Continuation::from_bytes(&request.continuation).and_then(|mut continuation| {
            continuation.scope = scope_with_organization(browser, &continuation.scope, alias);
            continuation.to_bytes().ok()
        });
        // If the continuation cannot be rewritten, the empty one is later rejected and the user starts again.
        LoginRequest { continuation: chosen.unwrap_or_default(), ..request.clone() }
    }

    fn browser_flow(
        &self,
        browser: &BrowserContext,
        request: &LoginRequest,
    ) -> Option<(String, Option<i64>)> {
        let continuation = Continuation::from_bytes(&request.continuation)?;
        // A device's continuation holds no flow, so the client policies are asked for it now.
        if continuation.device.is_some() {
            return enforced_flow(&browser.realm, &browser.client.settings, Some(&continuation.scope));
        }
        Some((continuation.flow?, continuation.flow_level))
    }

    fn event_details(&self, request: &LoginRequest) -> EventDetails {
        Continuation::from_bytes(&request.continuation)
            .map_or_default(|continuation| continuation.event_details())
    }

    fn default_request(&self, browser: &BrowserContext, page: Option<&str>) -> LoginRequest {
        let scopes = GrantedScopes::of(&browser.realm, &browser.client, Some("openid"));
        let redirect_uri = match page {
            Some(page) => page.to_owned(),
            None => format!("{}/account/", browser.origin.issuer(&browser.realm.settings)),
        };
        let continuation = Continuation::to_page(redirect_uri, scopes.all());

        LoginRequest {
            client_id: browser.client.settings.client_id.clone(),
            scopes: scopes.ids(),
            // If serialization fails, the empty continuation is later rejected and the user starts again.
            continuation: continuation.to_bytes().unwrap_or_default(),
            ..LoginRequest::default()
        }
    }

    fn reset_return(&self, browser: &BrowserContext, redirect_uri: &str) -> ResetReturn {
        reset_link::reset_return(browser, redirect_uri)
    }

    fn respond<'a>(
        &'a self,
        browser: &'a BrowserContext,
        request: &'a LoginRequest,
        finished: &'a FinishedLogin,
        granted: GrantedSession<'a>,
    ) -> BoxFuture<'a, (Response, EventDetails)> {
        let Some(continuation) = Continuation::from_bytes(&request.continuation) else {
            return ready((Self::unreadable_continuation(browser), EventDetails::new())).boxed();
        };

        if continuation.device.is_some() {
            let page = device::approved(browser, granted.has_device);
            return ready((redirect(StatusCode::FOUND, &page), EventDetails::new())).boxed();
        }

        async move {
            // A pushed request works only once, and is consumed here, after the command that starts the
            // session. That command may still refuse the login, for a replayed OTP, and the user must then be
            // able to try again with the same request. The code is stored by now, but if the pushed request
            // cannot be consumed, the code is never sent to the client.
            if let Some(ticket) = &continuation.pushed {
                match ticket.consume(&self.core, browser, granted.now).await {
                    Ok(true) => {}
                    // The pushed request has already been used, or has expired.
                    Ok(false) => {
                        let response = self.refuse(browser, request, AbortReason::Expired).await;
                        return (response, EventDetails::new());
                    }
                    Err(error) => return (failure(browser, &error), EventDetails::new()),
                }
            }

            let mut answer = continuation.success(browser, request, finished, &granted);
            let mut details = EventDetails::new();
            if continuation.kind().is_front_channel() {
                match self.tokens(browser, &continuation, finished, &granted).await {
                    // The requested resource is invalid.
                    Ok(None) => {
                        answer = continuation
                            .error(browser, ErrorCode::InvalidTarget)
                            .with_description(Some(resource::INVALID));
                    }
                    Ok(Some(tokens)) => {
                        details.extend([("token_id", tokens.id.clone()), ("scope", tokens.scope.clone())]);
                        answer = with_tokens(answer, continuation.kind(), &tokens);
                    }
                    Err(error) => {
                        browser.emit_mapper_failure(&self.core, &error);
                        return (failure(browser, &error), details);
                    }
                }
            }

            (self.respond_sealed(browser, request, answer).await, details)
        }
        .boxed()
    }

    fn notify_logout<'a>(
        &'a self,
        realm: &'a RealmView,
        client: &'a ClientView,
        notification: &'a LogoutNotification,
        sid: PublicSid<'a>,
        now: UnixMs,
    ) -> BoxFuture<'a, Result<(), Error>> {
        backchannel::post_logout_token(&self.core, realm, client, notification, sid, now).boxed()
    }

    fn front_channel(
        &self,
        req: &RealmRequest,
        client: &Client,
        sid: PublicSid<'_>,
        _: &ClientSession,
    ) -> Option<FrontChannel> {
        logout::frame(&req.issuer, client, sid).map(FrontChannel::Frame)
    }

    fn refuse<'a>(
        &'a self,
        browser: &'a BrowserContext,
        request: &'a LoginRequest,
        why: AbortReason,
    ) -> BoxFuture<'a, Response> {
        let Some(continuation) = Continuation::from_bytes(&request.continuation) else {
            return ready(Self::unreadable_continuation(browser)).boxed();
        };

        if let Some(code) = continuation.device {
            let next_page = device::refuse(&self.core, browser, code, why);
            return next_page.map(|url| redirect_or_fail(browser, url)).boxed();
        }

        // Not even an error may be sent to a redirect URI that the client has removed since the request.
        if continuation.is_redirect_uri_revoked(&self.core, browser) {
            let message = ErrorMessage::about(PageError::InvalidParameter, "redirect_uri");
            return ready(pages::error_in_login(browser, message)).boxed();
        }

        let (code, description) = match why {
            AbortReason::LoginRequired => (ErrorCode::LoginRequired, None),
            AbortReason::InteractionRequired => (ErrorCode::InteractionRequired, None),
            AbortReason::AccessDenied => (ErrorCode::AccessDenied, None),
            AbortReason::TermsDeclined => (ErrorCode::AccessDenied, Some("termsAndConditionsDeclined")),
            AbortReason::Expired => (ErrorCode::TemporarilyUnavailable, Some("authentication_expired")),
            AbortReason::NotAllowed => {
                let text = checks::disabled_flow_error(&browser.client.settings, continuation.kind());
                (ErrorCode::UnauthorizedClient, text)
            }
        };

        let answer = continuation.error(browser, code).with_description(description);
        self.respond_sealed(browser, request, answer).boxed()
    }
}

impl OpenIdConnect {
    /// Creates the protocol.
    pub fn new(core: Core) -> Self {
        Self { encryption_keys: EncryptionKeys::new(&core), plans: Plans::default(), core }
    }

    /// Issues the front-channel tokens, which accompany or replace the code; `None` if the requested resource
    /// is invalid.
    async fn tokens(
        &self,
        browser: &BrowserContext,
        continuation: &Continuation,
        finished: &FinishedLogin,
        granted: &GrantedSession<'_>,
    ) -> Result<Option<FrontChannelTokens>, Error> {
        let realm = &browser.realm;
        let token_request = FrontChannelRequest {
            realm,
            issuer: &browser.origin.issuer(&realm.settings),
            base_url: browser.origin.realm_base(&realm.settings),
            client: &browser.client,
            user: &finished.user,
            session: granted.session,
            scope: &continuation.scope,
            kind: continuation.kind(),
            nonce: continuation.nonce(),
            state: continuation.state(),
            resource: continuation.resource.as_deref(),
            code: continuation.kind().code.then_some(granted.secret),
            now: granted.now,
        };
        let mut tokens =
            front_channel::issue(Sources { core: &self.core, plans: &self.plans }, token_request).await?;

        // Encrypt the ID token if the client's settings ask for it.
        if let Some(id_token) = tokens.as_mut().and_then(|tokens| tokens.id_token.as_mut()) {
            let recipient = self
                .encryption_keys
                .recipient(&self.core, &realm.id, &browser.client.settings, ProtectedContent::IdToken)
                .await
                .map_err(|missing| Error::Unavailable(Box::new(missing)))?;
            *id_token = encryption::nest(recipient.as_ref(), std::mem::take(id_token))?;
        }
        Ok(tokens)
    }

    /// Sends the response to the client, signed and encrypted if its mode and the client's settings require
    /// it.
    async fn respond_sealed(
        &self,
        browser: &BrowserContext,
        request: &LoginRequest,
        answer: AuthorizationResponse,
    ) -> Response {
        let issuer = browser.origin.issuer(&browser.realm.settings);
        let client = &browser.client.settings;
        match signed::seal(&self.core, &self.encryption_keys, &browser.realm, &issuer, client, answer).await {
            Ok(answer) => render_answer(browser, request, &answer),
            Err(SealError::Unprotected(missing)) => {
                let req = RealmRequest::of(browser);
                pages::description(&req, &Fields::default(), &missing.to_string(), Some(&browser.client))
            }
            Err(SealError::Failure(error)) => failure(browser, &error),
        }
    }

    /// Shows the error for an unreadable continuation of an older version; the user must start again.
    fn unreadable_continuation(browser: &BrowserContext) -> Response {
        pages::error_in_login(browser, ErrorMessage::bad_request(PageError::InvalidRequest))
    }
}

/// Redirects to `url`, which is one of our pages, or shows the error page for the failure to determine it.
fn redirect_or_fail(browser: &BrowserContext, url: Result<String, Error>) -> Response {
    match url {
        Ok(url) => redirect(StatusCode::FOUND, &url),
        Err(error) => failure(browser, &error),
    }
}

fn failure(browser: &BrowserContext, error: &Error) -> Response {
    pages::failure(&RealmRequest::of(browser), &Fields::default(), error)
}

/// Adds the requested tokens to the response, in Keycloak's order.
fn with_tokens(
    answer: AuthorizationResponse,
    kind: ResponseType,
    tokens: &FrontChannelTokens,
) -> AuthorizationResponse {
    let answer = answer.with("id_token", tokens.id_token.as_deref());
    let Some(access_token) = tokens.access_token.as_deref() else { return answer };

    // `scope` is included only in a signed response (JARM) that holds nothing but an access token.
    let is_only_token = !kind.code && !kind.id_token;
    let includes_scope = answer.mode().is_signed() && is_only_token;
    let scope = includes_scope.then_some(tokens.scope.as_str());

    answer
        .with("access_token", Some(access_token))
        .with("token_type", Some(tokens.token_type))
        .with("expires_in", Some(&tokens.expires_in.to_string()))
        .with("scope", scope)
}

/// Whether a scope value is an organization scope without an alias, which leaves the choice to the user.
///
/// A default scope of the client does not count, because the request did not ask for it.
fn is_open_choice(browser: &BrowserContext, word: &str) -> bool {
    let realm = &browser.realm;
    let defaults = &browser.client.settings.default_client_scopes;
    realm
        .scopes_of(&realm.organization_scopes)
        .any(|scope| scope.name == word && !defaults.contains(&scope.id))
}

/// Appends the chosen organization's alias to each scope value that left the choice open.
fn scope_with_organization(browser: &BrowserContext, scope: &str, alias: &str) -> String {
    let mut words = Vec::new();
    for word in scope.split(' ') {
        if is_open_choice(browser, word) {
            words.push(format!("{word}:{alias}"));
        } else {
            words.push(word.to_owned());
        }
    }
    words.join(" ")
}

fn client_session(
    realm: &Realm,
    client: &Client,
    continuation: &Continuation,
    acr: String,
    claims: Option<String>,
) -> NewClientSession {
    let mut session_notes = SessionNotes::from([(notes::ACR.to_owned(), acr)]);
    if let Some(claims) = claims {
        session_notes.insert(notes::REQUESTED_CLAIMS.to_owned(), claims);
    }

    NewClientSession {
        client: client.id.clone(),
        limits: limits::of_client_session(realm, client, SessionKind::Online),
        scope: continuation.scope.clone(),
        redirect_uri: Some(continuation.redirect_uri.clone()),
        notes: session_notes,
    }
}

/// Turns an authorization response into HTTP. A response mode that needs a page gets the browser's language.
fn render_answer(
    browser: &BrowserContext,
    request: &LoginRequest,
    answer: &AuthorizationResponse,
) -> Response {
    let mut locales = browser.locales.clone();
    locales.client = locales.client.or_else(|| request.ui_locales.clone());
    let t = keyraft_web::Messages::for_locale(&browser.realm.settings, &locales)
        .for_client(&browser.client.settings);

    answer.respond(&browser.realm.settings, &t, &browser.origin.root)
}
