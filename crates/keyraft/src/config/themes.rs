//! The folder of themes.

use std::path::PathBuf;

use super::{General, section::section};

section! {
    /// The look of login pages, account pages and emails.
    pub Themes in "themes" {
        /// Folder with one subfolder for each theme. It is read once, at startup, and every node needs the same
        /// files.
        ///
        /// Default: `themes` in `keycloak_home` if that is set, or else in the working directory. Env
        /// `KEYRAFT_THEMES_DIR`, Keycloak's `KC_SPI_THEME__FOLDER__DIR` and `KC_SPI_THEME_FOLDER_DIR`.
        dir: Option<PathBuf> = "THEMES_DIR" / "KC_SPI_THEME__FOLDER__DIR" / "KC_SPI_THEME_FOLDER_DIR", "";

        /// Theme of the realms that choose none.
        ///
        /// Default: the built-in one. Env `KEYRAFT_THEMES_DEFAULT`, Keycloak's `KC_SPI_THEME__DEFAULT` and
        /// `KC_SPI_THEME_DEFAULT`.
        default: Option<String> = "THEMES_DEFAULT" / "KC_SPI_THEME__DEFAULT" / "KC_SPI_THEME_DEFAULT", "";
    }
}

impl Themes {
    /// Reads the themes into memory. A theme that cannot be read is logged and left out.
    pub(crate) fn install(&self, general: &General) {
        let usual = general.keycloak_home.clone().unwrap_or_default().join("themes");
        if let Some(folder) = self.dir.as_ref().or(usual.exists().then_some(&usual)) {
            keyraft_web::theme::install(folder, self.default.as_deref());
        }
    }
}
