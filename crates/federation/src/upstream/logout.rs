//! Builds logout requests to a provider (RP-Initiated Logout 1.0) and verifies its own (Back-Channel Logout 1.0).

use keyraft_crypto::jose::numeric_date;
use keyraft_model::{HasSettings as _, IdentityProvider, setting::broker_config};
use url::Url;

use super::{LogoutToken, Upstream, UpstreamError, invalid, keys::decode, misconfigured};

const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// The seconds after `iat` for which a logout token is accepted, which bounds the time that its `jti` is remembered.
const MAX_AGE: i64 = 10 * 60;
/// The seconds by which `iat` may lie in the future, in addition to `allowedClockSkew`.
const MAX_AHEAD: i64 = 60;
/// The maximum length of `jti`, `sub` and `sid`, in bytes.
pub(super) const MAX_ID: usize = 1024;

/// A request to end the user's session at the provider.
#[derive(Clone, Copy)]
pub struct LogoutRequest<'a> {
    /// The `state`.
    pub state: &'a str,
    /// The provider's ID token of the session.
    pub id_token: Option<&'a str>,
    /// The URL to which the browser returns; `None` if the server makes the request (`backchannelSupported`).
    pub redirect_uri: Option<&'a str>,
}

/// Returns the URL that ends the user's session at the provider, or `None` if it has no valid `logoutUrl`.
pub fn logout_url(provider: &IdentityProvider, request: LogoutRequest<'_>) -> Option<String> {
    let mut url = Url::parse(provider.config(broker_config::LOGOUT_URL.key)?.trim()).ok()?;
    if !matches!(url.scheme(), "http" | "https") {
        return None;
    }

    let sends_hint = provider.setting(broker_config::SEND_ID_TOKEN_ON_LOGOUT);
    // A provider needs the hint or the client's id to validate the redirect URI.
    let sends_client = provider.setting(broker_config::SEND_CLIENT_ID_ON_LOGOUT)
        || (sends_hint && request.id_token.is_none());
    let parameters = [
        ("state", Some(request.state)),
        ("id_token_hint", request.id_token.filter(|_| sends_hint)),
        ("client_id", provider.config(broker_config::CLIENT_ID.key).filter(|_| sends_client)),
        ("post_logout_redirect_uri", request.redirect_uri),
    ];
    url.query_pairs_mut()
        .extend_pairs(parameters.into_iter().filter_map(|(name, value)| Some((name, value?))));
    Some(url.into())
}

impl Upstream<'_> {
    /// Validates a logout token (Back-Channel Logout 1.0 section 2.6).
    ///
    /// Anyone can post one, so its signature is checked even if `validateSignature` is off.
    pub async fn verify_logout_token(&self, token: &str) -> Result<LogoutToken, UpstreamError> {
        const WHAT: &str = "the logout token";
        if !self.kind.is_openid {
            return Err(misconfigured("only OpenID providers send logout tokens"));
        }
        let endpoints = self.endpoints().await?;
        if endpoints.issuers.is_empty() {
            return Err(misconfigured("issuer is not set"));
        }
        let claims = decode(token, WHAT)?.claims;
        endpoints.check_issuer(&claims, WHAT)?;
        self.check_audience(&claims, WHAT)?;
        self.check_times(&claims, WHAT)?;
        let refusal = |reason: &str| invalid(format!("{WHAT} {reason}"));
        // These two checks keep an ID token from serving as a logout token.
        let events = claims.get("events").filter(|events| events[EVENT].is_object());
        let events = events.ok_or_else(|| refusal("has no logout event"))?;
        if claims.contains_key("nonce") {
            return Err(refusal("has a nonce"));
        }
        // A `sid` that is ignored would end all sessions of the subject.
        let id = |name: &str| match claims.get(name).filter(|id| !id.is_null()).map(|id| id.as_str()) {
            None => Ok(None),
            Some(Some(id)) if (1..=MAX_ID).contains(&id.len()) && !id.contains('\0') => {
                Ok(Some(id.to_owned()))
            }
            Some(_) => Err(refusal(&format!("has an invalid {name}"))),
        };
        let subject = id("sub")?;
        let session_id = id("sid")?;
        if subject.is_none() && session_id.is_none() {
            return Err(refusal("has neither sub nor sid"));
        }
        let id = id("jti")?.ok_or_else(|| refusal("has no jti"))?;
        let now = self.host.now();
        let skew = self.settings.skew();
        let issued = claims.get("iat").and_then(numeric_date).ok_or_else(|| refusal("has no iat"))?;
        if issued <= now - skew - MAX_AGE || issued > now + skew + MAX_AHEAD {
            return Err(refusal("was not issued recently"));
        }
        self.check_signature(&endpoints, token, WHAT).await?;
        let expires =
            claims.get("exp").and_then(numeric_date).unwrap_or(i64::MAX).min(issued + MAX_AGE) + skew;
        let revokes_offline = events["revoke_offline_access"] == true;
        Ok(LogoutToken { subject, session_id, id, expires, revokes_offline })
    }
}
