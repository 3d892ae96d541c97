//! Performs the logout: one command ends the session, the cookies are cleared, and the clients are notified.

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use keyraft_cluster::session::{Kind, UserSession};
use keyraft_core::{
    ClientView,
    realm::client_policies::{Event, Violation},
};
use keyraft_login::{
    identity,
    pages::{ClientFrame, SigningOutPage, signed_out},
};
use keyraft_model::{EventType, client_attribute};
use keyraft_web::{CookieJar, Frame, Page, headers::ContentPolicy, layout::Link, page::redirect};
use keyraft_wire::oauth::{Params, ResponseFields, ResponseMode, redirect_uri};

use super::{LogoutContext, LogoutError, LogoutRequest};
use crate::{
    client_policies::{self, PolicyCheck},
    events::{details, event},
    pages,
};

impl LogoutContext<'_> {
    /// Ends the session with this id, if it is active, and responds.
    pub(super) async fn end(
        mut self,
        request: &LogoutRequest,
        sid: Option<String>,
    ) -> Result<Response, LogoutError> {
        let ended = match &sid {
            Some(sid) if self.is_ours(sid).await? => {
                let (realm, issuer) = (&self.req.realm, self.req.issuer.as_str());
                keyraft_core::auth::logout::end(&self.oidc.core, (realm, issuer), (sid, Kind::Online)).await?
            }
            _ => Vec::new(),
        };
        let is_own = self.session.as_ref().is_none_or(|session| Some(&session.sid) == sid.as_ref());
        let is_signed_in =
            [identity::IDENTITY, identity::SESSION].iter().any(|one| self.cookies.get(*one).is_some());
        if is_own && is_signed_in {
            identity::sign_out(&mut self.cookies);
        }
        self.record(&ended, request);
        let frames = match self.frames(&ended).await? {
            Ok(frames) => frames,
            // The session has ended all the same: a policy must not keep a user signed in.
            Err(violation) => {
                return Ok(with_cookies(
                    &self.cookies,
                    client_policies::error_response(&violation).into_response(),
                ));
            }
        };
        let next = request.next.as_ref().map(|uri| {
            ResponseFields::default()
                .with_some("state", request.state.as_deref())
                .to_url(uri, ResponseMode::Query)
        });
        // The clients come before the identity provider, which may never send the browser back.
        let upstream = self.upstream_url(&ended, request, next.as_deref()).await?;
        let response = match (&frames[..], upstream) {
            ([], Some(upstream)) => redirect(StatusCode::FOUND, &upstream),
            ([], None) => self.leave(request.client.as_deref(), next),
            (_, upstream) => self.front_channel_page(&frames, upstream.or(next).as_deref()),
        };
        Ok(with_cookies(&self.cookies, response))
    }

    /// Redirects to `next`, or shows the "signed out" page if there is none or the client asks for that page.
    pub(super) fn leave(&self, client: Option<&ClientView>, next: Option<String>) -> Response {
        let confirms = client
            .is_some_and(|client| client.client.is_attribute(client_attribute::LOGOUT_CONFIRMATION_ENABLED));
        match next {
            Some(next) if !confirms => redirect(StatusCode::FOUND, &next),
            next => self.signed_out_page(client, next),
        }
    }

    /// Whether the hinted session belongs to this realm.
    async fn is_ours(&self, sid: &str) -> Result<bool, keyraft_core::Error> {
        Ok(self.oidc.core.sessions.find(&self.req.realm, sid, Kind::Online).await?.is_some())
    }

    fn record(&self, ended: &[UserSession], request: &LogoutRequest) {
        let client_id = request.client.as_ref().map(|client| client.client.client_id.as_str());
        for session in ended {
            let mut event = event(self.req, EventType::Logout, client_id);
            event.user_id = Some(session.user.to_string());
            event.session_id = Some(session.sid.clone());
            event.details = details(request.next.as_deref().map(|uri| ("redirect_uri", uri)));
            self.oidc.core.events.emit(&event);
        }
        if ended.is_empty() && request.hint.is_some() {
            let mut event = event(self.req, EventType::LogoutError, client_id);
            event.error = Some("session_expired".to_owned());
            self.oidc.core.events.emit(&event);
        }
    }

    /// Returns the clients to notify in hidden frames (OpenID Connect Front-Channel Logout 1.0), unless a client policy
    /// forbids that for one of them.
    async fn frames(
        &self,
        ended: &[UserSession],
    ) -> Result<Result<Vec<ClientFrame>, Violation>, keyraft_core::Error> {
        let mut frames = Vec::new();
        for session in ended {
            for id in session.clients.keys() {
                let client = self.oidc.core.client_by_id(&self.req.realm, id).await?;
                let Some(view) = client.filter(|view| view.client.frontchannel_logout) else { continue };
                let checked = PolicyCheck::new(self.req, &view.client, &Params::default())
                    .run(Event::FrontChannelLogout, None);
                if let Err(violation) = checked {
                    let client_id = Some(view.client.client_id.as_str());
                    client_policies::emit(self.oidc, self.req, EventType::LogoutError, client_id, &violation);
                    return Ok(Err(violation));
                }
                frames.extend(self.frame(&view, &session.sid));
            }
        }
        Ok(Ok(frames))
    }

    fn frame(&self, client: &Arc<ClientView>, sid: &str) -> Option<ClientFrame> {
        let client = &client.client;
        let url = client.attribute(client_attribute::FRONTCHANNEL_LOGOUT_URL)?;
        // Anything but an http or https URL could run as script in our page.
        redirect_uri::origin(url)?;
        let names_session = client
            .attribute(client_attribute::FRONTCHANNEL_LOGOUT_SESSION_REQUIRED)
            .is_none_or(|text| text == "true");
        let fields = if names_session {
            ResponseFields::default().with("sid", sid).with("iss", self.req.issuer.as_str())
        } else {
            ResponseFields::default()
        };
        Some(ClientFrame { name: client.title().to_owned(), href: fields.to_url(url, ResponseMode::Query) })
    }

    /// Renders the page that notifies the clients and then continues.
    fn front_channel_page(&self, frames: &[ClientFrame], next: Option<&str>) -> Response {
        let t = pages::texts(self.req, self.query);
        let frame = Frame::new(&t, self.req.realm.title(), &self.req.origin.root);
        let origins = frames.iter().filter_map(|frame| redirect_uri::origin(&frame.href)).map(str::to_owned);
        let policy = ContentPolicy::Frames(origins.collect());
        let page = SigningOutPage { t: &t, frame: &frame, clients: frames, next };
        Page::new(&page, &t).policy(policy).into_response()
    }

    /// Renders the "signed out" page, with a link to `next` or else to the client.
    fn signed_out_page(&self, client: Option<&ClientView>, next: Option<String>) -> Response {
        let t = pages::texts_of_client(self.req, self.query, client);
        let name = client.map(|client| t.resolve(client.client.title()).into_owned());
        let frame = Frame::new(&t, self.req.realm.title(), &self.req.origin.root).to(name.as_deref());
        let heading = t.get("successLogout");
        let home = next.or_else(|| {
            let client = client?;
            let (root, base) = (client.client.root_url.as_deref(), client.client.base_url.as_deref());
            redirect_uri::home(root, base, self.req.client_base(&client.client))
        });
        let back = name.as_deref().map(|name| t.with("backTo", &[name]));
        let next = home.as_deref().zip(back.as_deref()).map(|(href, text)| Link { text, href });
        let page = signed_out(&t, &frame, &heading, next);
        Page::new(&page, &t).into_response()
    }
}

fn with_cookies(cookies: &CookieJar, mut response: Response) -> Response {
    cookies.apply(response.headers_mut());
    response
}
