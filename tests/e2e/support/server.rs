//! Gives each test a server of its own: in this process by default, or the binary.

use std::{
    collections::BTreeMap,
    env, fmt, fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Result;
use futures::future::BoxFuture;
use keyraft::in_process::Server;
use keyraft_crypto::password::Hasher;
use keyraft_harness::{Child, Database, InProcess, Keyraft, many_files};
use tokio::sync::Mutex;

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");

/// The files of a data folder, by their relative paths.
type Files = Vec<(PathBuf, Vec<u8>)>;

/// A server with the default settings. On SQLite it runs in this process. On a database server it is the binary,
/// usually taken over from a finished test.
pub(crate) async fn keyraft() -> Result<Keyraft> {
    if env::var_os("KEYRAFT_TEST_DB").is_some() {
        Keyraft::reuse(BINARY).await
    } else {
        in_process(&[]).await
    }
}

/// The binary, newly started. It generates its realms' keys itself.
pub(crate) async fn fresh_keyraft() -> Result<Keyraft> {
    Keyraft::start(BINARY).await
}

/// A server in this process on any database, with options of `start-dev`. [`Keyraft::advance`] moves its clock.
pub(crate) async fn in_process(options: &[&str]) -> Result<Keyraft> {
    if options.is_empty() && env::var_os("KEYRAFT_TEST_URL").is_some() {
        return Keyraft::start(BINARY).await;
    }
    Ok(with_hasher(options).await?.0)
}

/// Like [`in_process`], with the server's password hashing threads. It is never an external server.
pub(crate) async fn with_hasher(options: &[&str]) -> Result<(Keyraft, Hasher)> {
    // Both ends of every connection are in this process.
    many_files()?;
    let folder = Folder::new()?;
    let database = Database::of_this_test()?;
    let url = database.as_ref().map(|database| format!("--db-url={}", database.url()));
    let mut options = [&["--bootstrap-admin-password=admin"], options].concat();
    match &url {
        Some(url) => options.push(url),
        None => copy_first_start(&folder.0, &options).await?,
    }
    let server = Server::start(BINARY, &folder.0, &options).await?;
    let hasher = server.hasher();
    Ok((Keyraft::in_process(Running { server, folder, database })?, hasher))
}

/// A server in this process on SQLite in `data`, which outlives it.
pub(crate) async fn in_process_on(data: &Path, options: &[&str]) -> Result<Keyraft> {
    let server =
        Server::start(BINARY, data, &[&["--bootstrap-admin-password=admin"], options].concat()).await?;
    Keyraft::in_process(Running { server, folder: Folder::new()?, database: None })
}

/// Fills `to` with the data that a first start leaves, so that the migrations and the keys of `master` are paid once.
async fn copy_first_start(to: &Path, options: &[&str]) -> Result<()> {
    static BY_OPTIONS: Mutex<BTreeMap<String, Files>> = Mutex::const_new(BTreeMap::new());
    let mut known = BY_OPTIONS.lock().await;
    let files = known.entry(options.join(" ")).or_default();
    if files.is_empty() {
        let first = Folder::new()?;
        drop(Server::start(BINARY, &first.0, options).await?);
        *files = read_files(&first.0, Path::new(""))?;
    }
    for (path, contents) in files {
        let path = to.join(path);
        fs::create_dir_all(path.parent().unwrap_or(to))?;
        fs::write(path, contents)?;
    }
    Ok(())
}

fn read_files(root: &Path, folder: &Path) -> Result<Files> {
    let mut files = Files::new();
    for entry in fs::read_dir(root.join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            files.extend(read_files(root, &path)?);
        } else {
            files.push((path, fs::read(entry.path())?));
        }
    }
    Ok(files)
}

/// A temporary folder that is removed on drop.
struct Folder(PathBuf);

impl Folder {
    fn new() -> Result<Self> {
        Child::folder("in-process").map(Self)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // A folder that stays behind harms nothing.
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// A server and its data, in the order in which they are dropped.
struct Running {
    server: Server,
    folder: Folder,
    database: Option<Database>,
}

impl fmt::Debug for Running {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a server on {}", self.folder.0.display())
    }
}

impl InProcess for Running {
    fn port(&self) -> u16 {
        self.server.port()
    }

    fn command(&self) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_keyraft"));
        command.env_clear().env("KEYRAFT_DATA_DIR", &self.folder.0);
        command.envs(self.database.iter().map(|database| ("KEYRAFT_DB_URL", database.url())));
        command
    }

    fn log(&self) -> String {
        self.server.log()
    }

    fn advance_clock(&self, by: Duration) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.server.advance_clock(by))
    }
}

#[tokio::test]
async fn in_process_servers_share_no_data_clock_or_log() -> Result<()> {
    let options = ["--http-enabled=true"];
    let one = in_process(&options).await?;
    let other = in_process(&options).await?;
    let issued_at = async |server: &Keyraft| {
        anyhow::Ok(crate::support::shop::claims(&server.token().await?)?["iat"].as_i64().unwrap_or_default())
    };

    let realm = one.realm("only-here", serde_json::json!({})).await?;
    let unknown = [("grant_type", "client_credentials"), ("client_id", "unknown-client")];
    one.http().post(realm.endpoint("token")).form(&unknown).send().await?;
    one.advance(Duration::from_hours(2)).await?;

    assert!(other.read(&realm.path("")).await.is_err());
    // The tokens are not issued at the same moment, so the difference can be a little more or less.
    let ahead = issued_at(&one).await? - issued_at(&other).await?;
    assert!(ahead.abs_diff(7_200) < 600, "{ahead}");
    assert!(one.whole_log().contains("unknown-client"), "{}", one.whole_log());
    assert!(!other.whole_log().contains("unknown-client"));
    Ok(())
}
