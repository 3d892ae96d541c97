//! The options of `keyraft tools`.

use std::path::PathBuf;

use clap::Subcommand;
use clap_complete::Shell;

/// The subcommands of `tools`.
#[derive(Debug, Subcommand)]
pub(crate) enum ToolsCommand {
    /// Print a shell's completion script.
    Completion {
        /// The shell.
        #[arg(default_value = "bash")]
        shell: Shell,
    },
    /// Write a man page for each command.
    Man {
        /// The folder, which is created if it is missing.
        folder: PathBuf,
    },
}
