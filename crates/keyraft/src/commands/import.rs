//! `keyraft import`, and `--import-realm` of `start` and `start-dev`: imports realms from Keycloak's export files.
//!
//! All realms of an import are written in one transaction. Anything that a file configures and this release does not
//! support is reported first, so that security is never weakened silently.

pub(super) mod terminal;

use anyhow::{Context as _, ensure};
use keyraft_core::{
    Core, bootstrap,
    import::{
        Batch, IfThere, Imported, Progress,
        files::{self, Placeholders, Source},
    },
};

use super::offline;
use crate::{
    assemble,
    cli::{Import, say},
    config::{Config, Mode},
};

/// Runs `keyraft import`.
pub(super) fn run(options: Import) -> anyhow::Result<()> {
    let Import { file, dir, overwrite, settings } = options;
    let path = file.or(dir).context("neither --file nor --dir")?;
    let config = offline::load(settings)?;
    let if_there = if overwrite { IfThere::Replace } else { IfThere::Skip };
    let first = assemble::first_admin(&config);
    let Imported { reports, has_first_admin } = terminal::with_progress(|progress| {
        let given = files::open(&path, placeholders(&config).as_ref(), progress)?;
        ensure!(!given.is_empty(), "there is no realm in {}", path.display());
        super::runtime(&config)?.block_on(async {
            let (store, hasher) = offline::open(&config).await?;
            let now = offline::now();
            let imported = Box::pin(async {
                let mut batch = Batch::prepare(&store, &hasher, given, if_there, now, progress).await?;
                bootstrap::ensure_master(&mut batch, &store, &hasher, &first, now).await?;
                batch.write(&store, progress).await
            });
            let imported = imported.await;
            store.close().await;
            imported.with_context(|| format!("nothing was imported from {}", path.display()))
        })
    })?;
    for report in reports {
        say(&report.to_string());
    }
    if has_first_admin && first.is_nobody() {
        say(assemble::NOBODY_GOVERNS);
    }
    Ok(())
}

/// Creates `master` and the initial admin in an empty database, and returns whether it created the admin.
///
/// With `import`, also imports the realms in the import folder, skipping those that exist.
///
/// # Errors
/// Fails if a file is unreadable or invalid. Nothing is imported or created then, and the start fails.
pub(crate) async fn first_start(
    core: &Core,
    config: &Config,
    import: bool,
    now: keyraft_model::UnixMs,
) -> anyhow::Result<bool> {
    if config.mode == Mode::Dev {
        core.keep_masked_secrets();
    }
    let mut given = if import { waiting(config)? } else { Vec::new() };
    for source in &mut given {
        source.masked_secrets = core.masked_secrets();
    }
    let (store, hasher, first) = (&core.store, &core.hasher, assemble::first_admin(config));
    if given.is_empty() {
        return Ok(bootstrap::run(store, hasher, &first, now).await?);
    }
    let progress = Progress::default();
    let imported = Box::pin(async {
        let mut batch = Batch::prepare(store, hasher, given, IfThere::Skip, now, &progress).await?;
        bootstrap::ensure_master(&mut batch, store, hasher, &first, now).await?;
        batch.write(store, &progress).await
    });
    let Imported { reports, has_first_admin } = imported.await.context("nothing was imported")?;
    for report in reports {
        report.log();
    }
    Ok(has_first_admin)
}

fn waiting(config: &Config) -> anyhow::Result<Vec<Source>> {
    let folder = config.general.import_folder();
    if folder.is_dir() {
        return Ok(files::open(&folder, placeholders(config).as_ref(), &Progress::default())?);
    }
    tracing::info!("nothing to import: {} does not exist", folder.display());
    Ok(Vec::new())
}

fn placeholders(config: &Config) -> Option<Placeholders> {
    let listed = config.general.import_variables.iter().map(String::as_str);
    (!config.general.import_literally).then(|| Placeholders::of_environment(listed))
}
