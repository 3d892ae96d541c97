//! The command line of `keyraft theme`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// The subcommands of `theme`.
#[derive(Debug, Subcommand)]
pub(crate) enum ThemeCommand {
    /// Write a new theme with the logo, background, colours, fonts and texts of a Keycloak theme.
    Convert(Convert),
}

/// Options of `theme convert`.
#[derive(Debug, Args)]
pub(crate) struct Convert {
    /// Folder or JAR of the Keycloak theme. It is not changed.
    pub source: PathBuf,
    /// Folder to create, such as themes/acme. Its name is the name of the new theme.
    pub output: PathBuf,
    /// Theme to convert, if the JAR has several.
    #[arg(long)]
    pub name: Option<String>,
    /// Folder or JAR of a parent or imported theme that is not a folder beside the source. May be repeated.
    #[arg(long, value_name = "PATH")]
    pub with: Vec<PathBuf>,
}
