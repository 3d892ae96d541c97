//! `keyraft doctor`: checks everything that a node depends on, and suggests a fix for each problem.
//!
//! It performs the node's own checks with the node's settings, whether or not the node is running. Each submodule
//! returns [`Finding`]s, and pure functions classify the measurements.

mod database;
mod disk;
mod finding;
mod nodes;

use anyhow::bail;
use finding::{Finding, State};

use crate::{
    cli::{Look, say},
    config::{Config, Mode, Problem},
};

/// Runs `keyraft doctor`.
pub(super) fn run(look: Look) -> anyhow::Result<()> {
    let mode = if look.dev { Mode::Dev } else { Mode::Production };
    let sources = look.settings.sources();
    let mut findings = match Config::load(mode, &sources) {
        Ok(_) => vec![Finding::well("settings", "`start` accepts them")],
        Err(problems) => problems.0.into_iter().map(of_setting).collect(),
    };
    let config = Config::read(mode, &sources).config;
    findings.push(disk::look(&config.general.data_dir));
    super::runtime(&config)?.block_on(async {
        findings.extend(database::look(&config).await);
        findings.extend(nodes::look(&config).await);
    });
    for finding in &findings {
        say(&finding.to_string());
    }
    let wrong = findings.iter().filter(|finding| finding.state == State::Wrong).count();
    match wrong {
        0 => Ok(()),
        1 => bail!("found 1 problem"),
        _ => bail!("found {wrong} problems"),
    }
}

fn of_setting(problem: Problem) -> Finding {
    Finding::wrong("settings", format!("{}: {}", problem.setting, problem.what), problem.remedy)
}
