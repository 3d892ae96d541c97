//! Verifies every token that is presented to this server.
//!
//! The expected *kind* determines the key, algorithms, `typ` of header and claims, issuer and lifetime; none of these
//! is taken from the token, and there is no "any token" kind. Verified signatures are cached, except for refresh
//! tokens, by the token's SHA-256 and for the exact realm view whose keys verified them. Times are checked on every
//! use.

use std::{
    borrow::Cow,
    sync::{Arc, Weak},
};

use keyraft_cluster::session::{SessionKind, UserSession};
use keyraft_core::{
    RealmView,
    auth::{
        cut_off::keys::predates_key,
        migrated::{self, InternalToken, NamedSession},
    },
};
use keyraft_crypto::{digest, jose, keys::Algorithm};
use keyraft_model::{Client, ClientUuid, UnixMs, User};
use keyraft_realm::mappers::pairwise;
use keyraft_wire::oauth::scope;
use quick_cache::sync::Cache;
use serde_json::{Map, Value};

/// The kind of token that is expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// Bearer token at a resource of this server (RFC 6750).
    Access,
    /// A `DPoP`-bound access token (RFC 9449), valid only with a proof and never as a bearer token.
    BoundAccess,
    /// ID token.
    Id,
    /// An ID token as a hint, even if it has expired (OpenID Connect RP-Initiated Logout 1.0).
    IdHint,
    /// Refresh token, online or offline.
    Refresh,
    /// A refresh token that identifies a session to end, even if it has expired.
    RefreshHint,
    /// A permission ticket of UMA 2.0, which names requested permissions and grants none.
    PermissionTicket,
}

/// The `typ` claim of a permission ticket.
pub(crate) const PERMISSION_TICKET: &str = "Permission-Ticket";

impl TokenKind {
    /// The kind that a token claims to be. Only the inspector may ask: an endpoint knows the kind that it expects.
    pub(crate) fn named_by(token: &Token) -> Option<Self> {
        let typ = token.text("typ")?;
        [Self::Access, Self::BoundAccess, Self::Id, Self::Refresh]
            .into_iter()
            .find(|kind| kind.types().contains(&typ))
    }

    const fn header_types(self) -> &'static [&'static str] {
        match self {
            Self::Access | Self::BoundAccess => &["JWT", "at+jwt"],
            Self::Id | Self::IdHint | Self::Refresh | Self::RefreshHint | Self::PermissionTicket => &["JWT"],
        }
    }

    const fn types(self) -> &'static [&'static str] {
        match self {
            Self::Access => &["Bearer", "bearer"],
            Self::BoundAccess => &["DPoP"],
            Self::Id | Self::IdHint => &["ID"],
            Self::Refresh | Self::RefreshHint => &["Refresh", "Offline"],
            Self::PermissionTicket => &[PERMISSION_TICKET],
        }
    }

    const fn must_be_unexpired(self) -> bool {
        !matches!(self, Self::IdHint | Self::RefreshHint)
    }
}

/// The reason why a token is not of the expected kind.
#[derive(Debug, thiserror::Error)]
pub enum Invalid {
    /// The token is malformed or not signed by this realm.
    #[error("signature")]
    Signature(#[source] keyraft_crypto::Error),
    /// The token is signed by this realm but has another type.
    #[error("typ does not match the expected kind of token")]
    Type,
    /// The token has another issuer.
    #[error("issuer does not match")]
    Issuer,
    /// The token has expired or is not valid yet.
    #[error("not active")]
    NotActive,
}

/// A token whose signature and kind are verified.
#[derive(Clone, Debug)]
pub struct Token {
    /// Its claims.
    pub claims: Map<String, Value>,
    origin: Origin,
}

/// The server that issued a token, as far as it matters for reading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Keyraft,
    /// Keycloak, before the realm was migrated.
    Keycloak,
    /// A release of Keycloak whose refresh tokens had another form.
    OutdatedRefresh,
    /// Keycloak before 26.2, whose access tokens do not mark their kind of session in `jti`.
    UnmarkedAccess,
}

impl From<Map<String, Value>> for Token {
    fn from(claims: Map<String, Value>) -> Self {
        Self { claims, origin: Origin::Keyraft }
    }
}

/// A cache of verified signatures.
#[derive(Debug)]
pub struct Signatures(Cache<[u8; 32], (Weak<RealmView>, Arc<Token>)>);

/// The cache's capacity, so that a flood of tokens costs time but no memory.
const MAX_SIGNATURES: usize = 4096;

impl Default for Signatures {
    fn default() -> Self {
        Self(Cache::new(MAX_SIGNATURES))
    }
}

impl Signatures {
    /// Verifies a token as one of `kind`.
    ///
    /// # Errors
    ///
    /// See [`Invalid`].
    pub fn verify(
        &self,
        kind: TokenKind,
        realm: &Arc<RealmView>,
        issuer: &str,
        token: &str,
        now: UnixMs,
    ) -> Result<Arc<Token>, Invalid> {
        let token = self.signed(kind, realm, token)?;
        if token.text("iss") != Some(issuer) {
            return Err(Invalid::Issuer);
        }
        if kind.must_be_unexpired() && !token.is_active(now) {
            return Err(Invalid::NotActive);
        }
        Ok(token)
    }

    fn signed(&self, kind: TokenKind, realm: &Arc<RealmView>, token: &str) -> Result<Arc<Token>, Invalid> {
        // A refresh token or ticket is presented once. Caching it would cost as much as verifying it, and would
        // evict tokens that are reused.
        if matches!(kind, TokenKind::Refresh | TokenKind::RefreshHint | TokenKind::PermissionTicket) {
            return check(kind, realm, token).map(Arc::new);
        }
        // The key includes the kind, because a token that is valid as one kind need not be valid as another.
        let key = digest::sha256(&[&[kind as u8], token.as_bytes()].concat());
        if let Some((known, token)) = self.0.get(&key)
            && Weak::ptr_eq(&known, &Arc::downgrade(realm))
        {
            return Ok(token);
        }
        let token = Arc::new(check(kind, realm, token)?);
        self.0.insert(key, (Arc::downgrade(realm), Arc::clone(&token)));
        Ok(token)
    }
}

fn check(kind: TokenKind, realm: &RealmView, token: &str) -> Result<Token, Invalid> {
    let current = |verified| InternalToken { verified, is_outdated: false };
    let signed = match kind {
        TokenKind::Refresh | TokenKind::RefreshHint => migrated::verify_internal(realm, token),
        TokenKind::PermissionTicket => {
            jose::verify(realm.keys.verifying(Algorithm::HS512), &[Algorithm::HS512], token).map(current)
        }
        TokenKind::Access | TokenKind::BoundAccess | TokenKind::Id | TokenKind::IdHint => {
            jose::verify(realm.keys.all_verifying(), &Algorithm::ALL, token).map(current)
        }
    };
    let InternalToken { verified, is_outdated } = signed.map_err(Invalid::Signature)?;
    let mut token = Token::from(verified.claims);
    let is_unmarked = || {
        matches!(kind, TokenKind::Access | TokenKind::BoundAccess)
            && token.text("jti").is_some_and(|jti| !jti.contains(':'))
    };
    token.origin = if is_outdated {
        // Only its migrated session vouches for an outdated token.
        token.text("sid").map(|_| Origin::OutdatedRefresh).ok_or(Invalid::Type)?
    } else if realm.is_migrated() && is_unmarked() {
        Origin::UnmarkedAccess
    } else if migrated::is_from_keycloak(realm, token.issued()) {
        Origin::Keycloak
    } else {
        Origin::Keyraft
    };
    let is_header = verified.header.typ().is_some_and(|typ| kind.header_types().contains(&typ));
    let is_claim = token.text("typ").is_some_and(|typ| kind.types().contains(&typ));
    // Prevents widening the audience: Keycloak restricts what the refresh token of a credential wallet yields.
    let is_restricted =
        kind == TokenKind::Refresh && token.text("prov").is_some_and(|provider| provider != "default");
    if !(is_header && is_claim) || is_restricted {
        return Err(Invalid::Type);
    }
    // Prevents the revival of a token that the key's previous server revoked. Its sessions do not exist here.
    let is_foreign = matches!(kind, TokenKind::Access | TokenKind::BoundAccess)
        && token.text("sid").is_none()
        && predates_key(realm, verified.header.kid(), token.issued());
    if is_foreign { Err(Invalid::NotActive) } else { Ok(token) }
}

impl Token {
    /// Returns a string claim.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.claims.get(name)?.as_str()
    }

    /// Returns an integer claim.
    pub fn number(&self, name: &str) -> Option<i64> {
        jose::numeric_date(self.claims.get(name)?)
    }

    /// Returns a claim that is a string or a list of strings.
    pub fn texts(&self, name: &str) -> Vec<&str> {
        match self.claims.get(name) {
            Some(Value::String(one)) => vec![one],
            Some(Value::Array(list)) => list.iter().filter_map(Value::as_str).collect(),
            _ => Vec::new(),
        }
    }

    /// The thumbprint of the key that it is bound to.
    pub fn key(&self) -> Option<&str> {
        self.claims.get("cnf")?.get("jkt")?.as_str()
    }

    /// Returns `iat`. A token without one counts as older than everything.
    pub fn issued(&self) -> i64 {
        self.number("iat").unwrap_or(i64::MIN)
    }

    /// Returns the session that it names.
    pub(crate) fn session(&self) -> Option<NamedSession<'_>> {
        Some(NamedSession {
            sid: self.text("sid")?,
            user: self.text("sub").filter(|sub| !pairwise::is_subject(sub)),
            must_be_migrated: matches!(self.origin, Origin::OutdatedRefresh | Origin::UnmarkedAccess),
        })
    }

    /// Whether it is a refresh token, of an online or an offline session.
    pub(crate) fn is_refresh(&self) -> bool {
        matches!(self.text("typ"), Some("Refresh" | "Offline"))
    }

    /// Returns the kinds of session that it can have come with, the likelier one first.
    pub(crate) fn session_kinds(&self) -> &'static [SessionKind] {
        // These do not say which of the two sessions of their `sid` they came with.
        let is_open = self.origin == Origin::UnmarkedAccess || self.text("typ") == Some("ID");
        match (self.is_offline(), is_open) {
            (false, false) => &[SessionKind::Online],
            (false, true) => &[SessionKind::Online, SessionKind::Offline],
            (true, false) => &[SessionKind::Offline],
            (true, true) => &[SessionKind::Offline, SessionKind::Online],
        }
    }

    /// Whether the search through [`Self::session_kinds`] ends at this session.
    pub(crate) fn may_belong_to(&self, session: &UserSession, client: &ClientUuid) -> bool {
        self.origin != Origin::UnmarkedAccess || session.clients.contains_key(client)
    }

    /// Whether it was issued in a session that started then. Keycloak may record the start a second after `iat`.
    pub(crate) fn is_issued_since(&self, started: UnixMs) -> bool {
        self.issued() >= started.secs() - i64::from(self.is_from_keycloak())
    }

    /// Returns the scope from which claims are computed again for its client in this session.
    pub(crate) fn scope_in(
        &self,
        realm: &RealmView,
        session: Option<&UserSession>,
        client: &ClientUuid,
    ) -> Cow<'_, str> {
        let scope = self.text("scope").unwrap_or_default();
        let held =
            session.filter(|_| self.is_from_keycloak()).and_then(|session| session.clients.get(client));
        held.map_or(scope.into(), |held| migrated::scope_with_organization(realm, scope, held).into())
    }

    /// Whether Keycloak issued it for an organization that the migration could not read.
    pub(crate) fn has_lost_organization(
        &self,
        realm: &RealmView,
        session: &UserSession,
        client: &Client,
        user: &User,
    ) -> bool {
        if !self.is_from_keycloak() {
            return false;
        }
        let Some(held) = session.clients.get(&client.id) else { return false };
        migrated::has_lost_organization(realm, client, user, self.text("scope").unwrap_or_default(), held)
    }

    /// Whether Keycloak issued it before the realm was migrated.
    pub(crate) fn is_from_keycloak(&self) -> bool {
        self.origin != Origin::Keyraft
    }

    /// Whether it is an offline token.
    pub fn is_offline(&self) -> bool {
        self.text("typ") == Some("Offline")
            || self.text("jti").is_some_and(|jti| jti.starts_with("of") || jti.starts_with("ft"))
            || (self.origin == Origin::UnmarkedAccess
                && scope::contains(self.text("scope").unwrap_or_default(), "offline_access"))
    }

    /// Whether it came from an exchange, and its client has no client session.
    pub fn is_guest(&self) -> bool {
        self.text("jti").is_some_and(|jti| jti.starts_with("nt") || jti.starts_with("ft"))
    }

    /// Whether it leaves most of its claims to introspection.
    pub fn is_lightweight(&self) -> bool {
        self.text("jti").and_then(|jti| jti.get(2..4)) == Some("lt")
    }

    /// Whether it was issued in exchange for another token: by a token exchange or a JWT authorization grant.
    pub fn is_exchanged(&self) -> bool {
        self.text("jti")
            .and_then(|jti| jti.get(4..7)?.strip_suffix(':'))
            .is_some_and(crate::grants::is_exchange)
    }

    /// Whether a token exchange issued it, or the token that it is an RPT of.
    pub fn is_from_token_exchange(&self) -> bool {
        self.text("jti").and_then(|jti| jti.get(4..7)) == Some("te:")
    }

    /// Whether it stands for a personal API key, or was issued in exchange for one.
    pub fn is_from_api_key(&self) -> bool {
        self.text("jti").and_then(|jti| jti.get(4..7)?.strip_suffix(':'))
            == Some(crate::agents::api_keys::SHORT_CODE)
    }

    /// Whether it has only the scopes that it names, and none of its client's other default scopes.
    pub fn has_fixed_scope(&self) -> bool {
        self.claims.contains_key(super::restrictions::FIXED_SCOPE)
    }

    /// Whether it is an RPT.
    pub fn is_rpt(&self) -> bool {
        self.claims.contains_key("authorization")
    }

    /// Whether the token is valid at this time. Only offline refresh tokens may lack `exp`.
    fn is_active(&self, now: UnixMs) -> bool {
        let has_begun = self.number("nbf").is_none_or(|nbf| nbf <= now.secs());
        let lives = match self.claims.get("exp") {
            None => self.text("typ") == Some("Offline"),
            Some(exp) => jose::numeric_date(exp).is_some_and(|exp| now.secs() < exp),
        };
        has_begun && lives
    }
}
