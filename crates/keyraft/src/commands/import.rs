//! `keyraft import`, and `--import-realm` of `start` and `start-dev`: realms out of Keycloak's export files.
//!
//! All realms of an import are written in one transaction, or none. What a file configures and this release
//! does not do is reported first: nothing is weakened in silence.

use std::{
    io::{IsTerminal as _, Write as _},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use keyraft_core::{
    Core, bootstrap,
    image::Representation,
    import::{Batch, IfThere, Imported, Progress, files, files::Placeholders},
};

use super::offline;
use crate::{
    assemble,
    cli::{Import, say},
    config::Config,
};

/// How often a terminal is told of progress.
const TICK: Duration = Duration::from_millis(250);

/// Carries out `keyraft import`.
pub(super) fn run(options: Import) -> anyhow::Result<()> {
    let Import { file, dir, overwrite, settings } = options;
    let path = file.or(dir).context("neither --file nor --dir")?;
    let config = offline::load(settings)?;
    let given = files::read(&path, placeholders(&config).as_ref())?;
    ensure!(!given.is_empty(), "there is no realm in {}", path.display());
    let if_there = if overwrite { IfThere::Replace } else { IfThere::Skip };
    super::runtime(&config)?.block_on(async {
        let (store, hasher) = offline::open(&config).await?;
        let first = assemble::first_admin(&config);
        let (progress, now) = (Progress::default(), offline::now());
        let imported = async {
            let mut batch = Batch::prepare(&store, &hasher, given, if_there, now, &progress).await?;
            batch.govern(&store, &hasher, &first, now).await?;
            batch.write(&store, &progress).await
        };
        let imported = Box::pin(watched(imported, &progress)).await;
        store.close().await;
        let Imported { reports, has_first_admin } =
            imported.with_context(|| format!("nothing was imported from {}", path.display()))?;
        for report in reports {
            say(&report.to_string());
        }
        if has_first_admin && first.is_nobody() {
            say(assemble::NOBODY_GOVERNS);
        }
        Ok(())
    })
}

/// Waits for an import, and says on a terminal how far it has come.
async fn watched<T>(import: impl Future<Output = T>, progress: &Progress) -> T {
    let mut import = std::pin::pin!(import);
    let mut ticks = tokio::time::interval(TICK);
    let is_terminal = std::io::stderr().is_terminal();
    loop {
        tokio::select! {
            done = &mut import => {
                if is_terminal {
                    show("");
                }
                return done;
            }
            _ = ticks.tick(), if is_terminal => {
                if let Some(line) = progress.line() {
                    show(&line);
                }
            }
        }
    }
}

/// Writes a line over the one that the terminal shows.
fn show(line: &str) {
    let mut terminal = std::io::stderr().lock();
    // Who does not see it misses nothing that the report does not say.
    let _ = write!(terminal, "\r\x1b[K{line}").and_then(|()| terminal.flush());
}

/// Makes `master` and the first administrator in an empty database, and with `import` brings in the realms in the
/// folder `import` of the data folder; those that are there stay as they are. Says whether it made the
/// administrator.
///
/// # Errors
/// A file cannot be read or does not fit; then nothing was imported or made, and the start fails.
pub(crate) async fn first_start(
    core: &Core,
    config: &Config,
    import: bool,
    now: keyraft_model::UnixMs,
) -> anyhow::Result<bool> {
    let given = if import { waiting(config)? } else { Vec::new() };
    let (store, hasher, first) = (&core.store, &core.hasher, assemble::first_admin(config));
    if given.is_empty() {
        return Ok(bootstrap::run(store, hasher, &first, now).await?);
    }
    let progress = Progress::default();
    let imported = Box::pin(async {
        let mut batch = Batch::prepare(store, hasher, given, IfThere::Skip, now, &progress).await?;
        batch.govern(store, hasher, &first, now).await?;
        batch.write(store, &progress).await
    });
    let Imported { reports, has_first_admin } = imported.await.context("nothing was imported")?;
    for report in reports {
        for line in report.to_string().lines() {
            tracing::info!("import: {line}");
        }
    }
    Ok(has_first_admin)
}

fn waiting(config: &Config) -> anyhow::Result<Vec<Representation>> {
    let folder = config.general.data_dir.join("import");
    if folder.is_dir() {
        return Ok(files::read(&folder, placeholders(config).as_ref())?);
    }
    tracing::info!("nothing to import: {} is not there", folder.display());
    Ok(Vec::new())
}

fn placeholders(config: &Config) -> Option<Placeholders> {
    let listed = config.general.import_variables.iter().map(String::as_str);
    (!config.general.import_literally).then(|| Placeholders::of_environment(listed))
}
