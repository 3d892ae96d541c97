//! The cookies on an application's host, and the `state` and `nonce` of a sign-in.
//!
//! Each is sealed for one realm, client and origin, and holds no token.

use keyraft_cluster::session::InternalSid;
use keyraft_core::Core;
use keyraft_crypto::{
    digest, encoding, random,
    seal::{KeyPurpose, PurposeKeys},
};
use keyraft_model::{Client, DurationMs, UnixMs};
use keyraft_web::{
    CookieJar,
    cookies::{Cookie, CookieLifetime, SameSite},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::realm_request::RealmRequest;

/// The cookies that hold a [`Ticket`], one for each client and port of a host.
const SESSION: Cookie = cookie("keyraft-forward");

/// The cookies that hold a [`Pending`] sign-in, one for each `state`.
const PENDING: Cookie = cookie("keyraft-forward-login");

/// The lifetime of such a cookie.
const PENDING_FOR: DurationMs = DurationMs::from_secs(60 * 60);

/// The maximum number of sign-ins in progress on one host. Any site can start them, and proxies limit `Cookie`.
const MAX_PENDING: usize = 4;

/// The maximum length of a target in `state`, which is part of a cookie's name.
const MAX_TARGET_IN_STATE: usize = 198;

const fn cookie(name: &'static str) -> Cookie {
    Cookie { name, scripts: false, same_site: SameSite::Lax, keycloak: false }
}

/// The reference to a client session.
#[derive(Serialize, Deserialize)]
pub(super) struct Ticket {
    #[serde(serialize_with = "InternalSid::write")]
    pub(super) sid: InternalSid,
    /// The time at which the authorization code was redeemed.
    pub(super) issued: UnixMs,
}

/// A sign-in in progress.
#[derive(Serialize, Deserialize)]
pub(super) struct Pending {
    /// The PKCE verifier.
    pub(super) verifier: String,
    /// The URL to return to if no [`Destination`] names one. The previous release reads only this.
    pub(super) next: String,
}

/// The content of a `state`, or of a `nonce` if it is long. It travels with its tab, so it outlasts the cookie.
#[derive(Default)]
pub(super) struct Destination {
    /// The path and query to return to; empty for the application's first page.
    pub(super) target: String,
    /// Whether an earlier sign-in of this tab came back without its cookie.
    pub(super) is_restart: bool,
}

/// The cookies of one request.
pub(super) struct Cookies {
    jar: CookieJar,
    keys: PurposeKeys,
    /// The client's id and the application's origin.
    binding: String,
    /// The end of the session cookie's name.
    part: String,
}

impl Cookies {
    pub(super) fn read(core: &Core, req: &RealmRequest, client: &Client, origin: &str) -> Self {
        let binding = format!("{} {origin}", client.id);
        Self {
            jar: CookieJar::for_application(&req.headers, origin.starts_with("https:"), &req.realm.settings),
            keys: core.keys.derive(KeyPurpose::ForwardAuth, req.realm.id.as_str()),
            part: digest::sha256_base64url(binding.as_bytes()).chars().take(8).collect(),
            binding,
        }
    }

    pub(super) fn ticket(&self) -> Option<Ticket> {
        self.open(SESSION, &self.part)
    }

    /// Sets the session cookie, and drops sign-ins beyond the limit, which tabs that opened at once have left.
    pub(super) fn set_ticket(&mut self, ticket: &Ticket) {
        for oldest in self.jar.parts(PENDING).iter().rev().skip(MAX_PENDING) {
            self.jar.clear_part(PENDING, oldest);
        }
        let sealed = self.seal(SESSION, &self.part, ticket);
        self.jar.set_part(SESSION, &self.part, &sealed, CookieLifetime::Browser);
    }

    pub(super) fn clear_ticket(&mut self) {
        self.jar.clear_part(SESSION, &self.part);
    }

    /// Adds a sign-in, drops others beyond the limit, and returns its `state` and `nonce`.
    pub(super) fn add_pending(&mut self, destination: &Destination, pending: &Pending) -> (String, String) {
        let mut others = self.jar.parts(PENDING);
        // A restart keeps the oldest, whose callbacks are due. Otherwise tabs could displace each other until all fail.
        if !destination.is_restart {
            others.reverse();
        }
        for other in others.iter().skip(MAX_PENDING - 1) {
            self.jar.clear_part(PENDING, other);
        }
        let seal = |target: &str| {
            let mut content = vec![u8::from(destination.is_restart)];
            content.extend(target.bytes());
            encoding::base64url(&self.keys.seal_raw_binary(self.binding.as_bytes(), &content))
        };
        let (state, nonce) = if destination.target.len() <= MAX_TARGET_IN_STATE {
            (seal(&destination.target), random::alphanumeric(22))
        } else {
            (seal(""), seal(&destination.target))
        };
        let sealed = self.seal(PENDING, &state, pending);
        self.jar.set_part(PENDING, &state, &sealed, CookieLifetime::For(PENDING_FOR));
        (state, nonce)
    }

    /// Opens a `state` or `nonce`. It may come from any browser.
    pub(super) fn destination(&self, sealed: &str) -> Option<Destination> {
        let content =
            self.keys.open_raw_binary(self.binding.as_bytes(), &encoding::from_base64url(sealed)?).ok()?;
        let (restart, target) = content.split_first()?;
        Some(Destination { target: str::from_utf8(target).ok()?.to_owned(), is_restart: *restart != 0 })
    }

    /// Removes and returns the sign-in that this browser started with that `state`.
    pub(super) fn take_pending(&mut self, state: &str) -> Option<Pending> {
        let pending = self.open(PENDING, state)?;
        self.jar.clear_part(PENDING, state);
        Some(pending)
    }

    /// Returns the changes for the response.
    pub(super) fn into_jar(self) -> CookieJar {
        self.jar
    }

    fn open<T: DeserializeOwned>(&self, cookie: Cookie, part: &str) -> Option<T> {
        let sealed = self.jar.get_part(cookie, part)?;
        self.keys.open(self.label(cookie, part).as_bytes(), sealed).ok()
    }

    fn seal(&self, cookie: Cookie, part: &str, value: &impl Serialize) -> String {
        self.keys.seal(self.label(cookie, part).as_bytes(), value)
    }

    fn label(&self, cookie: Cookie, part: &str) -> String {
        [cookie.name, part, self.binding.as_str()].join(" ")
    }
}
