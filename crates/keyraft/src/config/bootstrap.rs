//! Settings for the first administrator.

use keyraft_crypto::secret::Secret;

use super::section::section;

section! {
    /// The first administrator, created in the `master` realm when the database is empty or when an imported
    /// `master` has no users.
    ///
    /// Later starts ignore these settings; use `keyraft bootstrap-admin` to add an administrator.
    pub BootstrapAdmin in "bootstrap_admin" {
        /// Username of the first administrator.
        ///
        /// Default `admin`. Env `KEYRAFT_BOOTSTRAP_ADMIN_USERNAME`, Keycloak's `KC_BOOTSTRAP_ADMIN_USERNAME`
        /// and `KEYCLOAK_ADMIN`.
        username: String =
            "BOOTSTRAP_ADMIN_USERNAME" / "KC_BOOTSTRAP_ADMIN_USERNAME" / "KEYCLOAK_ADMIN", "admin";

        /// Password of the first administrator.
        ///
        /// If unset, `start` creates no administrator, and `start-dev` generates a password and prints it
        /// once. `start` rejects a password that is shorter than 12 characters or easy to guess.
        ///
        /// No default. Env `KEYRAFT_BOOTSTRAP_ADMIN_PASSWORD` (`_FILE`), Keycloak's
        /// `KC_BOOTSTRAP_ADMIN_PASSWORD` and `KEYCLOAK_ADMIN_PASSWORD`.
        password: Option<Secret> =
            "BOOTSTRAP_ADMIN_PASSWORD" / "KC_BOOTSTRAP_ADMIN_PASSWORD" / "KEYCLOAK_ADMIN_PASSWORD", "";

        /// Client ID of a first service account with full admin permissions, for automation.
        ///
        /// It is created only if `bootstrap_admin.client_secret` is set.
        ///
        /// Default `temp-admin`. Env `KEYRAFT_BOOTSTRAP_ADMIN_CLIENT_ID`, Keycloak's
        /// `KC_BOOTSTRAP_ADMIN_CLIENT_ID`.
        client_id: String =
            "BOOTSTRAP_ADMIN_CLIENT_ID" / "KC_BOOTSTRAP_ADMIN_CLIENT_ID", "temp-admin";

        /// Client secret of the first service account.
        ///
        /// `start` rejects a secret that is shorter than 12 characters or easy to guess.
        ///
        /// No default. Env `KEYRAFT_BOOTSTRAP_ADMIN_CLIENT_SECRET` (`_FILE`), Keycloak's
        /// `KC_BOOTSTRAP_ADMIN_CLIENT_SECRET`.
        client_secret: Option<Secret> =
            "BOOTSTRAP_ADMIN_CLIENT_SECRET" / "KC_BOOTSTRAP_ADMIN_CLIENT_SECRET", "";
    }
}
