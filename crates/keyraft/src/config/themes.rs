//! The folder of themes.

use std::path::PathBuf;

use keyraft_web::theme::{self, ThemeFolders};

use super::{Config, Mode, section::section};

section! {
    /// The look of login pages, account pages and emails.
    pub Themes in "themes" {
        /// Folder with a subfolder or JAR for each theme. It is read at startup, and by `start-dev` after every edit.
        /// Every node needs the same files.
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

impl Config {
    /// Reads the themes into memory. A theme that cannot be read is logged and left out; an invalid template is an error.
    pub(crate) fn install_themes(&self, mode: Mode) -> anyhow::Result<()> {
        let themes = self.themes.dir.clone().or_else(|| self.general.existing_in_home("themes"));
        let folders = ThemeFolders { themes, providers: self.providers.folder(&self.general) };
        if folders.themes.is_none() && folders.providers.is_none() {
            return Ok(());
        }
        let installed = match mode {
            Mode::Dev => theme::watch(folders, self.themes.default.clone()),
            Mode::Production => theme::install(&folders, self.themes.default.as_deref()),
        };
        installed.map_err(anyhow::Error::msg)
    }
}
