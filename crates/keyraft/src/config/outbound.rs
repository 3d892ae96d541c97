//! Settings for the connections that the server opens.

use keyraft_core::outbound::{Guard, RecaptchaUrls};
use url::Url;

use super::{
    Mode,
    section::section,
    setting::{Network, Setting},
};

section! {
    /// Requests that the server sends to other systems.
    pub Outbound in "outbound" {
        /// Comma-separated private or loopback IP addresses and CIDR ranges that any URL may lead to.
        ///
        /// Other private networks are reachable only by URLs that an administrator set, not by those of a
        /// client with a registration access token or by a `request_uri` that matches a wildcard. Link-local
        /// and cloud metadata addresses are refused even if listed.
        ///
        /// Default: none (`start-dev`: `127.0.0.0/8,::1`). Env `KEYRAFT_OUTBOUND_ALLOWED_NETWORKS`.
        allowed_networks: Vec<Network> = "OUTBOUND_ALLOWED_NETWORKS", "" dev "127.0.0.0/8,::1";

        /// Base URL for reCAPTCHA verification, such as that of an egress gateway.
        ///
        /// `/recaptcha/api/siteverify` is appended. It receives the realms' reCAPTCHA secrets.
        ///
        /// Default: Google's. Env `KEYRAFT_OUTBOUND_RECAPTCHA_URL`.
        recaptcha_url: Option<Url> = "OUTBOUND_RECAPTCHA_URL", "";

        /// Base URL for reCAPTCHA Enterprise assessments, such as that of an egress gateway.
        ///
        /// `/v1/projects/{project}/assessments` is appended. It receives the realms' API keys.
        ///
        /// Default: Google's. Env `KEYRAFT_OUTBOUND_RECAPTCHA_ENTERPRISE_URL`.
        recaptcha_enterprise_url: Option<Url> = "OUTBOUND_RECAPTCHA_ENTERPRISE_URL", "";
    }
}

impl Outbound {
    /// The guard that these settings describe.
    pub(crate) fn guard(&self, mode: Mode) -> Guard {
        let networks = self.allowed_networks.clone();
        Guard::new(move |ip| networks.iter().any(|network| network.range.contains(ip)))
            .in_development(mode == Mode::Dev)
    }

    /// The reCAPTCHA base URLs, without trailing slashes.
    pub(crate) fn recaptcha(&self) -> RecaptchaUrls {
        RecaptchaUrls {
            verify: self.recaptcha_url.as_ref().map(Setting::text),
            enterprise: self.recaptcha_enterprise_url.as_ref().map(Setting::text),
        }
    }
}
