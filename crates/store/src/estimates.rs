//! Gives SQLite's query planner fixed row count estimates.
//!
//! An embedded database never gets an `ANALYZE`, and without statistics the planner assumes that a realm has only a few
//! users. It then finds a user by email address, or the members of a group, by scanning all users in the requested
//! order. The estimates describe a large realm regardless of the actual data, so plans stay stable
//! (<https://sqlite.org/optoverview.html#manual_control_of_query_plans_using_sqlite_stat_tables>). Statistics from a
//! real `ANALYZE` are kept.

use sqlx::{Executor as _, Sqlite, SqlitePool, Transaction};

/// Creates the statistics table if it is missing, and reloads it on this connection.
const READ: &str = "ANALYZE sqlite_schema";
/// Of a million index entries, 100,000 share the first column (the realm), and ten of those share the second.
const ADD: &str = "INSERT INTO sqlite_stat1 (tbl, idx, stat) SELECT tbl_name, name, '1000000 100000 10 1 1 1 1' \
                   FROM sqlite_schema i WHERE type = 'index' \
                   AND NOT EXISTS (SELECT 1 FROM sqlite_stat1 s WHERE s.idx = i.name)";

/// Writes estimates for the indexes that have none. Other connections reload them when they notice the schema change.
pub(crate) async fn add(tx: &mut Transaction<'static, Sqlite>) -> Result<(), sqlx::Error> {
    tx.execute(READ).await?;
    tx.execute(ADD).await.map(|_| ())
}

/// Reloads the estimates on the write connection.
pub(crate) async fn read(writer: &SqlitePool) -> Result<(), sqlx::Error> {
    writer.execute(READ).await.map(|_| ())
}
