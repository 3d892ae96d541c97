//! Settings for client ID metadata documents.

use keyraft_management::client_registration::DocumentLimits;

use super::section::section;

section! {
    /// Client ID metadata documents, with the feature `cimd`.
    pub Cimd in "cimd" {
        /// Seconds for which a document is cached at least, whatever its `Cache-Control` header says.
        ///
        /// Default `300`. Env `KEYRAFT_CIMD_MIN_CACHE_TIME`, Keycloak's
        /// `KC_SPI_CLIENT_POLICY_EXECUTOR__CLIENT_ID_METADATA_DOCUMENT__MIN_CACHE_TIME`.
        min_cache_time: u32 = "CIMD_MIN_CACHE_TIME"
            / "KC_SPI_CLIENT_POLICY_EXECUTOR__CLIENT_ID_METADATA_DOCUMENT__MIN_CACHE_TIME", "300";

        /// Seconds for which a document is cached at most.
        ///
        /// Default `259200`. Env `KEYRAFT_CIMD_MAX_CACHE_TIME`, Keycloak's
        /// `KC_SPI_CLIENT_POLICY_EXECUTOR__CLIENT_ID_METADATA_DOCUMENT__MAX_CACHE_TIME`.
        max_cache_time: u32 = "CIMD_MAX_CACHE_TIME"
            / "KC_SPI_CLIENT_POLICY_EXECUTOR__CLIENT_ID_METADATA_DOCUMENT__MAX_CACHE_TIME", "259200";

        /// Size of the largest document, in bytes. No response over 256 KiB is read.
        ///
        /// Default `5000`. Env `KEYRAFT_CIMD_MAX_BYTES`, Keycloak's
        /// `KC_SPI_CLIENT_POLICY_EXECUTOR__CLIENT_ID_METADATA_DOCUMENT__UPPER_LIMIT_METADATA_BYTES`.
        max_bytes: u32 = "CIMD_MAX_BYTES"
            / "KC_SPI_CLIENT_POLICY_EXECUTOR__CLIENT_ID_METADATA_DOCUMENT__UPPER_LIMIT_METADATA_BYTES", "5000";
    }
}

impl Cimd {
    /// Returns the limits for `core`.
    pub(crate) fn limits(&self) -> DocumentLimits {
        DocumentLimits {
            min_cache_secs: self.min_cache_time,
            max_cache_secs: self.max_cache_time,
            max_bytes: self.max_bytes,
        }
    }
}
