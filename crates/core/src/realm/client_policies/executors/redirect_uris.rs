//! `secure-redirect-uris-enforcer`: restricts the redirect URIs that a client registers and requests.

use std::net::IpAddr;

use keyraft_model::client_attribute;
use url::Url;

use super::{Executor, Row};
use crate::realm::{
    client_policies::{
        Context, Effects, Event, Violation,
        proposal::Proposal,
        violation::{Verdict, require},
    },
    pattern::Pattern,
    support::Support,
};

const INVALID: &str = "Invalid Redirect Uri: invalid uri";
const INVALID_LOOPBACK: &str = "Invalid Redirect Uri: invalid loopback address";
const INVALID_SCHEME: &str = "Invalid Redirect Uri: invalid private use scheme";

pub(super) const PROVIDER: Row = Row {
    id: "secure-redirect-uris-enforcer",
    support: Support::Run,
    keys: &[
        ("allow-ipv4-loopback-address", Support::Run),
        ("allow-ipv6-loopback-address", Support::Run),
        ("allow-private-use-uri-scheme", Support::Run),
        ("allow-http-scheme", Support::Run),
        ("allow-wildcard-context-path", Support::Run),
        ("allow-permitted-domains", Support::Run),
        ("oauth-2-0-compliant", Support::Run),
        ("oauth-2-1-compliant", Support::Run),
        ("allow-open-redirect", Support::Run),
    ],
    build: |config| {
        Ok(Box::new(RedirectUris {
            ipv4_loopback: config.flag("allow-ipv4-loopback-address")?,
            ipv6_loopback: config.flag("allow-ipv6-loopback-address")?,
            private_use_scheme: config.flag("allow-private-use-uri-scheme")?,
            http: config.flag("allow-http-scheme")?,
            wildcard: config.flag("allow-wildcard-context-path")?,
            domains: config.patterns("allow-permitted-domains")?,
            oauth_2_0: config.flag("oauth-2-0-compliant")?,
            oauth_2_1: config.flag("oauth-2-1-compliant")?,
            open_redirect: config.flag("allow-open-redirect")?,
        }))
    },
};

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "one for each configuration key")]
struct RedirectUris {
    ipv4_loopback: bool,
    ipv6_loopback: bool,
    private_use_scheme: bool,
    http: bool,
    wildcard: bool,
    /// Any domain is permitted if this is empty. A pattern that does not compile permits none.
    domains: Vec<Option<Pattern>>,
    oauth_2_0: bool,
    oauth_2_1: bool,
    open_redirect: bool,
}

/// Whether a URI is being registered or requested.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Registered,
    Requested,
}

impl Executor for RedirectUris {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        let is_implicit =
            proposal.effective_flag("implicitFlowEnabled", |client| client.implicit_flow_enabled);
        if proposal.flag("standardFlowEnabled") == Some(false) && is_implicit != Some(true) {
            return Ok(());
        }
        let mut uris = proposal.redirect_uris();
        require(!uris.is_empty(), "invalid_request", INVALID)?;
        if self.open_redirect {
            return Ok(());
        }
        let after_logout = proposal.attribute_values(client_attribute::POST_LOGOUT_REDIRECT_URIS);
        let after_logout = after_logout.iter().filter(|uri| !matches!(uri.as_str(), "+" | "-"));
        uris.extend(after_logout.map(|uri| proposal.absolute(uri)));
        uris.iter().try_for_each(|uri| self.check(uri, Use::Registered))
    }

    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        let uri = match cx.event {
            Event::PreAuthorization(_) => cx.parameters.get("redirect_uri"),
            Event::Authorization(request) => Some(request.redirect_uri),
            _ => None,
        };
        let redirects =
            cx.client.is_some_and(|client| client.standard_flow_enabled || client.implicit_flow_enabled);
        uri.filter(|_| redirects).map_or(Ok(()), |uri| self.check(uri, Use::Requested))
    }
}

impl RedirectUris {
    fn check(&self, uri: &str, usage: Use) -> Verdict {
        // The URL parser would repair these characters, and so check another URI than the one that is used.
        let is_illegal = |c: char| c.is_whitespace() || c.is_control() || "\"<>\\^`{|}".contains(c);
        let url = Url::parse(uri).ok().filter(|_| !uri.contains(is_illegal));
        let url = url.ok_or_else(|| Violation::request(INVALID))?;
        let host = url.host_str().unwrap_or_default().to_ascii_lowercase();
        let is_http = url.scheme() == "http";
        let is_well_formed = (self.http || !is_http) && self.allows_wildcard_and_fragment(uri, &url);

        let is_localhost = host.trim_end_matches('.').rsplit('.').next() == Some("localhost");
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>().ok().map(|ip| ip.to_canonical());
        if is_localhost || ip.is_some_and(|ip| ip.is_loopback()) {
            let is_allowed =
                if ip.is_some_and(|ip| ip.is_ipv6()) { self.ipv6_loopback } else { self.ipv4_loopback };
            // OAuth 2.1 section 8.4.2: a loopback URI is registered without a port and requested with one.
            let fits_oauth_2_1 = !is_localhost && has_port(uri) == (usage == Use::Requested);
            let is_valid = is_allowed && is_well_formed && (!self.oauth_2_1 || fits_oauth_2_1);
            return require(is_valid, "invalid_request", INVALID_LOOPBACK);
        }
        if !is_http && url.scheme() != "https" {
            let is_valid =
                self.private_use_scheme && is_well_formed && (!self.oauth_2_1 || url.scheme().contains('.'));
            return require(is_valid, "invalid_request", INVALID_SCHEME);
        }
        let is_permitted = self.domains.is_empty()
            || (!host.contains('*') && self.domains.iter().flatten().any(|domain| domain.matches(&host)));
        require(is_well_formed && is_permitted && !(self.oauth_2_1 && is_http), "invalid_request", INVALID)
    }

    fn allows_wildcard_and_fragment(&self, uri: &str, url: &Url) -> bool {
        if self.oauth_2_0 || self.oauth_2_1 {
            return !uri.contains(['*', '#']);
        }
        match uri.matches('*').count() {
            0 => true,
            1 => self.wildcard,
            _ => self.wildcard && !url.path().starts_with("/*"),
        }
    }
}

/// Whether the URI spells out a port; [`Url::port`] hides the scheme's default one.
fn has_port(uri: &str) -> bool {
    let authority = uri.split_once("://").and_then(|(_, rest)| rest.split(['/', '?', '#']).next());
    let port = authority.and_then(|authority| authority.rsplit_once(':'));
    port.is_some_and(|(_, port)| port.parse::<u16>().is_ok())
}
