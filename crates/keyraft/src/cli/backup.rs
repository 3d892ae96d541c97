//! The options of `keyraft backup` and `keyraft restore`.

use std::path::PathBuf;

use clap::Args;

use super::Settings;

/// Options of `backup`.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// File to write, or - for standard output.
    #[arg(long, short)]
    pub(crate) file: PathBuf,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `restore`.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// File that `keyraft backup` wrote, or - for standard input.
    #[arg(long, short)]
    pub(crate) file: PathBuf,
    /// Check the file and the master key, without opening the database.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}
