//! Keycloak's folder of provider JARs.

use std::path::PathBuf;

use super::{General, section::section};

section! {
    /// Themes and scripts that are packaged for Keycloak.
    pub Providers in "providers" {
        /// Folder with JARs of themes and scripts, each packed or unpacked into a subfolder. Java classes are not run.
        /// It is read at startup, and every node needs the same files.
        ///
        /// Default: `providers` in `keycloak_home` if that is set, or else in the working directory. Env
        /// `KEYRAFT_PROVIDERS_DIR`.
        dir: Option<PathBuf> = "PROVIDERS_DIR", "";
    }
}

impl Providers {
    /// Returns the configured folder, or else the default one if it exists.
    pub(crate) fn folder(&self, general: &General) -> Option<PathBuf> {
        self.dir.clone().or_else(|| general.existing_in_home("providers"))
    }
}
