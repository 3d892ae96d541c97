//! The port for probes and metrics.

use std::net::IpAddr;

use super::section::section;

section! {
    /// A separate plain HTTP listener for health probes and metrics.
    pub Management in "management" {
        /// IP address of the management listener.
        ///
        /// It has no authentication, so do not expose it to the internet.
        ///
        /// Default: same as `http.host`. Env `KEYRAFT_HTTP_MANAGEMENT_HOST`, Keycloak's
        /// `KC_HTTP_MANAGEMENT_HOST`.
        host: Option<IpAddr> = "HTTP_MANAGEMENT_HOST" / "KC_HTTP_MANAGEMENT_HOST", "";

        /// Port for `/health` and `/metrics`. 0 selects a free port, for tests.
        ///
        /// Default `9000`. Env `KEYRAFT_HTTP_MANAGEMENT_PORT`, Keycloak's `KC_HTTP_MANAGEMENT_PORT`.
        port: u16 = "HTTP_MANAGEMENT_PORT" / "KC_HTTP_MANAGEMENT_PORT", "9000";

        /// Serve `/health`, `/health/live`, `/health/ready` and `/health/started`.
        ///
        /// Load balancers need them to detect that a node is starting or stopping.
        ///
        /// Default `true`. Env `KEYRAFT_HEALTH_ENABLED`, Keycloak's `KC_HEALTH_ENABLED`.
        health_enabled: bool = "HEALTH_ENABLED" / "KC_HEALTH_ENABLED", "true";

        /// Serve `/metrics` in the Prometheus text format.
        ///
        /// Default `true`. Env `KEYRAFT_METRICS_ENABLED`, Keycloak's `KC_METRICS_ENABLED`.
        metrics_enabled: bool = "METRICS_ENABLED" / "KC_METRICS_ENABLED", "true";
    }
}

impl Management {
    /// Whether anything is served there at all.
    pub(crate) fn is_on(&self) -> bool {
        self.health_enabled || self.metrics_enabled
    }
}
