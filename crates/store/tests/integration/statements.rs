//! Lints, prepares and runs every statement on every database.

use keyraft_store::{Sql, keycloak, migrate, statements};
use sqlx::{Column, Connection, Executor, PgConnection, SqliteConnection, Statement, TypeInfo};

use crate::{fault_proxy::uncast_columns, support};

/// Words outside the common subset of CockroachDB, PostgreSQL and SQLite.
const DENIED: [&str; 38] = [
    "FOR UPDATE",
    "FOR SHARE",
    "LISTEN",
    "NOTIFY",
    "ADVISORY",
    "TRUNCATE",
    "USING",
    "ILIKE",
    "LATERAL",
    "NOW()",
    "GEN_RANDOM_UUID",
    "SERIAL ",
    "SEQUENCE",
    "NEXTVAL",
    "COLLATE",
    "DEFERRABLE",
    "INCLUDE",
    "STORING",
    "UPSERT",
    "ALTER TYPE",
    "ARRAY",
    "JSON",
    "::",
    "->",
    "RETURNING *",
    "SELECT *",
    "CONCURRENTLY",
    "CURRENT_TIMESTAMP",
    "DISTINCT ON",
    "REGEXP",
    "SIMILAR",
    "LOWER(",
    "UPPER(",
    "AUTOINCREMENT",
    "PRAGMA",
    "NULLS",
    // CockroachDB truncates the other branches of a `UNION` to such a type.
    "VARCHAR",
    // CockroachDB runs it as SERIALIZABLE; `Db::read_long` takes a snapshot on every database.
    "REPEATABLE READ",
];

#[test]
fn no_statement_leaves_the_common_subset() {
    let texts = statements().into_iter().map(|sql| (sql.name.to_owned(), sql.text));
    let steps = migrate::steps().into_iter().map(|step| (step.id, step.text));
    for (name, text) in texts.chain(steps) {
        let code: String =
            text.lines().map(|line| line.split("--").next().unwrap_or("").to_owned() + "\n").collect();
        let upper = code.to_uppercase();
        for word in DENIED {
            assert!(!upper.contains(word), "{name} says {word}: {text}");
        }
        assert!(!code.trim_end().contains(';'), "{name} is more than one statement");
        assert!(!upper.contains(" / "), "{name} divides, which differs between databases");
    }
}

#[test]
fn every_union_on_keycloaks_tables_casts_its_columns() {
    for sql in keycloak::statements() {
        assert_eq!(uncast_columns(sql.text), [""; 0], "{}", sql.name);
    }
}

#[test]
fn union_lint_finds_each_column_without_a_cast() {
    for (statement, expected) in [
        ("SELECT a, b FROM t WHERE c = ' UNION '", &[][..]),
        ("SELECT CAST(a AS TEXT) AS a, 'x, (' FROM t UNION ALL SELECT CAST(f(b, c) AS TEXT), '' FROM u", &[]),
        ("SELECT a, 'x' FROM t UNION SELECT 'y', f(b, c) FROM u", &["a", "f(b, c)"]),
        ("SELECT x FROM t, LATERAL (VALUES ('id', t.id), ('a' || b, 'c')) AS f", &["t.id", "'a' || b"]),
        (
            "SELECT x FROM (VALUES ('a') UNION ALL SELECT CAST(a AS TEXT) || b FROM t) AS f",
            &["CAST(a AS TEXT) || b"],
        ),
        ("SELECT CAST(a AS VARCHAR(3)) FROM t UNION ALL SELECT 'b'", &["CAST(a AS VARCHAR(3))"]),
    ] {
        assert_eq!(uncast_columns(statement), expected, "{statement}");
    }
}

#[test]
fn statement_names_are_unique() {
    let mut names: Vec<_> = statements().into_iter().map(|sql| sql.name).collect();
    names.sort_unstable();
    let count = names.len();
    names.dedup();

    assert_eq!(names.len(), count);
}

#[tokio::test]
async fn every_statement_prepares_on_sqlite() {
    let fresh = support::sqlite().await;
    let mut connection = SqliteConnection::connect(&fresh.url).await.expect("connects");
    for sql in statements().into_iter().filter(|sql| !is_of_postgres(sql.name)) {
        let prepared = (&mut connection).prepare(sqlx::SqlStr::from_static(sql.text)).await;
        let prepared = prepared.unwrap_or_else(|error| panic!("{}: {error}", sql.name));
        assert_column_names(sql, prepared.columns());
    }
}

/// Checks that a database names a statement's columns as the compiler does when it checks the reads of its rows.
fn assert_column_names(sql: Sql, reported: &[impl Column]) {
    let expected = sql.column_names();
    assert_eq!(reported.len(), expected.len(), "{}", sql.name);
    for (column, name) in reported.iter().zip(expected) {
        if let Some(name) = name {
            assert_eq!(column.name(), name, "{}", sql.name);
        }
    }
}

#[tokio::test]
async fn every_statement_prepares_and_runs_on_a_server() {
    let Some(fresh) = support::server().await else { return };
    let mut connection = PgConnection::connect(&fresh.url).await.expect("connects");
    let mut failures = Vec::new();
    for sql in statements().into_iter().filter(|sql| !sql.name.contains("BEGIN")) {
        let prepared = match (&mut connection).prepare(sqlx::SqlStr::from_static(sql.text)).await {
            Ok(prepared) => prepared,
            Err(error) => {
                failures.push(format!("{}: {error}", sql.name));
                continue;
            }
        };
        assert_column_names(sql, prepared.columns());
        let types = prepared.parameters().map(|types| types.left().map_or_default(<[_]>::to_vec));
        let mut query = sqlx::query(sql.text);
        // A multi-row statement must not have the same key twice.
        let text =
            |index: usize| if sql.name.ends_with("_SESSIONS") { format!("x{index}") } else { "x".into() };
        for (index, kind) in types.unwrap_or_default().iter().enumerate() {
            query = match kind.name() {
                "TEXT" | "VARCHAR" => query.bind(text(index)),
                "INT8" => query.bind(1_i64),
                "INT4" => query.bind(1_i32),
                "BOOL" => query.bind(true),
                other => panic!("{}: a parameter of type {other}", sql.name),
            };
        }
        let mut transaction = connection.begin().await.expect("begins");
        let parent = "INSERT INTO usr VALUES ('x', 'x', 'p', '', '', '', '', '', '', '', 1, true, true, '', 1) \
                      ON CONFLICT DO NOTHING";
        if !sql.name.contains("users::INSERT") || sql.name.contains("INSERT_ATTRIBUTE") {
            (&mut *transaction).execute(parent).await.expect("the parent row is inserted");
        }
        if sql.text.contains("INTO scim_token") {
            let parent = "INSERT INTO realm (id, name, doc, ver) VALUES ('x', 'x', '', 1)";
            (&mut *transaction).execute(parent).await.expect("the realm is inserted");
        }
        if sql.text.contains("INTO branding_image_use") {
            let parent = "INSERT INTO branding_image VALUES ('x', 'x', '', 1, 1, '')";
            (&mut *transaction).execute(parent).await.expect("the image is inserted");
        }
        if sql.text.contains("INTO grp_time") {
            let parent = "INSERT INTO grp VALUES ('x', 'x', '', 'x', '', 1)";
            (&mut *transaction).execute(parent).await.expect("the group is inserted");
        }
        for table in ["usr_role", "usr_grp"] {
            if sql.text.contains(&format!("INTO {table}_end")) {
                let parent = sqlx::AssertSqlSafe(format!("INSERT INTO {table} VALUES ('x', 'x', 'x')"));
                (&mut *transaction).execute(parent).await.expect("the mapping is inserted");
            }
        }
        if sql.text.contains("INTO broker_session_token") {
            let parent = "INSERT INTO broker_session VALUES ('x', 'x', 'x', 'x', '', '', '', 1)";
            (&mut *transaction).execute(parent).await.expect("the session is inserted");
        }
        let result = query.execute(&mut *transaction).await;
        failures.extend(result.err().map(|error| format!("{}: {error}", sql.name)));
        transaction.rollback().await.expect("rolls back");
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test]
async fn ldap_ids_are_found_by_index_once_statistics_are_refreshed() {
    let Some(fresh) = support::postgres().await else { return };
    let mut connection = PgConnection::connect(&fresh.url).await.expect("connects");
    let rows = "INSERT INTO usr VALUES ('x', 'x', 'p', '', '', '', '', '', '', '', 1, true, true, '', 1); \
                INSERT INTO usr_attr SELECT 'x', 'x', 'LDAP_ID', n, md5(n::text), md5(n::text) \
                FROM generate_series(1, 20000) n";
    connection.execute(rows).await.expect("inserts");

    fresh.db.write(async |tx| keyraft_store::users::refresh_statistics(&tx).await).await.expect("analyzes");

    let sql = statements().into_iter().find(|sql| sql.name.ends_with("OF_LDAP_IDS")).expect("exists");
    let explain = sqlx::query(sqlx::AssertSqlSafe(format!("EXPLAIN {}", sql.text))).bind("x");
    let explain = (0..64).fold(explain, |query, number| query.bind(number.to_string()));
    let rows = explain.fetch_all(&mut connection).await.expect("explains");
    let plan: Vec<String> = rows.iter().map(|row| sqlx::Row::get(row, 0)).collect();
    assert!(plan.iter().any(|line| line.contains("Index Cond") && line.contains("value_key")), "{plan:#?}");
}

#[tokio::test]
async fn migrations_run_once_and_a_plan_is_empty_after() {
    for fresh in support::each().await {
        assert_eq!(migrate::plan(&fresh.db).await.expect("plans").len(), 0);
        assert_eq!(migrate::run(&fresh.db, "again").await.expect("runs"), 0);
    }
}

fn is_of_postgres(name: &str) -> bool {
    name.contains("BEGIN_PG") || name.ends_with("_PG")
}

#[tokio::test]
async fn login_and_search_reads_use_an_index() {
    let fresh = support::sqlite().await;
    let mut connection = SqliteConnection::connect(&fresh.url).await.expect("connects");
    let is_hot = |name: &str| {
        [
            "::FIND",
            "users::ROLES",
            "users::GROUPS",
            "credentials::LIST",
            "search::PREFIX",
            "search::ATTRIBUTES",
            "prefixes::ENTRIES",
            "prefixes::PAGE",
            "prefixes::COUNT",
            "prefixes::FILTERED",
            "_AMONG",
            "::MEMBERS",
            "::USERS_WITH",
        ]
        .iter()
        .any(|hot| name.contains(hot))
    };
    let hot: Vec<_> = statements().into_iter().filter(|sql| is_hot(sql.name)).collect();
    assert!(hot.len() > 20);
    for sql in hot {
        let text = sqlx::AssertSqlSafe(format!("EXPLAIN QUERY PLAN {}", sql.text));
        let rows = sqlx::query(text).fetch_all(&mut connection).await.expect("explains");
        let plan: Vec<String> = rows.iter().map(|row| sqlx::Row::get(row, 3)).collect();
        let walks = |line: &String| {
            line.starts_with("SCAN usr") || line.contains(" usr ") && line.ends_with("(realm_id=?)")
        };
        assert!(!plan.iter().any(walks), "{}: {plan:?}", sql.name);
        assert!(plan.iter().any(|line| line.starts_with("SEARCH")), "{}: {plan:?}", sql.name);
    }
}

#[tokio::test]
async fn realm_journal_reads_rows_by_their_keys_on_sqlite() {
    let fresh = support::sqlite().await;
    let mut connection = SqliteConnection::connect(&fresh.url).await.expect("connects");
    for sql in statements().into_iter().filter(|sql| sql.name.contains("realm_journal")) {
        let text = sqlx::AssertSqlSafe(format!("EXPLAIN QUERY PLAN {}", sql.text));
        let rows = sqlx::query(text).fetch_all(&mut connection).await.expect("explains");
        let plan: Vec<String> = rows.iter().map(|row| sqlx::Row::get(row, 3)).collect();
        let reads_all = |line: &String| {
            let is_of_entries = ["SCAN e", "SCAN entry", "SCAN page"].contains(&line.as_str());
            (line.starts_with("SCAN") && !is_of_entries) || line.ends_with("(realm_id=?)")
        };
        assert!(!plan.iter().any(reads_all), "{}: {plan:?}", sql.name);
    }
}

#[tokio::test]
async fn batched_deletes_find_their_rows_by_index_on_sqlite() {
    let fresh = support::sqlite().await;
    let mut connection = SqliteConnection::connect(&fresh.url).await.expect("connects");
    let is_batched = |text: &str| text.starts_with("DELETE") && text.contains(" LIMIT ");
    let batched: Vec<_> = statements().into_iter().filter(|sql| is_batched(sql.text)).collect();
    assert!(batched.len() > 25);
    for sql in batched {
        let text = sqlx::AssertSqlSafe(format!("EXPLAIN QUERY PLAN {}", sql.text));
        let rows = sqlx::query(text).fetch_all(&mut connection).await.expect("explains");
        let plan: Vec<String> = rows.iter().map(|row| sqlx::Row::get(row, 3)).collect();
        let reads_all = |line: &String| {
            line.starts_with("SCAN") && line != "SCAN page"
                || line.ends_with("(realm_id=?)")
                || line.contains("TEMP B-TREE")
        };
        assert!(!plan.iter().any(reads_all), "{}: {plan:?}", sql.name);
    }
}

#[tokio::test]
async fn filter_lookups_read_only_by_user_or_by_value_on_sqlite() {
    let fresh = support::sqlite().await;
    let mut connection = SqliteConnection::connect(&fresh.url).await.expect("connects");
    let is_lookup = |name: &str| {
        ["filter::FIND", "holdings::GROUPS", "holdings::ROLES"].iter().any(|one| name.contains(one))
    };
    let lookups: Vec<_> = statements().into_iter().filter(|sql| is_lookup(sql.name)).collect();
    assert!(lookups.len() > 30);
    for sql in lookups {
        let text = sqlx::AssertSqlSafe(format!("EXPLAIN QUERY PLAN {}", sql.text));
        let rows = sqlx::query(text).fetch_all(&mut connection).await.expect("explains");
        let plan: Vec<String> = rows.iter().map(|row| sqlx::Row::get(row, 3)).collect();
        let keys = [" id=?", "usr_id=?", "username=?", "email_key=?", "value_key=?", "value_lc=?"];
        let reads_many = |line: &String| {
            let table = line.split(' ').nth(1).unwrap_or_default();
            (table.starts_with("usr") || ["a", "m", "o"].contains(&table))
                && !keys.iter().any(|key| line.contains(key))
        };
        assert!(!plan.iter().any(reads_many), "{}: {plan:?}", sql.name);
    }
}
