//! Verifies every token that is presented to this server.
//!
//! The expected *kind* determines the key, algorithms, `typ` of header and claims, issuer and lifetime; none of these
//! is taken from the token, and there is no "any token" kind. Verified signatures are cached, except for refresh
//! tokens, by the token's SHA-256 and for the exact realm view whose keys verified them. Times are checked on every
//! use.

use std::sync::{Arc, Weak};

use keyraft_core::RealmView;
use keyraft_crypto::keys::{Algorithm, VerifyingKey};
use keyraft_crypto::{digest, jose};
use keyraft_model::UnixMs;
use quick_cache::sync::Cache;
use serde_json::{Map, Value};

/// The kind of token that is expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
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

const REALM_KEYS: [Algorithm; 13] = Algorithm::ALL;
const HMAC: [Algorithm; 1] = [Algorithm::HS512];

impl Kind {
    /// The kind that a token claims to be. Only the inspector may ask: an endpoint knows the kind that it expects.
    pub(crate) fn named_by(token: &Token) -> Option<Self> {
        let typ = token.text("typ")?;
        [Self::Access, Self::BoundAccess, Self::Id, Self::Refresh]
            .into_iter()
            .find(|kind| kind.types().contains(&typ))
    }

    const fn algorithms(self) -> &'static [Algorithm] {
        match self {
            Self::Access | Self::BoundAccess | Self::Id | Self::IdHint => &REALM_KEYS,
            Self::Refresh | Self::RefreshHint | Self::PermissionTicket => &HMAC,
        }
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
#[derive(Debug)]
pub struct Token {
    /// Its claims.
    pub claims: Map<String, Value>,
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
        kind: Kind,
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

    fn signed(&self, kind: Kind, realm: &Arc<RealmView>, token: &str) -> Result<Arc<Token>, Invalid> {
        // A refresh token or ticket is presented once. Caching it would cost as much as verifying it, and would
        // evict tokens that are reused.
        if matches!(kind, Kind::Refresh | Kind::RefreshHint | Kind::PermissionTicket) {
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

fn check(kind: Kind, realm: &RealmView, token: &str) -> Result<Token, Invalid> {
    let keys: Vec<&VerifyingKey> = match kind {
        Kind::Refresh | Kind::RefreshHint | Kind::PermissionTicket => {
            realm.keys.verifying(Algorithm::HS512).collect()
        }
        Kind::Access | Kind::BoundAccess | Kind::Id | Kind::IdHint => realm.keys.all_verifying().collect(),
    };
    let verified = jose::verify(keys, kind.algorithms(), token).map_err(Invalid::Signature)?;
    let token = Token { claims: verified.claims };
    let is_header = verified.header.typ().is_some_and(|typ| kind.header_types().contains(&typ));
    let is_claim = token.text("typ").is_some_and(|typ| kind.types().contains(&typ));
    if is_header && is_claim { Ok(token) } else { Err(Invalid::Type) }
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

    /// Whether it is an offline token.
    pub fn is_offline(&self) -> bool {
        self.text("typ") == Some("Offline")
            || self.text("jti").is_some_and(|jti| jti.starts_with("of") || jti.starts_with("ft"))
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
