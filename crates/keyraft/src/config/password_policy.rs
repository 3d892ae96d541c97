//! Settings for the files that password policies read.

use std::path::PathBuf;

use super::{General, section::section};

section! {
    /// Files that the realms' password policies use.
    pub PasswordPolicy in "password_policy" {
        /// Folder with the files that `passwordBlacklist(file)` policies name.
        ///
        /// A file is UTF-8 text with one password per line, at most 256 MiB and 30 million lines. It takes
        /// three bytes of memory per line and is reloaded when it changes. Every node needs the same files:
        /// while one is missing, the node rejects new passwords in the realms that name it.
        ///
        /// Default: `password-blacklists` in `data_dir`. Env `KEYRAFT_PASSWORD_BLACKLISTS_PATH`, Keycloak's
        /// `KC_SPI_PASSWORD_POLICY__PASSWORD_BLACKLIST__BLACKLISTS_PATH` and
        /// `KC_SPI_PASSWORD_POLICY_PASSWORD_BLACKLIST_BLACKLISTS_PATH`.
        blacklists_path: Option<PathBuf> = "PASSWORD_BLACKLISTS_PATH"
            / "KC_SPI_PASSWORD_POLICY__PASSWORD_BLACKLIST__BLACKLISTS_PATH"
            / "KC_SPI_PASSWORD_POLICY_PASSWORD_BLACKLIST_BLACKLISTS_PATH", "";
    }
}

impl PasswordPolicy {
    /// Returns the folder of password blacklists.
    pub(crate) fn blacklists_folder(&self, general: &General) -> PathBuf {
        self.blacklists_path.clone().unwrap_or_else(|| general.input_folder("password-blacklists"))
    }
}
