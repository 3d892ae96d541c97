//! The proxy in front of this node, and what it is believed.

use super::{
    section::section,
    setting::{Network, Setting},
};

section! {
    /// The reverse proxy or load balancer in front of the server, if there is one.
    pub Proxy in "proxy" {
        /// Headers that carry the client's IP address, scheme and host: `xforwarded` (`X-Forwarded-*`) or
        /// `forwarded` (RFC 7239).
        ///
        /// If unset, these headers are ignored. The proxy must overwrite them, or clients can spoof their IP
        /// address.
        ///
        /// No default. Env `KEYRAFT_PROXY_HEADERS`, Keycloak's `KC_PROXY_HEADERS`.
        headers: Option<ProxyHeaders> = "PROXY_HEADERS" / "KC_PROXY_HEADERS", "";

        /// Comma-separated IP addresses and CIDR ranges of the proxies whose headers are trusted.
        ///
        /// `start` requires it when `proxy.headers` is set, to prevent IP address spoofing. If unset,
        /// `start-dev` trusts every address, as Keycloak does.
        ///
        /// No default. Env `KEYRAFT_PROXY_TRUSTED_ADDRESSES`, Keycloak's `KC_PROXY_TRUSTED_ADDRESSES`.
        trusted_addresses: Vec<Network> = "PROXY_TRUSTED_ADDRESSES" / "KC_PROXY_TRUSTED_ADDRESSES", "";
    }
}

/// Which headers a proxy sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProxyHeaders {
    /// RFC 7239: `Forwarded`.
    Forwarded,
    /// The older `X-Forwarded-For`, `-Proto`, `-Host`, `-Port`.
    XForwarded,
}

impl Setting for ProxyHeaders {
    const EXPECTS: &'static str = "forwarded or xforwarded";

    fn parse(text: &str) -> Option<Self> {
        match text {
            "forwarded" => Some(Self::Forwarded),
            "xforwarded" => Some(Self::XForwarded),
            _ => None,
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Forwarded => "forwarded",
            Self::XForwarded => "xforwarded",
        }
        .to_owned()
    }
}
