//! `keyraft db plan|migrate`: inspects or migrates the schema without starting the server.

use anyhow::Context as _;
use keyraft_core::storage::seal;

use super::offline;
use crate::{
    assemble,
    cli::{DbCommand, print_line},
    dev,
};

/// Runs `keyraft db …`.
pub(super) fn run(verb: DbCommand) -> anyhow::Result<()> {
    let (changes, settings) = match verb {
        DbCommand::Plan { settings } => (false, settings),
        DbCommand::Migrate { settings } => (true, settings),
    };
    let config = offline::load(settings)?;
    dev::create_private_folder(&config.general.data_dir)?;
    let store = assemble::store_settings(&config)?;
    super::runtime(&config)?.block_on(async {
        if changes {
            let steps =
                seal::migrate(&store, "db migrate").await.context("failed to migrate the database")?;
            print_line(&format!("{steps} steps were run; the schema is up to date."));
            return Ok(());
        }
        let steps = seal::plan(&store).await.context("the database cannot be read")?;
        for step in &steps {
            print_line(&format!("{}  {}", step.id, step.text.trim().replace('\n', "\n         ")));
        }
        print_line(&format!("{} steps would be run.", steps.len()));
        Ok(())
    })
}
