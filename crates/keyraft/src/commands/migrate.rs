//! `keyraft migrate`: checks and performs a move from Keycloak.
//!
//! Standard output carries only the report, so that a script can parse it.

mod check;
mod findings;
mod issuer;
mod lost_claims;
mod outbound;
mod rehearsal;
mod run;
mod server_info;
mod sessions;
mod sources;

use std::fmt::Display;

use serde::Serialize;

pub(crate) use self::check::Blocked;
use crate::cli::{
    migrate::{Format, MigrateCommand},
    print_line,
};

/// Runs `keyraft migrate`.
pub(super) fn run(verb: MigrateCommand) -> anyhow::Result<()> {
    match verb {
        MigrateCommand::Check(options) => check::run(options),
        MigrateCommand::Run(options) => run::run(options),
    }
}

fn print(report: &(impl Display + Serialize), format: Format) -> anyhow::Result<()> {
    print_line(&match format {
        // Prevents terminal escape injection: a report quotes names that users chose.
        Format::Text => report.to_string().replace(|c: char| c.is_control() && c != '\n', " "),
        Format::Json => serde_json::to_string_pretty(report)?,
    });
    Ok(())
}
