//! The tables, pages and snapshot of a backup.

use keyraft_store::{
    Error,
    backup::{self, RowValues, Snapshot},
    server_state,
};

use crate::support;

async fn pages(snapshot: &Snapshot, name: &str) -> Vec<Vec<RowValues>> {
    let table = snapshot.tables().find(|table| table.name == name).expect("is a table");
    let mut pages: Vec<Vec<RowValues>> = Vec::new();
    loop {
        let page = snapshot.page(table, pages.last().and_then(|page| page.last())).await.expect("reads");
        if page.is_empty() {
            return pages;
        }
        pages.push(page);
    }
}

#[tokio::test]
async fn backup_covers_every_column_of_every_table() {
    for fresh in support::each().await {
        let catalog = if fresh.url.starts_with("sqlite:") {
            "SELECT t.name || '.' || c.name FROM sqlite_schema t, pragma_table_info(t.name) c \
             WHERE t.type = 'table' AND t.name NOT LIKE 'sqlite%'"
        } else {
            "SELECT CAST(table_name || '.' || column_name AS TEXT) FROM information_schema.columns \
             WHERE table_schema = current_schema()"
        };
        let mut existing = fresh.texts(catalog).await;
        // A restore migrates the schema itself.
        existing.retain(|column| !column.starts_with("migration_step.") && !column.starts_with("lease."));
        let snapshot = Snapshot::take(&fresh.db).await.expect("begins");
        let mut covered = Vec::new();
        for table in snapshot.tables() {
            covered.extend(table.column_names().iter().map(|column| format!("{}.{column}", table.name)));
            pages(&snapshot, &table.name).await;
        }
        snapshot.end().await;
        existing.sort();
        covered.sort();

        assert_eq!(covered, existing);
    }
}

#[tokio::test]
async fn backup_pages_are_limited_in_bytes_and_ignore_later_writes() {
    for fresh in support::each().await {
        for name in ["a", "B", "c", "d", "é"] {
            assert!(server_state::put(&fresh.db, name, &"x".repeat(3 << 20), None).await.expect("writes"));
        }
        let snapshot = Snapshot::take(&fresh.db).await.expect("begins");
        assert!(server_state::put(&fresh.db, "later", "", None).await.expect("writes"));

        let pages = pages(&snapshot, "server_state").await;
        snapshot.end().await;

        let names: Vec<Vec<_>> =
            pages.iter().map(|page| page.iter().filter_map(|row| row[0].as_str()).collect()).collect();
        assert_eq!(names, [vec!["B", "a"], vec!["c", "d"], vec!["é"]]);
    }
}

#[tokio::test]
async fn backup_refuses_the_schema_of_a_later_release() {
    let fresh = support::sqlite().await;
    assert!(!backup::holds_data(&fresh.db).await.expect("reads"));
    fresh.texts("INSERT INTO migration_step VALUES ('9999/01', 1)").await;

    let refused = Snapshot::take(&fresh.db).await;

    assert!(
        matches!(&refused, Err(Error::Refused(reason)) if reason.contains("later release")),
        "{refused:?}"
    );
}
