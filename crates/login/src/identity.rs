//! The identity cookie, which identifies the browser's single sign-on session.
//!
//! The cookie is a token of its own type, signed with the realm's HMAC key; the session that it names is authoritative.
//! `KEYCLOAK_SESSION` is a script-readable digest of the session id, which the session iframe compares (OpenID Connect
//! Session Management 1.0).

use std::sync::Arc;

use keyraft_cluster::session::{Kind, UserSession};
use keyraft_core::{Core, Error, RealmView};
use keyraft_crypto::{digest, encoding, jose, keys::Algorithm, random};
use keyraft_model::{DurationMs, UnixMs};
use keyraft_web::{
    CookieJar,
    cookies::{Cookie, Lifetime, SameSite},
};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};

/// The identity cookie.
pub const IDENTITY: Cookie =
    Cookie { name: "keyraft-identity", scripts: false, same_site: SameSite::None, keycloak: false };

/// The script-readable session digest. It has Keycloak's name, because Keycloak's scripts look for it.
pub const SESSION: Cookie =
    Cookie { name: "KEYCLOAK_SESSION", scripts: true, same_site: SameSite::None, keycloak: true };

/// The username to prefill for users who checked "remember me". It has Keycloak's name and outlives sessions.
pub const REMEMBER_ME: Cookie =
    Cookie { name: "KEYCLOAK_REMEMBER_ME", scripts: false, same_site: SameSite::None, keycloak: true };

/// The lifetime of `KEYCLOAK_REMEMBER_ME`: a year, as in Keycloak.
const REMEMBER_NAME: DurationMs = DurationMs::from_secs(31_536_000);

/// The characters to escape in a cookie value (RFC 6265 section 4.1.1), and `%` itself.
const COOKIE_UNSAFE: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b',').add(b';').add(b'\\').add(b'%');

/// The `typ` of the identity token. No other endpoint accepts it, and no other `typ` is accepted here.
const TYP: &str = "Serialized-ID";

#[derive(Serialize, Deserialize)]
struct Claims {
    exp: i64,
    iat: i64,
    jti: String,
    iss: String,
    sub: String,
    typ: String,
    sid: String,
    state_checker: String,
}
keyraft_model::redacted_debug!(Claims);

/// The live session that the identity cookie names, and the cookie's CSRF secret.
#[derive(Clone)]
pub struct Identity {
    /// The session.
    pub session: Arc<UserSession>,
    /// Keycloak's `state_checker`, which protects the forms of a signed-in user.
    pub state_checker: String,
}
keyraft_model::redacted_debug!(Identity);

/// Returns the browser's session, if it is still active.
///
/// # Errors
/// [`Error::Unavailable`] if the session cannot be looked up.
pub async fn find(
    core: &Core,
    realm: &RealmView,
    issuer: &str,
    cookies: &CookieJar,
) -> Result<Option<Identity>, Error> {
    let Some(claims) = cookies.get(IDENTITY).and_then(|token| verify(realm, issuer, token)) else {
        return Ok(None);
    };
    let view = core.sessions.view_of(&claims.sid, Kind::Online).await?;
    if view.now().secs() >= claims.exp || claims.iat < realm.not_before {
        return Ok(None);
    }
    let session = keyraft_core::auth::sessions::find_in(&view, realm, &claims.sid, Kind::Online)
        .filter(|session| session.user.as_str() == claims.sub);
    Ok(session.map(|session| Identity { session, state_checker: claims.state_checker }))
}

fn verify(realm: &RealmView, issuer: &str, token: &str) -> Option<Claims> {
    let verified = jose::verify(realm.keys.verifying(Algorithm::HS512), &[Algorithm::HS512], token).ok()?;
    let claims: Claims = verified.into_claims().ok()?;
    (claims.typ == TYP && claims.iss == issuer).then_some(claims)
}

/// The signed value of an identity cookie.
pub struct Signed(String);
keyraft_model::redacted_debug!(Signed);

/// Signs the identity cookie for a session.
///
/// # Errors
/// As [`Core::sign_internal_token`].
pub async fn sign(
    core: &Core,
    realm: &RealmView,
    issuer: &str,
    session: &UserSession,
    now: UnixMs,
) -> Result<Signed, Error> {
    let max = realm.session_max(session.remember_me);
    let claims = Claims {
        exp: session.started.plus(max).secs(),
        iat: now.secs(),
        jti: random::uuid(),
        iss: issuer.to_owned(),
        sub: session.user.to_string(),
        typ: TYP.to_owned(),
        sid: session.sid.clone(),
        state_checker: random::base64url(32),
    };
    core.sign_internal_token(realm, &claims).await.map(Signed)
}

/// Signs the browser in by setting the identity and `KEYCLOAK_SESSION` cookies.
pub fn set(realm: &RealmView, session: &UserSession, signed: &Signed, now: UnixMs, cookies: &mut CookieJar) {
    let max = realm.session_max(session.remember_me);
    let left = session.started.plus(max).since(now);
    let lifetime = if session.remember_me { Lifetime::For(left) } else { Lifetime::Browser };
    cookies.set(IDENTITY, &signed.0, lifetime);
    // As in Keycloak, this cookie lasts the realm's full maximum from now; the session itself is authoritative.
    cookies.set(SESSION, &session_digest(&session.sid), Lifetime::For(max.max(DurationMs::from_secs(1))));
}

/// Clears the identity and `KEYCLOAK_SESSION` cookies.
pub fn clear(cookies: &mut CookieJar) {
    cookies.clear(IDENTITY);
    cookies.clear(SESSION);
}

/// Clears the session cookies and the remembered username on logout.
pub fn sign_out(cookies: &mut CookieJar) {
    clear(cookies);
    if cookies.get(REMEMBER_ME).is_some() {
        cookies.clear(REMEMBER_ME);
    }
}

/// Remembers a username for the next login, as Keycloak does for "remember me".
pub(crate) fn remember_name(name: &str, cookies: &mut CookieJar) {
    let name = utf8_percent_encode(name, COOKIE_UNSAFE);
    cookies.set(REMEMBER_ME, &format!("\"username:{name}\""), Lifetime::For(REMEMBER_NAME));
}

/// Returns the remembered username.
pub(crate) fn remembered_name(cookies: &CookieJar) -> Option<String> {
    let name = cookies.get(REMEMBER_ME)?.strip_prefix("username:")?;
    percent_decode_str(name).decode_utf8().ok().map(std::borrow::Cow::into_owned)
}

/// Returns the value of `KEYCLOAK_SESSION` for a session: the base64url-encoded SHA-384 of its `sid`.
pub fn session_digest(sid: &str) -> String {
    encoding::base64url(&digest::sha384(sid.as_bytes()))
}
