//! Implements the login's `Protocol`: turns a finished login into the authorization response.

use std::future::ready;
use std::sync::Arc;

use axum::response::Response;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{HeaderMap, StatusCode};
use keyraft_cluster::command::{NewClientSession, NewCode, Notice};
use keyraft_cluster::session::Notes;
use keyraft_core::client_policies::{Context, Effects, Event};
use keyraft_core::{ClientView, Core, Error, RealmView, limits};
use keyraft_login::protocol::{Browser, Finished, Grant, Granted, LoginRequest, Protocol, Refused, Told};
use keyraft_model::{Client, DurationMs, Realm, UnixMs};
use keyraft_web::Fields;
use keyraft_web::page::redirect;
use keyraft_wire::oauth::{ErrorCode, ResponseType};

use super::continuation::Continuation;
use super::respond::Answer;
use super::{gates, signed};
use crate::asked::Asked;
use crate::pages::{self, Sentence};
use crate::tokens::front_channel::{self, FrontTokens, Wanted};
use crate::tokens::{GrantedScopes, Plans, Sources};
use crate::{acr, backchannel, code, device, notes};

/// OpenID Connect as a login protocol.
#[derive(Debug)]
pub struct OpenIdConnect {
    core: Core,
    plans: Plans,
}

impl Protocol for OpenIdConnect {
    fn id(&self) -> &'static str {
        "openid-connect"
    }

    fn grant(
        &self,
        browser: &Browser,
        request: &LoginRequest,
        finished: &Finished,
        sid: &str,
    ) -> Result<Grant, Refused> {
        // An unreadable continuation is rejected like any other invalid request.
        let asked = Continuation::from_bytes(&request.continuation).ok_or(Refused::NotAllowed)?;
        let (realm, client) = (&browser.realm.realm, &browser.client.client);
        // The flow may have been disabled during the login. The device grant has its own setting, which each poll
        // checks.
        if asked.device.is_none() && gates::flow_that_is_off(client, asked.kind()).is_some() {
            return Err(Refused::NotAllowed);
        }
        if asked.leads_astray(browser) || asked.asks_too_little(browser, request) {
            return Err(Refused::Expired);
        }
        if asked.kind().is_front_channel() {
            let cx = Context::new(&browser.realm, Event::ImplicitResponse, Some(client));
            let checked = browser.realm.client_policies().run(&cx, &mut Effects::default());
            checked.map_err(|_| Refused::AccessDenied)?;
        }
        let (secret, hash) = code::new(sid, &client.id);
        let acr = acr::reached(realm, client, &asked.acr, finished);
        let challenge = asked.challenge();
        let code = asked.kind().code.then(|| NewCode {
            hash,
            lifespan: DurationMs::from_secs(realm.access_code_lifespan),
            client: client.id.clone(),
            redirect_uri: asked.sent_redirect_uri(),
            challenge,
            notes: asked.code_notes(),
        });
        Ok(Grant {
            client: client_session(realm, client, &asked, acr),
            code,
            secret,
            notes: Notes::new(),
            device: asked.device,
        })
    }

    fn minimum_level(&self, browser: &Browser) -> Option<i64> {
        acr::minimum(&browser.realm.realm, &browser.client.client)
    }

    fn organizations(&self, browser: &Browser, request: &LoginRequest) -> Vec<String> {
        let realm = &browser.realm;
        let scope =
            Continuation::from_bytes(&request.continuation).map(|asked| asked.scope).unwrap_or_default();
        let asks = |name: &str| realm.scopes_of(&realm.organization_scopes).any(|scope| scope.name == name);
        let words = scope.split(' ').filter_map(|word| word.split_once(':'));
        let named = words.filter(|(name, alias)| asks(name) && !matches!(*alias, "" | "*"));
        named.map(|(_, alias)| alias.to_owned()).collect()
    }

    fn browser_flow(&self, request: &LoginRequest) -> Option<String> {
        Continuation::from_bytes(&request.continuation)?.flow
    }

    fn told(&self, request: &LoginRequest) -> Told {
        Continuation::from_bytes(&request.continuation).map(|asked| asked.told()).unwrap_or_default()
    }

    fn unasked(&self, browser: &Browser, page: Option<&str>) -> LoginRequest {
        let scopes = GrantedScopes::of(&browser.realm, &browser.client, Some("openid"));
        let account = || format!("{}/account/", browser.origin.issuer(&browser.realm.realm));
        let continuation = Continuation::to_page(page.map_or_else(account, str::to_owned), scopes.all());
        LoginRequest {
            client_id: browser.client.client.client_id.clone(),
            scopes: scopes.ids(),
            // If serialization fails, the empty continuation is later rejected and the user starts again.
            continuation: continuation.to_bytes().unwrap_or_default(),
            ..LoginRequest::default()
        }
    }

    fn respond<'a>(
        &'a self,
        browser: &'a Browser,
        request: &'a LoginRequest,
        finished: &'a Finished,
        granted: Granted<'a>,
    ) -> BoxFuture<'a, (Response, Told)> {
        let Some(asked) = Continuation::from_bytes(&request.continuation) else {
            return ready((Self::broken(browser), Told::new())).boxed();
        };
        if asked.device.is_some() {
            let page = device::approved(browser, granted.has_device);
            return ready((redirect(StatusCode::FOUND, &page), Told::new())).boxed();
        }
        async move {
            // Consumed only after the session command: a replayed OTP that it refuses must not cost the request.
            // The code of a login that loses here is never disclosed.
            if let Some(ticket) = &asked.pushed {
                match ticket.consume(&self.core, browser, granted.now).await {
                    Ok(true) => {}
                    Ok(false) => return (self.refuse(browser, request, Refused::Expired).await, Told::new()),
                    Err(error) => return (failure(browser, &error), Told::new()),
                }
            }
            let mut answer = asked.success(browser, request, finished, &granted);
            let mut told = Told::new();
            if asked.kind().is_front_channel() {
                match self.tokens(browser, &asked, finished, &granted).await {
                    Ok(tokens) => {
                        told.extend([("token_id", tokens.id.clone()), ("scope", tokens.scope.clone())]);
                        answer = with_tokens(answer, asked.kind(), &tokens);
                    }
                    Err(error) => return (failure(browser, &error), told),
                }
            }
            (self.respond_sealed(browser, request, answer).await, told)
        }
        .boxed()
    }

    fn notify_logout<'a>(
        &'a self,
        realm: &'a RealmView,
        client: &'a ClientView,
        notice: &'a Notice,
        now: UnixMs,
    ) -> BoxFuture<'a, Result<(), Error>> {
        backchannel::post_logout_token(&self.core, realm, client, notice, now).boxed()
    }

    fn refuse<'a>(
        &'a self,
        browser: &'a Browser,
        request: &'a LoginRequest,
        why: Refused,
    ) -> BoxFuture<'a, Response> {
        let Some(asked) = Continuation::from_bytes(&request.continuation) else {
            return ready(Self::broken(browser)).boxed();
        };
        if let Some(code) = asked.device {
            return device::refuse(&self.core, browser, code, why).map(|page| to_page(browser, page)).boxed();
        }
        if asked.leads_astray(browser) {
            let sentence = Sentence::about("invalidParameterMessage", "redirect_uri");
            return ready(pages::error(&asked_again(browser), &Fields::default(), sentence)).boxed();
        }
        let (code, description) = match why {
            Refused::LoginRequired => (ErrorCode::LoginRequired, None),
            Refused::InteractionRequired => (ErrorCode::InteractionRequired, None),
            Refused::AccessDenied => (ErrorCode::AccessDenied, None),
            Refused::TermsDeclined => (ErrorCode::AccessDenied, Some("termsAndConditionsDeclined")),
            Refused::Expired => (ErrorCode::TemporarilyUnavailable, Some("authentication_expired")),
            Refused::NotAllowed => {
                let text = gates::flow_that_is_off(&browser.client.client, asked.kind());
                (ErrorCode::UnauthorizedClient, text)
            }
        };
        let answer = asked.error(browser, code).described(description);
        self.respond_sealed(browser, request, answer).boxed()
    }
}

impl OpenIdConnect {
    /// Creates the protocol.
    pub fn new(core: Core) -> Self {
        Self { core, plans: Plans::default() }
    }

    /// Issues the front-channel tokens, which accompany or replace the code.
    async fn tokens(
        &self,
        browser: &Browser,
        asked: &Continuation,
        finished: &Finished,
        granted: &Granted<'_>,
    ) -> Result<FrontTokens, Error> {
        let realm = &browser.realm;
        let wanted = Wanted {
            realm,
            issuer: &browser.origin.issuer(&realm.realm),
            base_url: browser.origin.realm_base(&realm.realm),
            client: &browser.client,
            user: &finished.user,
            session: granted.session,
            scope: &asked.scope,
            kind: asked.kind(),
            nonce: asked.nonce(),
            state: asked.state(),
            code: asked.kind().code.then_some(granted.secret),
            now: granted.now,
        };
        front_channel::issue(Sources { core: &self.core, plans: &self.plans }, wanted).await
    }

    /// Sends the response to the client, signed if its mode requires it.
    async fn respond_sealed(&self, browser: &Browser, request: &LoginRequest, answer: Answer) -> Response {
        let issuer = browser.origin.issuer(&browser.realm.realm);
        let client = &browser.client.client;
        match signed::seal(&self.core, &browser.realm, &issuer, client, answer).await {
            Ok(answer) => respond(browser, request, &answer),
            Err(error) => failure(browser, &error),
        }
    }

    /// Shows the error for an unreadable continuation of an older version; the user must start again.
    fn broken(browser: &Browser) -> Response {
        let sentence = Sentence::bad_request("invalidRequestMessage");
        pages::error(&asked_again(browser), &Fields::default(), sentence)
    }
}

/// Redirects to one of our pages, or shows an error page.
fn to_page(browser: &Browser, page: Result<String, Error>) -> Response {
    match page {
        Ok(page) => redirect(StatusCode::FOUND, &page),
        Err(error) => failure(browser, &error),
    }
}

fn failure(browser: &Browser, error: &Error) -> Response {
    pages::failure(&asked_again(browser), &Fields::default(), error)
}

/// Adds the requested tokens to the response, in Keycloak's order.
fn with_tokens(answer: Answer, kind: ResponseType, tokens: &FrontTokens) -> Answer {
    let answer = answer.with("id_token", tokens.id_token.as_deref());
    let Some(access_token) = tokens.access_token.as_deref() else { return answer };
    // Only a signed response includes the scope of a lone access token.
    let scope = (answer.mode().is_signed() && !kind.code && !kind.id_token).then_some(tokens.scope.as_str());
    answer
        .with("access_token", Some(access_token))
        .with("token_type", Some(tokens.token_type))
        .with("expires_in", Some(&tokens.expires_in.to_string()))
        .with("scope", scope)
}

fn asked_again(browser: &Browser) -> Asked {
    Asked {
        realm: Arc::clone(&browser.realm),
        issuer: browser.origin.issuer(&browser.realm.realm),
        origin: browser.origin.clone(),
        headers: HeaderMap::new(),
        id: None,
    }
}

fn client_session(realm: &Realm, client: &Client, asked: &Continuation, acr: String) -> NewClientSession {
    NewClientSession {
        client: client.id.clone(),
        limits: limits::of_client_session(realm, client, Kind::Online),
        scope: asked.scope.clone(),
        redirect_uri: Some(asked.redirect_uri.clone()),
        notes: [(notes::ACR.to_owned(), acr)].into_iter().collect(),
    }
}

fn respond(browser: &Browser, request: &LoginRequest, answer: &Answer) -> Response {
    let mut wishes = browser.locales.clone();
    wishes.client = wishes.client.or_else(|| request.ui_locales.clone());
    let t = keyraft_web::Messages::for_locale(&browser.realm.realm, &wishes);
    answer.respond(&browser.realm.realm, &t, &browser.origin.root)
}
