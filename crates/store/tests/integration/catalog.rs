//! Migration of PostgreSQL databases with other collations or other tables.

use keyraft_store::{Error, migrate};
use sqlx::{Connection as _, Executor as _, PgConnection};

use crate::support::{self, CODE_POINT, ENGLISH};

#[tokio::test]
async fn text_columns_get_the_c_collation_only_where_the_default_differs() {
    for (options, expected) in [(ENGLISH, "C"), (CODE_POINT, "default")] {
        let Some(url) = support::empty_postgres(options).await else { return };
        migrate::run(&support::connect(&url).await, "test").await.unwrap();

        let collations: Vec<String> = sqlx::query_scalar(
            "SELECT DISTINCT coalesce(collation_name::text, 'default') FROM information_schema.columns \
             WHERE table_schema = current_schema() AND data_type = 'text'",
        )
        .fetch_all(&mut PgConnection::connect(&url).await.unwrap())
        .await
        .unwrap();

        assert_eq!(collations, [expected]);
    }
}

#[tokio::test]
async fn foreign_and_wrongly_collated_tables_are_refused_and_left_alone() {
    for (table, reason) in [
        ("CREATE TABLE keycloak_role (id TEXT)", "Keycloak's tables"),
        ("CREATE TABLE migration_step (id TEXT)", "LC_COLLATE 'C'"),
    ] {
        let Some(url) = support::empty_postgres(ENGLISH).await else { return };
        let mut connection = PgConnection::connect(&url).await.unwrap();
        connection.execute(table).await.unwrap();

        let refused = migrate::run(&support::connect(&url).await, "test").await;

        assert!(matches!(&refused, Err(Error::Refused(text)) if text.contains(reason)), "{refused:?}");
        let count = sqlx::query_scalar("SELECT count(*) FROM pg_tables WHERE schemaname = current_schema()");
        let tables: i64 = count.fetch_one(&mut connection).await.unwrap();
        assert_eq!(tables, 1);
    }
}
