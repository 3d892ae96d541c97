//! A Keycloak whose database is CockroachDB, as the proxy imitates it.

use anyhow::{Context as _, Result};
use keyraft_store::DbSettings;

use super::Move;

#[crate::ci_test]
async fn run_reads_keycloak_on_cockroachdb_from_a_historical_snapshot_without_truncation() -> Result<()> {
    let Some(mut this) = Move::from_database().await? else { return Ok(()) };
    let keycloak = this.keycloak.take().context("it has a database")?.behind_cockroach_proxy()?;
    this.keycloak_db = Some(DbSettings::new(keycloak.url()));
    this.events = true;

    let (written, _) = this.changes().await?;

    assert!(written > 0);
    Ok(())
}
