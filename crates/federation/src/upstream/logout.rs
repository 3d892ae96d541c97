//! Builds logout requests to a provider (OpenID Connect RP-Initiated Logout 1.0).

use keyraft_model::IdentityProvider;
use url::Url;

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
    let mut url = Url::parse(provider.config("logoutUrl")?.trim()).ok()?;
    if !matches!(url.scheme(), "http" | "https") {
        return None;
    }
    let is_on = |key, default| provider.config(key).map_or(default, |text| text.eq_ignore_ascii_case("true"));
    let parameters = [
        ("state", Some(request.state)),
        ("id_token_hint", request.id_token.filter(|_| is_on("sendIdTokenOnLogout", true))),
        ("client_id", provider.config("clientId").filter(|_| is_on("sendClientIdOnLogout", false))),
        ("post_logout_redirect_uri", request.redirect_uri),
    ];
    url.query_pairs_mut()
        .extend_pairs(parameters.into_iter().filter_map(|(name, value)| Some((name, value?))));
    Some(url.into())
}
