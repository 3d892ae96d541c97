//! Reads the sizes of the tables from the database's own estimates, without reading a table.

use crate::{Db, DbFlavor, Error, ReadSource as _, Sql, backup, columns::col, source::args};

/// `reltuples` is -1 until a table was first analyzed or vacuumed.
const OF_POSTGRES: Sql = Sql::new(
    "keyraft_store::table_sizes::OF_POSTGRES",
    "SELECT CAST(c.relname AS TEXT) AS table_name, CAST(greatest(c.reltuples, 0) AS BIGINT) AS row_count, \
       coalesce(pg_total_relation_size(c.oid), 0) AS size_bytes \
       FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
      WHERE n.nspname = current_schema() AND c.relkind = 'r'",
);
/// The estimate is missing until a table has statistics.
const OF_COCKROACH: Sql = Sql::new(
    "keyraft_store::table_sizes::OF_COCKROACH",
    "SELECT CAST(table_name AS TEXT) AS table_name, CAST(coalesce(estimated_row_count, 0) AS BIGINT) AS row_count \
      FROM [SHOW TABLES] WHERE schema_name = current_schema()",
);

/// The estimated size of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableSize {
    /// Its name.
    pub name: String,
    /// Its rows when the database last collected statistics.
    pub rows: i64,
    /// Its bytes on disk, with indexes. Only PostgreSQL knows them cheaply.
    pub bytes: Option<i64>,
}

/// Returns the sizes of the tables that the migrations create, in one statement.
///
/// SQLite has no estimates, so its list is empty.
pub async fn estimate(db: &Db) -> Result<Vec<TableSize>, Error> {
    let flavor = db.flavor();
    let sql = match flavor {
        DbFlavor::Postgres => OF_POSTGRES,
        DbFlavor::Cockroach => OF_COCKROACH,
        DbFlavor::Sqlite => return Ok(Vec::new()),
    };

    let mut sizes = Vec::new();
    for row in db.rows(sql.uncached(), args![]).await? {
        let name = row.text(col!([OF_POSTGRES, OF_COCKROACH].table_name))?;
        // The schema may hold the tables of other applications too.
        if backup::tables().iter().any(|table| table.name == name) {
            let bytes = if flavor == DbFlavor::Postgres {
                Some(row.int(col!(OF_POSTGRES.size_bytes))?)
            } else {
                None
            };
            sizes.push(TableSize {
                name,
                rows: row.int(col!([OF_POSTGRES, OF_COCKROACH].row_count))?,
                bytes,
            });
        }
    }
    Ok(sizes)
}
