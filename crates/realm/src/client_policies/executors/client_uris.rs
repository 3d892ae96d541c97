//! `secure-client-uris`: a client's URIs use https and have no wildcard.

use keyraft_model::{EventError, Setting, client_attribute, settings};
use url::Url;

use super::{Executor, Row};
use crate::client_policies::{
    PolicyContext, PolicyEffects, PolicyEvent, PolicyViolation,
    proposal::Proposal,
    violation::{Verdict, require},
};

const ALLOW_HTTP_ON_LOCALHOST: Setting<bool> = Setting::flag("allow-http-on-localhost", "").trimmed();

pub(super) const PROVIDER: Row = Row::with("secure-client-uris", |config| {
    Ok(Box::new(ClientUris { allows_localhost: config.flag(ALLOW_HTTP_ON_LOCALHOST)? }))
})
.help("Requires HTTPS in the URIs of a client.")
.settings(settings![ALLOW_HTTP_ON_LOCALHOST]);

#[derive(Debug)]
struct ClientUris {
    allows_localhost: bool,
}

impl Executor for ClientUris {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        let redirect_uris = proposal.values("redirectUris");
        let is_web = |uri: &String| uri.starts_with("http://") || uri.starts_with("https://");
        // `+` stands for the redirect URIs.
        let expanded = |mut uris: Vec<String>| {
            if uris.iter().any(|uri| uri == "+") {
                uris.retain(|uri| uri != "+");
                uris.extend(proposal.redirect_uris().into_iter().filter(is_web));
            }
            uris
        };
        let attribute = |name| proposal.attribute_values(name);
        let lacks_redirect_uris = redirect_uris.is_empty();
        let fields = [
            ("rootUrl", proposal.values("rootUrl")),
            ("adminUrl", proposal.values("adminUrl")),
            ("baseUrl", proposal.values("baseUrl")),
            ("logoutUrl", attribute(client_attribute::BACKCHANNEL_LOGOUT_URL.key)),
            ("redirectUris", redirect_uris),
            ("webOrigins", expanded(proposal.values("webOrigins"))),
            ("jwksUri", attribute(client_attribute::JWKS_URL.key)),
            ("requestUris", attribute(client_attribute::REQUEST_URIS.key)),
            (
                "cibaClientNotificationEndpoint",
                attribute(client_attribute::CIBA_BACKCHANNEL_CLIENT_NOTIFICATION_ENDPOINT.key),
            ),
            ("postLogoutUris", expanded(attribute(client_attribute::POST_LOGOUT_REDIRECT_URIS.key))),
            ("logoUri", attribute(client_attribute::LOGO_URI)),
            ("tosUri", attribute(client_attribute::TOS_URI.key)),
            ("policyUri", attribute(client_attribute::POLICY_URI.key)),
        ];
        for (name, uris) in fields {
            if !uris.iter().all(|uri| uri.is_empty() || is_secure(uri)) {
                return Err(PolicyViolation::metadata(format!("Invalid {name}")));
            }
        }
        let root = proposal.values("rootUrl");
        if proposal.stored.is_none() && lacks_redirect_uris && !root.is_empty() {
            proposal.set("redirectUris", root);
        }
        Ok(())
    }

    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        let PolicyEvent::Authorization(request) = cx.event else { return Ok(()) };
        let uri = request.redirect_uri;
        let is_allowed = is_secure(uri) || (self.allows_localhost && is_localhost(uri));
        require(is_allowed, EventError::InvalidRequest, "Invalid redirect_uri")
    }
}

fn is_secure(uri: &str) -> bool {
    uri.starts_with("https://") && !uri.contains('*')
}

/// Compares the whole host, so that `http://localhost.example.com` does not pass.
fn is_localhost(uri: &str) -> bool {
    let is_local =
        |url: Url| url.scheme() == "http" && matches!(url.host_str(), Some("localhost" | "127.0.0.1"));
    !uri.contains('*') && Url::parse(uri).is_ok_and(is_local)
}
