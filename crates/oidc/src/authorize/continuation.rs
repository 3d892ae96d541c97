//! What an authorization request asked for, from the request to its answer.
//!
//! Login carries it sealed and unread. It holds what passed the gates. A link that carries it does not grow old, so
//! what protects the client is asked again on the way back.

use keyraft_cluster::command::{Challenge, Hash};
use keyraft_cluster::session::Notes;
use keyraft_core::{Error, client_policies::ClientPolicies};
use keyraft_crypto::{digest, encoding};
use keyraft_login::protocol::{Browser, Finished, Granted, LoginRequest};
use keyraft_model::client_attribute;
use keyraft_wire::oauth::pkce::Method;
use keyraft_wire::oauth::{AuthorizationRequest, ErrorCode, ResponseMode, ResponseType};
use serde::{Deserialize, Serialize};

use super::gates::{self, Back, Passed};
use super::respond::Answer;
use crate::par::Ticket;
use crate::tokens::GrantedScopes;
use crate::{acr, notes};

/// A request on its way through login.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Continuation {
    /// Where the answer goes: proven.
    pub redirect_uri: String,
    /// Whether the request named it; then the token request must name it too (RFC 6749 section 4.1.3).
    is_redirect_uri_sent: bool,
    mode: Mode,
    wanted: Wanted,
    state: Option<String>,
    nonce: Option<String>,
    /// Words of the granted scopes.
    pub scope: String,
    challenge: Option<Bound>,
    /// The names by which levels of authentication were asked for: tokens use the same.
    pub acr: Vec<String>,
    /// The device that waits for the answer, by its user code.
    pub device: Option<Hash>,
    /// Thumbprint of the key that redeems the code.
    key: Option<String>,
    /// The alias of the browser flow that a client policy selected.
    pub flow: Option<String>,
    /// The fingerprint of the client policies that the request passed.
    policies: Option<[u8; 8]>,
    /// The pushed request that the end of the login consumes.
    pub(crate) pushed: Option<Ticket>,
}

/// SHA-256 of the verifier that a challenge asks for; none for a challenge that no verifier meets.
pub fn hash_of(challenge: &str, method: Method) -> Option<Hash> {
    match method {
        Method::Plain => Some(digest::sha256(challenge.as_bytes())),
        Method::S256 => encoding::from_base64url(challenge).and_then(|hash| hash.try_into().ok()),
    }
}

/// SHA-256 that the verifier must have; none for a challenge that no verifier meets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Bound(Option<[u8; 32]>);

/// [`ResponseMode`] as it is sealed: its place in the list of all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Mode(u8);

impl From<ResponseMode> for Mode {
    fn from(mode: ResponseMode) -> Self {
        let place = ResponseMode::ALL.iter().position(|known| *known == mode);
        Self(place.and_then(|place| place.try_into().ok()).unwrap_or_default())
    }
}

/// [`ResponseType`] as it is sealed: a bit for each thing that is wanted, none for only the proof that somebody signed
/// in (`response_type=none`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Wanted(u8);

impl Wanted {
    const CODE: u8 = 1;
    const ID_TOKEN: u8 = 2;
    const TOKEN: u8 = 4;
}

impl From<ResponseType> for Wanted {
    fn from(kind: ResponseType) -> Self {
        let bits = [(kind.code, Self::CODE), (kind.id_token, Self::ID_TOKEN), (kind.token, Self::TOKEN)];
        Self(bits.into_iter().filter(|(is_wanted, _)| *is_wanted).map(|(_, bit)| bit).sum())
    }
}

impl Continuation {
    /// What is needed of a request that passed the gates.
    pub fn new(request: &AuthorizationRequest, passed: &Passed, scopes: &GrantedScopes<'_>) -> Self {
        let challenge = request.code_challenge.as_deref();
        let challenge = challenge.map(|challenge| Bound(hash_of(challenge, passed.method)));
        Self {
            redirect_uri: passed.back.redirect_uri.clone(),
            is_redirect_uri_sent: request.redirect_uri.is_some(),
            mode: passed.back.mode.into(),
            wanted: passed.kind.into(),
            state: request.state.clone(),
            nonce: request.nonce.clone(),
            scope: scopes.all(),
            challenge,
            acr: Vec::new(),
            device: None,
            key: request.dpop_jkt.clone(),
            pushed: None,
            flow: None,
            policies: None,
        }
    }

    /// The same, with the names by which levels of authentication were asked for.
    #[must_use]
    pub fn called(self, acr: Vec<String>) -> Self {
        Self { acr, ..self }
    }

    /// The same, with the client policies that it passed and the browser flow that they selected.
    #[must_use]
    pub fn with_policies(self, policies: &ClientPolicies, flow: Option<String>) -> Self {
        Self { flow, policies: policies.fingerprint(), ..self }
    }

    /// The same, with the pushed request that it came from.
    #[must_use]
    pub(crate) fn with_pushed(self, pushed: Option<Ticket>) -> Self {
        Self { pushed, ..self }
    }

    /// For somebody whom no application sent: to a page of ours, with a code that nobody redeems.
    pub fn to_page(redirect_uri: String, scope: String) -> Self {
        Self {
            redirect_uri,
            is_redirect_uri_sent: true,
            mode: ResponseMode::Query.into(),
            wanted: Wanted(Wanted::CODE),
            state: None,
            nonce: None,
            scope,
            challenge: Some(Bound(None)),
            acr: Vec::new(),
            device: None,
            key: None,
            pushed: None,
            flow: None,
            policies: None,
        }
    }

    /// For whom a device waits under that user code.
    pub fn to_device(user_code: Hash, scope: String) -> Self {
        Self {
            wanted: Wanted(0),
            challenge: None,
            device: Some(user_code),
            ..Self::to_page(String::new(), scope)
        }
    }

    /// As bytes, for login to carry.
    ///
    /// # Errors
    ///
    /// [`Error::Internal`], never in practice.
    pub fn to_bytes(&self) -> Result<Vec<u8>, Error> {
        postcard::to_allocvec(self).map_err(|error| Error::Internal(error.to_string()))
    }

    /// Reads what [`Self::to_bytes`] wrote.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        // Earlier releases sealed no key, flow, policies or pushed request; a zero byte reads as `None`.
        postcard::from_bytes(bytes).or_else(|_| postcard::from_bytes(&[bytes, &[0, 0, 0, 0]].concat())).ok()
    }

    /// Whether an application's request stands behind it, not a device or a page of ours.
    fn is_asked(&self) -> bool {
        let is_to_page = self.challenge == Some(Bound(None)) && self.wanted == Wanted(Wanted::CODE);
        self.device.is_none() && !(is_to_page && self.state.is_none())
    }

    /// Whether the client has given its redirect URI up since: that address may be somebody else's by now.
    pub fn leads_astray(&self, browser: &Browser) -> bool {
        let base = browser.origin.realm_base(&browser.realm.realm);
        self.is_asked() && !gates::is_redirect_uri(&browser.client.client, base, &self.redirect_uri)
    }

    /// Whether the client has come to need PKCE, a level of authentication or client policies that the request did not
    /// meet then. A sealed request does not expire, so a saved login URL would otherwise evade them.
    pub fn asks_too_little(&self, browser: &Browser, request: &LoginRequest) -> bool {
        let Browser { realm, client, .. } = browser;
        let lacks_pkce = self.challenge.is_none()
            && !gates::is_implicit(self.kind())
            && gates::required_method(client).is_some();
        let lacks_level = request.level < acr::minimum(&realm.realm, &client.client);
        let lacks_policies =
            realm.client_policies().fingerprint().is_some_and(|now| Some(now) != self.policies);
        if self.device.is_some() {
            lacks_level
        } else {
            self.is_asked() && (lacks_pkce || lacks_level || lacks_policies)
        }
    }

    /// The redirect URI as the token request must repeat it.
    pub fn sent_redirect_uri(&self) -> Option<String> {
        self.is_redirect_uri_sent.then(|| self.redirect_uri.clone())
    }

    /// What the login's event says of the request.
    pub fn told(&self) -> Vec<(&'static str, String)> {
        if self.device.is_some() {
            let told =
                [("auth_method", "openid-connect"), ("response_type", "code"), ("response_mode", "query")];
            return told.map(|(name, text)| (name, text.to_owned())).into();
        }
        vec![
            ("auth_method", "openid-connect".to_owned()),
            ("auth_type", "code".to_owned()),
            ("response_type", self.kind().to_string()),
            ("response_mode", self.mode().event_word().to_owned()),
            ("redirect_uri", self.redirect_uri.clone()),
        ]
    }

    /// The challenge that the code is bound to.
    pub fn challenge(&self) -> Option<Challenge> {
        self.challenge.map(|bound| Challenge(bound.0))
    }

    /// What the code carries to the token endpoint.
    pub fn code_notes(&self) -> Notes {
        let nonce = self.nonce.clone().map(|nonce| (notes::NONCE.to_owned(), nonce));
        let key = self.key.clone().map(|key| (notes::KEY.to_owned(), key));
        nonce.into_iter().chain([(notes::SCOPE.to_owned(), self.scope.clone())]).chain(key).collect()
    }

    fn mode(&self) -> ResponseMode {
        ResponseMode::ALL.get(usize::from(self.mode.0)).copied().unwrap_or_default()
    }

    /// What the client asked for.
    pub const fn kind(&self) -> ResponseType {
        let Wanted(bits) = self.wanted;
        ResponseType {
            code: bits & Wanted::CODE != 0,
            id_token: bits & Wanted::ID_TOKEN != 0,
            token: bits & Wanted::TOKEN != 0,
            none: bits == 0,
        }
    }

    /// The client's own reminder.
    pub fn state(&self) -> Option<&str> {
        self.state.as_deref()
    }

    /// What its ID token repeats.
    pub fn nonce(&self) -> Option<&str> {
        self.nonce.as_deref()
    }

    /// The answer for somebody who signed in.
    pub fn success(
        &self,
        browser: &Browser,
        request: &LoginRequest,
        finished: &Finished,
        granted: &Granted<'_>,
    ) -> Answer {
        let client = &browser.client.client;
        let issuer = browser.origin.issuer(&browser.realm.realm);
        let has_session_state =
            !client.is_attribute(client_attribute::EXCLUDE_SESSION_STATE_FROM_AUTH_RESPONSE);
        let action =
            request.action.as_deref().filter(|_| finished.action_status.is_some_and(|it| it != "error"));
        Answer::to(&issuer, &self.redirect_uri, self.mode())
            .with("state", self.state.as_deref())
            .with("session_state", has_session_state.then_some(&granted.session.sid))
            .with_issuer(&issuer, Some(client))
            .with("kc_action", action)
            .with("kc_action_status", finished.action_status)
            .with("code", self.kind().code.then_some(granted.secret))
    }

    /// The answer with an error.
    pub fn error(&self, browser: &Browser, code: ErrorCode) -> Answer {
        let issuer = browser.origin.issuer(&browser.realm.realm);
        let back =
            Back { redirect_uri: self.redirect_uri.clone(), mode: self.mode(), state: self.state.clone() };
        Answer::error(&issuer, Some(&browser.client.client), &back, code)
    }
}
