//! Test databases: a new SQLite file, a new database in a throwaway PostgreSQL if it is installed, and one in the
//! CockroachDB that the environment names. A missing database is skipped with a message.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use keyraft_store::{
    Db, DbSettings, SealError, Sealer,
    layout::{self, Layout},
    migrate,
};
use sqlx::{Connection, PgConnection};

/// A sealer that labels values with their location instead of encrypting them, so that tests can see both.
#[derive(Debug)]
pub(crate) struct Marker;

impl Sealer for Marker {
    fn seal(&self, table: &str, row: &str, column: &str, plain: &str) -> Result<String, SealError> {
        Ok(format!("sealed:{table}:{row}:{column}:{}", plain.chars().rev().collect::<String>()))
    }

    fn open(&self, table: &str, row: &str, column: &str, sealed: &str) -> Result<String, SealError> {
        let inside = sealed.strip_prefix(&format!("sealed:{table}:{row}:{column}:"));
        inside.map(|text| text.chars().rev().collect()).ok_or_else(|| SealError {
            table: table.into(),
            row: row.into(),
            column: column.into(),
            reason: "of another place".into(),
        })
    }

    fn is_sealed(&self, text: &str) -> bool {
        text.starts_with("sealed:")
    }
}

/// A dedicated, migrated database with its URL.
pub(crate) struct TestDb {
    pub(crate) db: Db,
    pub(crate) url: String,
    place: Place,
}

/// Where a database lies.
enum Place {
    Folder(PathBuf),
    /// The URL of the server, and the statement that drops the database there.
    Server(String, String),
}

impl TestDb {
    /// Runs a statement past the store, and returns the first column of its rows.
    pub(crate) async fn texts(&self, statement: &str) -> Vec<String> {
        let statement = sqlx::AssertSqlSafe(statement);
        if let Place::Folder(_) = self.place {
            let mut connection = sqlx::SqliteConnection::connect(&self.url).await.expect("connects");
            return sqlx::query_scalar(statement).fetch_all(&mut connection).await.expect("runs");
        }
        let mut connection = PgConnection::connect(&self.url).await.expect("connects");
        sqlx::query_scalar(statement).fetch_all(&mut connection).await.expect("runs")
    }

    /// Makes it a database that was upgraded from release 0.2.0, and not finalized.
    pub(crate) async fn use_first_layout(&self) {
        self.texts("DELETE FROM data_key WHERE id = 'layout'").await;
        assert_eq!(layout::refresh(&self.db).await.expect("reads"), Layout::V1);
    }
}

impl Drop for TestDb {
    fn drop(&mut self) {
        match &self.place {
            Place::Folder(folder) => drop(std::fs::remove_dir_all(folder)),
            // The test's own runtime cannot wait here.
            Place::Server(url, statement) => std::thread::scope(|scope| {
                scope.spawn(|| {
                    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                    drop(runtime.expect("starts").block_on(execute(url, statement)));
                });
            }),
        }
    }
}

/// Returns one database of every kind that is available on this machine, or only CockroachDB if the part asks for it.
pub(crate) async fn each() -> Vec<TestDb> {
    let mut all = Vec::from_iter(cockroach().await);
    if !is_cockroach_only() {
        all.push(sqlite().await);
    }
    if postgres_url().is_some() {
        all.extend(postgres().await);
    }
    all
}

/// Creates a database on CockroachDB if the part asks for it, and otherwise on PostgreSQL.
pub(crate) async fn server() -> Option<TestDb> {
    if is_cockroach_only() { cockroach().await } else { postgres().await }
}

fn is_cockroach_only() -> bool {
    std::env::var("KEYRAFT_TEST_DB").is_ok_and(|kind| kind == "crdb")
}

async fn cockroach() -> Option<TestDb> {
    Some(open_on(&std::env::var("KEYRAFT_TEST_CRDB_URL").ok()?, "", "CASCADE").await)
}

/// Creates an SQLite database.
pub(crate) async fn sqlite() -> TestDb {
    let folder = std::env::temp_dir().join(format!("keyraft-store-{}-{}", std::process::id(), number()));
    let url = format!("sqlite:{}", folder.join("test.db").display());
    open(url, Place::Folder(folder)).await
}

/// Options of `CREATE DATABASE` for text that sorts by code point.
pub(crate) const CODE_POINT: &str = "TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C'";
/// The same for English order, as in the stock `postgres` image. ICU needs no locale on the machine.
pub(crate) const ENGLISH: &str = "TEMPLATE template0 ENCODING 'UTF8' LOCALE_PROVIDER icu ICU_LOCALE 'en-US'";

/// Creates a database in the PostgreSQL that `KEYRAFT_TEST_PG_URL` names, or in a throwaway one.
///
/// It sorts in English order, so that a statement which depends on the default collation fails its test. The
/// end-to-end suites use the `C` collation.
pub(crate) async fn postgres() -> Option<TestDb> {
    Some(open_on(&postgres_or_skip()?, ENGLISH, "WITH (FORCE)").await)
}

/// Creates an unmigrated database there and returns its URL. Without PostgreSQL, reports the test as skipped.
pub(crate) async fn empty_postgres(options: &str) -> Option<String> {
    Some(create_database(&postgres_or_skip()?, &new_name(), options).await)
}

fn postgres_or_skip() -> Option<String> {
    let url = postgres_url();
    if url.is_none() {
        crate::skip::skip(if is_cockroach_only() {
            "it tests PostgreSQL"
        } else {
            "PostgreSQL is not installed"
        });
    }
    url
}

fn postgres_url() -> Option<String> {
    static SERVER: OnceLock<Option<Server>> = OnceLock::new();
    if is_cockroach_only() {
        return None;
    }
    std::env::var("KEYRAFT_TEST_PG_URL").ok().or_else(|| {
        let server = SERVER.get_or_init(Server::start).as_ref()?;
        Some(format!("postgres://keyraft@localhost/postgres?host={}", server.folder))
    })
}

/// Creates a database on a server whose URL ends in a database and parameters, and returns its URL.
async fn create_database(url: &str, name: &str, options: &str) -> String {
    execute(url, &format!("CREATE DATABASE {name} {options}")).await.expect("the database is made");
    let (server, parameters) = url.split_once('?').unwrap_or((url, ""));
    let (server, _) = server.rsplit_once('/').expect("the address names a database");
    format!("{server}/{name}?{parameters}")
}

async fn execute(url: &str, statement: &str) -> Result<(), sqlx::Error> {
    let mut connection = PgConnection::connect(url).await?;
    sqlx::raw_sql(sqlx::AssertSqlSafe(statement)).execute(&mut connection).await.map(drop)
}

/// Creates and migrates a database on a server, with the options of `CREATE DATABASE` and of `DROP DATABASE`.
async fn open_on(server: &str, create_options: &str, drop_options: &str) -> TestDb {
    let name = new_name();
    let place = Place::Server(server.to_owned(), format!("DROP DATABASE {name} {drop_options}"));
    open(create_database(server, &name, create_options).await, place).await
}

/// Connects without migrating.
pub(crate) async fn connect(url: &str) -> Db {
    let mut settings = DbSettings::new(url);
    settings.acquire_timeout = Duration::from_secs(20);
    Db::open(&settings, Arc::new(Marker)).await.expect("the database opens")
}

async fn open(url: String, place: Place) -> TestDb {
    let db = connect(&url).await;
    migrate::run(&db, "test").await.expect("the migrations run");
    TestDb { db, url, place }
}

fn new_name() -> String {
    format!("keyraft_{}_{}", std::process::id(), number())
}

fn number() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// A PostgreSQL that lives as long as this process: a shell waits for the end of its input and stops it.
struct Server {
    folder: String,
    _shell: Child,
}

impl Server {
    #[expect(clippy::disallowed_methods, reason = "no test runs before the server does")]
    fn start() -> Option<Self> {
        let programs = programs()?;
        let folder = std::env::temp_dir().join(format!("keyraft-pg-{}", std::process::id()));
        std::fs::create_dir_all(&folder).ok()?;
        let folder = folder.to_str()?.to_owned();
        let script = "set -e; cd \"$1\"; $3 \"$2/initdb\" -D \"$1/data\" -U keyraft -A trust -E UTF8 --locale=C -N >init.log 2>&1; \
            $3 \"$2/postgres\" -D \"$1/data\" -k \"$1\" -c listen_addresses= -c fsync=off -c max_connections=200 \
            -c default_transaction_isolation=serializable >server.log 2>&1 & server=$!; \
            read -r _ || true; kill -QUIT $server; wait $server || true; rm -rf \"$1\"";
        let as_whom = unprivileged(&folder);
        let shell = Command::new("sh")
            .args(["-c", script, "sh", &folder, programs.to_str()?, as_whom])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .ok()?;
        for _ in 0..300 {
            let ready = Command::new(programs.join("pg_isready")).args(["-q", "-h", &folder]).status();
            if ready.is_ok_and(|status| status.success()) {
                return Some(Self { folder, _shell: shell });
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        panic!("PostgreSQL is installed but did not start; see {folder}");
    }
}

/// PostgreSQL refuses to run as root.
fn unprivileged(folder: &str) -> &'static str {
    let is_root =
        std::fs::metadata("/proc/self").is_ok_and(|me| std::os::unix::fs::MetadataExt::uid(&me) == 0);
    if !is_root {
        return "";
    }
    let owned = Command::new("chown").args(["nobody", folder]).status().is_ok_and(|status| status.success());
    assert!(owned, "the folder can be given away");
    "setpriv --reuid=nobody --regid=nogroup --clear-groups"
}

fn programs() -> Option<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let installed = versions.map(|version| version.path().join("bin"));
    let path = std::env::var_os("PATH").unwrap_or_default();
    let on_path = std::env::split_paths(&path).collect::<Vec<_>>();
    let has_all =
        |folder: &Path| ["initdb", "postgres", "pg_isready"].iter().all(|name| folder.join(name).exists());
    installed.chain(on_path).find(|folder| has_all(folder))
}
