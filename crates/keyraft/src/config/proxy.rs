//! Settings for the reverse proxy and for which of its headers are trusted.

use keyraft_web::hostname::IpRange;

use super::{
    Mode,
    section::section,
    setting::{Network, Setting},
};

/// Loopback and private networks, in which `start` trusts proxies unless others are named.
const PRIVATE: [&str; 6] =
    ["127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "::1", "fc00::/7"];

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

        /// Read the client's IP address from a PROXY protocol header, version 1 or 2, on the HTTP and HTTPS ports.
        ///
        /// A connection from a trusted address must start with a header of at most 4 KiB, within
        /// `http.first_request_timeout`. Other addresses connect without one. It cannot be combined with
        /// `proxy.headers`.
        ///
        /// Default `false`. Env `KEYRAFT_PROXY_PROTOCOL_ENABLED`, Keycloak's `KC_PROXY_PROTOCOL_ENABLED`.
        protocol_enabled: bool = "PROXY_PROTOCOL_ENABLED" / "KC_PROXY_PROTOCOL_ENABLED", "false";

        /// Comma-separated IP addresses and CIDR ranges of the proxies whose headers are trusted.
        ///
        /// Any of these addresses can spoof a client's IP address, so name only the proxies. `start` warns if it
        /// is unset.
        ///
        /// Default: loopback and private networks; with `start-dev` every address, as in Keycloak. Env
        /// `KEYRAFT_PROXY_TRUSTED_ADDRESSES`, Keycloak's `KC_PROXY_TRUSTED_ADDRESSES`.
        trusted_addresses: Vec<Network> = "PROXY_TRUSTED_ADDRESSES" / "KC_PROXY_TRUSTED_ADDRESSES", "";
    }
}

impl Proxy {
    /// Whether a proxy reports the client's IP address.
    pub(crate) fn is_on(&self) -> bool {
        self.headers.is_some() || self.protocol_enabled
    }

    /// Returns the IP ranges of trusted proxies.
    pub(crate) fn trusted(&self, mode: Mode) -> Vec<IpRange> {
        match (self.trusted_addresses.as_slice(), mode) {
            ([], Mode::Dev) => vec![IpRange::ALL],
            ([], Mode::Production) => PRIVATE.iter().filter_map(|range| range.parse().ok()).collect(),
            (networks, _) => networks.iter().map(|network| network.range).collect(),
        }
    }
}

/// The headers that a proxy sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProxyHeaders {
    /// RFC 7239: `Forwarded`.
    Forwarded,
    /// The older `X-Forwarded-For`, `-Proto`, `-Host`, `-Port`, `-Prefix`, `-Ssl`.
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
