//! Test databases: a new SQLite file, and a new database in a throwaway PostgreSQL if it is installed. A missing
//! database is skipped with a message.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use keyraft_store::{Db, DbSettings, SealError, Sealer, migrate};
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
    folder: Option<PathBuf>,
}

impl Drop for TestDb {
    fn drop(&mut self) {
        if let Some(folder) = &self.folder {
            let _ = std::fs::remove_dir_all(folder);
        }
    }
}

/// Returns one database of every kind that is available on this machine.
pub(crate) async fn each() -> Vec<TestDb> {
    let mut all = vec![sqlite().await];
    if postgres_url().is_some() {
        all.extend(postgres().await);
    }
    if let Ok(url) = std::env::var("KEYRAFT_TEST_CRDB_URL") {
        all.push(open(create_database(&url, "").await, None).await);
    }
    all
}

/// Creates an SQLite database.
pub(crate) async fn sqlite() -> TestDb {
    let folder = std::env::temp_dir().join(format!("keyraft-store-{}-{}", std::process::id(), number()));
    let url = format!("sqlite:{}", folder.join("test.db").display());
    open(url, Some(folder)).await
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
    Some(open(empty_postgres(ENGLISH).await?, None).await)
}

/// Creates an unmigrated database there and returns its URL. Without PostgreSQL, reports the test as skipped.
pub(crate) async fn empty_postgres(options: &str) -> Option<String> {
    let Some(url) = postgres_url() else {
        crate::skip::skip("PostgreSQL is not installed");
        return None;
    };
    Some(create_database(&url, options).await)
}

fn postgres_url() -> Option<String> {
    static SERVER: OnceLock<Option<Server>> = OnceLock::new();
    std::env::var("KEYRAFT_TEST_PG_URL").ok().or_else(|| {
        let server = SERVER.get_or_init(Server::start).as_ref()?;
        Some(format!("postgres://keyraft@localhost/postgres?host={}", server.folder))
    })
}

/// Creates a database on a server whose URL ends in a database and parameters, and returns its URL.
async fn create_database(url: &str, options: &str) -> String {
    let name = format!("keyraft_{}_{}", std::process::id(), number());
    let mut connection = PgConnection::connect(url).await.expect("the server answers");
    let create = sqlx::AssertSqlSafe(format!("CREATE DATABASE {name} {options}"));
    sqlx::query(create).execute(&mut connection).await.expect("the database is made");
    let (server, parameters) = url.split_once('?').unwrap_or((url, ""));
    let (server, _) = server.rsplit_once('/').expect("the address names a database");
    format!("{server}/{name}?{parameters}")
}

/// Connects without migrating.
pub(crate) async fn connect(url: &str) -> Db {
    let mut settings = DbSettings::new(url);
    settings.acquire_timeout = Duration::from_secs(20);
    Db::open(&settings, Arc::new(Marker)).await.expect("the database opens")
}

async fn open(url: String, folder: Option<PathBuf>) -> TestDb {
    let db = connect(&url).await;
    migrate::run(&db, "test").await.expect("the migrations run");
    TestDb { db, url, folder }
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
