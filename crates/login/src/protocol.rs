//! The seam between login and whoever asked for it.
//!
//! Login knows a client, its name and that someone waits for an answer; it knows no OAuth and no SAML. A
//! protocol gives it a [`LoginRequest`], and answers for it through [`Protocol`]: what to start at the
//! client once the person is known, and how to carry the outcome back.

use std::sync::Arc;

use axum::response::Response;
use futures::future::BoxFuture;
use keyraft_cluster::{
    command::{Hash, NewClientSession, NewCode, Notice},
    session::{Notes, UserSession},
};
use keyraft_core::{ClientView, Error, RealmView, UserRecord};
use keyraft_model::{Client, InvitationId, ScopeId, UnixMs};
use keyraft_web::{CookieJar, RequestOrigin, extract::Locales};
use serde::{Deserialize, Serialize};

/// What a client asks of a login. Travels sealed in `client_data`, so that a form that is too old can always
/// start the same client's request again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "parameters of the protocol, each independent")]
pub struct LoginRequest {
    /// The client's RFC 6749 `client_id`.
    pub client_id: String,
    /// `prompt=none`: answer without asking the person anything.
    pub silent: bool,
    /// `prompt=login`: ask for a fresh proof even of someone who is signed in.
    pub force_login: bool,
    /// `prompt=consent`: ask for consent again.
    pub force_consent: bool,
    /// Whether the person is asked for consent whatever the client's settings say: he did not come from it.
    pub demands_consent: bool,
    /// `max_age` in seconds: how old a proof may be.
    pub max_age_secs: Option<i64>,
    /// `login_hint`: fills in the user name.
    pub login_hint: Option<String>,
    /// The level of authentication that is asked for.
    pub level: Option<i64>,
    /// Whether nobody may come back who has not reached it (an essential `acr` claim).
    pub demands_level: bool,
    /// `ui_locales`, space-separated.
    pub ui_locales: Option<String>,
    /// `kc_action`: an action the application wants done.
    pub action: Option<String>,
    /// The subject that `id_token_hint` names.
    pub subject: Option<String>,
    /// Client scopes that were asked for, defaults included; what consent is about.
    pub scopes: Vec<ScopeId>,
    /// The protocol's own state, which login passes on unread.
    pub continuation: Vec<u8>,
    /// The invitation that whoever makes an account accepts with it.
    pub invitation: Option<InvitationId>,
    /// `kc_idp_hint`, even if it is empty. Sealed behind the other fields, where nodes of format 1 ignore it.
    #[serde(skip)]
    pub idp_hint: Option<String>,
}

/// The surroundings of one request of a browser.
#[derive(Clone, Debug)]
pub struct Browser {
    /// The realm it came to.
    pub realm: Arc<RealmView>,
    /// The client it came for.
    pub client: Arc<ClientView>,
    /// Its cookies.
    pub cookies: CookieJar,
    /// Its address, and the realm's base URL as this browser sees it.
    pub origin: RequestOrigin,
    /// Languages that it asks for.
    pub locales: Locales,
}

/// A login that is about to finish: who, and what he proved.
#[derive(Clone, Debug)]
pub struct Finished {
    /// Who signed in.
    pub user: Arc<UserRecord>,
    /// When he last proved it.
    pub auth_time: UnixMs,
    /// Whether he proved it in this login, not by a session that was there.
    pub is_fresh: bool,
    /// The level of authentication that was reached; none where the flow knows no levels.
    pub level: Option<i64>,
    /// How an action that the application asked for ended (`kc_action_status`).
    pub action_status: Option<&'static str>,
}

/// What a protocol wants started: its part of the one command that also starts the session.
#[derive(Clone, Debug)]
pub struct Grant {
    /// The client's part of the session.
    pub client: NewClientSession,
    /// The code, when one is issued.
    pub code: Option<NewCode>,
    /// The code's secret part, which only the answer to the browser may carry; handed back unread.
    pub secret: String,
    /// Notes of the user session.
    pub notes: Notes,
    /// The user code of a device that waits for this login.
    pub device: Option<Hash>,
}

/// Details of an event, by name.
pub type Told = Vec<(&'static str, String)>;

/// Why a login gives up, as far as the client is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// `prompt=none` and somebody would have to sign in.
    LoginRequired,
    /// `prompt=none` and the person would have to do something else.
    InteractionRequired,
    /// The person said no.
    AccessDenied,
    /// The person does not accept the terms.
    TermsDeclined,
    /// The login was finished or given up before: this form is of the past.
    Expired,
    /// The client may not have what it asked for any more.
    NotAllowed,
}

/// A protocol that sends people to sign in.
pub trait Protocol: Send + Sync {
    /// The value of `protocol` in the settings of its clients.
    fn id(&self) -> &'static str;

    /// What to start once the person is known. `sid` is the session that will hold it.
    ///
    /// # Errors
    /// Why the protocol cannot go on.
    fn grant(
        &self,
        browser: &Browser,
        request: &LoginRequest,
        finished: &Finished,
        sid: &str,
    ) -> Result<Grant, Refused>;

    /// The alias of the browser flow that a client policy selected for this request. It takes precedence over the
    /// client's override and the realm's binding.
    fn browser_flow(&self, request: &LoginRequest) -> Option<String>;

    /// The request of a browser that came to this client by a mailed link, or for a forgotten password, and that the
    /// client did not send: its outcome goes to `page`, else to the person's own account pages.
    fn unasked(&self, browser: &Browser, page: Option<&str>) -> LoginRequest;

    /// The lowest level of authentication that the browser's client accepts.
    fn minimum_level(&self, browser: &Browser) -> Option<i64>;

    /// The aliases of the organizations that the request names.
    fn organizations(&self, browser: &Browser, request: &LoginRequest) -> Vec<String>;

    /// What the events of a login say of the client's request.
    fn told(&self, request: &LoginRequest) -> Told;

    /// The answer that carries the outcome back to the client, and what the login's event says of it.
    fn respond<'a>(
        &'a self,
        browser: &'a Browser,
        request: &'a LoginRequest,
        finished: &'a Finished,
        granted: Granted<'a>,
    ) -> BoxFuture<'a, (Response, Told)>;

    /// Notifies a client that a session has ended. Succeeds without a request if the client wants no notification.
    fn notify_logout<'a>(
        &'a self,
        realm: &'a RealmView,
        client: &'a ClientView,
        notice: &'a Notice,
        now: UnixMs,
    ) -> BoxFuture<'a, Result<(), Error>>;

    /// The answer that tells the client why there is no outcome.
    fn refuse<'a>(
        &'a self,
        browser: &'a Browser,
        request: &'a LoginRequest,
        why: Refused,
    ) -> BoxFuture<'a, Response>;
}

/// The registered protocols. Login and logout both find a client's protocol here.
#[derive(Clone)]
pub struct Protocols {
    default: Arc<dyn Protocol>,
    others: Vec<Arc<dyn Protocol>>,
}

impl Protocols {
    /// Starts with the protocol of clients that name none.
    pub fn new(default: Arc<dyn Protocol>) -> Self {
        Self { default, others: Vec::new() }
    }

    /// Registers a further protocol.
    #[must_use]
    pub fn with(mut self, protocol: Arc<dyn Protocol>) -> Self {
        self.others.push(protocol);
        self
    }

    /// The protocol of a client.
    ///
    /// A client of an unregistered protocol gets the default one. It cannot start a login, because every protocol's
    /// endpoints refuse the clients of other protocols, but an email action link can name it.
    pub fn of(&self, client: &Client) -> &Arc<dyn Protocol> {
        let is_named = |protocol: &&Arc<dyn Protocol>| client.protocol.as_deref() == Some(protocol.id());
        self.others.iter().find(is_named).unwrap_or(&self.default)
    }
}

impl std::fmt::Debug for Protocols {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entry(&self.default.id()).entries(self.others.iter().map(|other| other.id())).finish()
    }
}

/// What was started.
#[derive(Clone, Copy, Debug)]
pub struct Granted<'a> {
    /// The session as it stands.
    pub session: &'a UserSession,
    /// The code's secret part, as [`Grant::secret`] gave it.
    pub secret: &'a str,
    /// The log's clock.
    pub now: UnixMs,
    /// Whether [`Grant::device`] was still waiting, and is let in.
    pub has_device: bool,
}

#[cfg(test)]
mod tests;
