//! The server under test, and its administrator.

use std::{
    fmt::Debug,
    path::PathBuf,
    pin::Pin,
    process::Command,
    sync::{
        Mutex as Lock, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use http::Method;
use reqwest::{Client, Response, redirect};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use uuid::Uuid;

use crate::{
    child::{Child, tail},
    database::Database,
    eventually, not_yet, pool,
    ports::free_port,
    realm::Realm,
    realm_keys, skip,
};

/// Name and password of the first administrator.
const ADMINISTRATOR: &str = "admin";
/// An administrator's token lives a minute; it is replaced before that.
const TOKEN_AGE: Duration = Duration::from_secs(30);

/// A server in the test's process. The suite implements this, so that the harness does not depend on the server's crates.
pub trait InProcess: Debug + Send + Sync {
    /// Returns its HTTP port on 127.0.0.1.
    fn port(&self) -> u16;
    /// Returns its whole log.
    fn log(&self) -> String;
    /// Returns the command for the binary with its data folder and database.
    fn command(&self) -> Command;
    /// Moves its clock forward.
    fn advance_clock(&self, by: Duration) -> Pin<Box<dyn Future<Output = Result<()>> + Send + '_>>;
}

/// A running server: one in this process, the binary, or the one that `KEYRAFT_TEST_URL` names.
#[derive(Debug)]
pub struct Keyraft {
    base: String,
    http: Client,
    token: Mutex<Option<(String, Instant)>>,
    process: Option<Lock<Process>>,
    in_process: Option<Box<dyn InProcess>>,
    public: Option<String>,
    administrator: String,
    password: String,
    /// Whether others use it too.
    is_shared: bool,
    /// Present if the server came from [`Keyraft::reuse`] or [`Keyraft::in_process`].
    lease: Option<Lease>,
}

/// One test's use of a server whose realms get pregenerated keys.
#[derive(Debug, Default)]
struct Lease {
    /// The number of realms that the test has created.
    realms: AtomicUsize,
    /// Whether the test has changed more than its realms, so that no other test may have the server.
    is_altered: AtomicBool,
}

/// The server's process, how it was started, and its database where that is not a file.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) child: Child,
    command: Command,
    pub(crate) database: Option<Database>,
}

impl Keyraft {
    /// Starts `binary` (`env!("CARGO_BIN_EXE_keyraft")`) for development on free ports and waits until it answers.
    ///
    /// Its database is a file, or one of its own on the server that `KEYRAFT_TEST_PG_URL` names when
    /// `KEYRAFT_TEST_DB` is `pg`.
    ///
    /// # Errors
    /// It does not start; the error carries its log.
    pub async fn start(binary: &str) -> Result<Self> {
        match std::env::var("KEYRAFT_TEST_URL") {
            Ok(url) => Self::at(&url, ADMINISTRATOR, ADMINISTRATOR),
            Err(_) => Self::start_with(binary, &["start-dev"], &[]).await,
        }
    }

    /// Like [`Keyraft::start`], but takes over the server of a finished test where there is one.
    ///
    /// The test has the server to itself, with no realm but `master` and an empty log. [`Keyraft::realm`] supplies
    /// pregenerated RSA keys. A server is not passed on after [`Keyraft::crash`] or a write to `master` through
    /// [`Keyraft::admin`]; a test that changes `master` in another way needs [`Keyraft::start`].
    ///
    /// # Errors
    /// It does not start, or the server of an earlier test no longer answers.
    pub async fn reuse(binary: &str) -> Result<Self> {
        let mut server = match pool::take() {
            Some((process, url)) => Self::take_over(process, &url).await?,
            None => Self::start(binary).await?,
        };
        server.lease = server.process.is_some().then(Lease::default);
        Ok(server)
    }

    /// Takes a server of this process whose administrator is `admin` with the password `admin`. [`Keyraft::realm`]
    /// supplies pregenerated RSA keys.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub fn in_process(running: impl InProcess + 'static) -> Result<Self> {
        let mut server =
            Self::at(&format!("http://localhost:{}", running.port()), ADMINISTRATOR, ADMINISTRATOR)?;
        server.in_process = Some(Box::new(running));
        (server.lease, server.is_shared) = (Some(Lease::default()), false);
        Ok(server)
    }

    /// Lets time pass on the server: at once in this process, and by waiting on an external one.
    ///
    /// # Errors
    /// The server is the binary.
    pub async fn advance(&self, by: Duration) -> Result<()> {
        ensure!(self.process.is_none(), "only a server in the test's process has a clock to advance");
        match &self.in_process {
            Some(server) => server.advance_clock(by).await?,
            None => tokio::time::sleep(by).await,
        }
        *self.token.lock().await = None;
        Ok(())
    }

    async fn take_over(process: Process, url: &str) -> Result<Self> {
        let mut server = Self::at(url, ADMINISTRATOR, ADMINISTRATOR)?;
        (server.process, server.is_shared) = (Some(Lock::new(process)), false);
        let realms = server.read("/admin/realms?briefRepresentation=true").await?;
        let names = realms.as_array().into_iter().flatten().filter_map(|realm| realm["realm"].as_str());
        for name in names.filter(|name| *name != "master") {
            let segment: String = url::form_urlencoded::byte_serialize(name.as_bytes()).collect();
            let path = format!("/admin/realms/{}", segment.replace('+', "%20"));
            server.admin(Method::DELETE, &path, None).await?;
        }
        server.process().context("the server has a process")?.child.restart_log()?;
        Ok(server)
    }

    fn mark_altered(&self) {
        if let Some(lease) = &self.lease {
            lease.is_altered.store(true, Ordering::Relaxed);
        }
    }

    /// Connects to a running server as its administrator.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub fn at(url: &str, administrator: &str, password: &str) -> Result<Self> {
        Ok(Self {
            base: url.trim_end_matches('/').to_owned(),
            http: client()?,
            token: Mutex::new(None),
            process: None,
            public: None,
            administrator: administrator.to_owned(),
            password: password.to_owned(),
            is_shared: true,
            in_process: None,
            lease: None,
        })
    }

    /// The running Keycloak that `KEYRAFT_TEST_KEYCLOAK` names. Without one, the test is marked as skipped.
    ///
    /// # Errors
    /// As [`Self::at`].
    pub fn keycloak() -> Result<Option<Self>> {
        let variable = |suffix: &str| {
            ["KEYRAFT_TEST_KEYCLOAK", "KEYRAFT_ORIGINAL"]
                .iter()
                .find_map(|name| std::env::var(format!("{name}{suffix}")).ok())
        };
        let Some(url) = variable("") else {
            crate::skip("KEYRAFT_TEST_KEYCLOAK names no running Keycloak");
            return Ok(None);
        };
        let [admin, password] =
            ["_ADMIN", "_PASSWORD"].map(|suffix| variable(suffix).unwrap_or_else(|| "admin".into()));
        Self::at(&url, &admin, &password).map(Some)
    }

    /// Connects to a server of this test that listens at `url`, has another public URL, and is managed elsewhere.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub(crate) fn of_this_test(url: &str, public: &str, (name, password): (&str, &str)) -> Result<Self> {
        let mut server = Self::at(url, name, password)?;
        (server.public, server.is_shared) = (Some(public.to_owned()), false);
        Ok(server)
    }

    /// Starts `binary` with arguments and settings of the test's own, whatever `KEYRAFT_TEST_URL` says.
    ///
    /// If `KC_HOSTNAME` in the settings is a URL, it is the server's public URL, and URLs below it are treated as the
    /// server's.
    ///
    /// # Errors
    /// It does not start; the error carries its log.
    pub async fn start_with(binary: &str, arguments: &[&str], settings: &[(&str, &str)]) -> Result<Self> {
        // A free port may be taken before the server binds it.
        for _ in 0..2 {
            if let Ok(server) = Self::spawn(binary, arguments, settings).await {
                return Ok(server);
            }
        }
        Self::spawn(binary, arguments, settings).await
    }

    async fn spawn(binary: &str, arguments: &[&str], settings: &[(&str, &str)]) -> Result<Self> {
        let http = client()?;
        let port = free_port()?;
        let management = free_port()?;
        let folder = Child::folder("keyraft")?;
        let database = Database::of_this_test()?;
        // Only the test build reads the variables that move its clock or inject faults.
        let needs_test_build = settings.iter().any(|(name, _)| name.starts_with("KEYRAFT_TEST_"));
        let other = std::env::var("KEYRAFT_TEST_BIN").ok().filter(|_| !needs_test_build);
        let mut command = Command::new(other.as_deref().unwrap_or(binary));
        for (name, _) in std::env::vars() {
            if name.starts_with("KC_") || name.starts_with("KEYRAFT_") {
                command.env_remove(name);
            }
        }
        command
            .args(arguments)
            .env("KEYRAFT_DATA_DIR", folder.join("data"))
            .env("KC_HTTP_HOST", "127.0.0.1")
            .env("KC_HTTP_PORT", port.to_string())
            .env("KC_HTTP_MANAGEMENT_PORT", management.to_string())
            .env("KC_BOOTSTRAP_ADMIN_USERNAME", ADMINISTRATOR)
            .env("KC_BOOTSTRAP_ADMIN_PASSWORD", ADMINISTRATOR)
            .current_dir(&folder);
        if let Some(database) = &database {
            command.env("KEYRAFT_DB_URL", database.url());
        }
        command.envs(settings.iter().copied());
        let child = Child::start("keyraft", folder, &mut command)?;
        let set = |wanted: &str| settings.iter().find(|(name, _)| *name == wanted).map(|(_, value)| *value);
        let path = set("KC_HTTP_RELATIVE_PATH").unwrap_or_default().trim_end_matches('/');
        let public = set("KC_HOSTNAME").filter(|name| name.contains("://"));
        let server = Self {
            base: format!("http://localhost:{port}{path}"),
            http,
            token: Mutex::new(None),
            process: Some(Lock::new(Process { child, command, database })),
            administrator: ADMINISTRATOR.to_owned(),
            password: set("KC_BOOTSTRAP_ADMIN_PASSWORD").unwrap_or(ADMINISTRATOR).to_owned(),
            public: public.map(|url| format!("{}{path}", url.trim_end_matches('/'))),
            is_shared: false,
            in_process: None,
            lease: None,
        };
        server.wait().await?;
        Ok(server)
    }

    /// Kills the process and restarts it on the same data.
    ///
    /// # Errors
    /// It does not start again, or it is not this test's server.
    pub async fn crash(&self) -> Result<()> {
        self.mark_altered();
        {
            let process = &mut *self.process().context("this server is not the test's own")?;
            process.child.crash(&mut process.command)?;
        }
        self.wait().await
    }

    async fn wait(&self) -> Result<()> {
        let door = format!("{}/realms/master", self.base);
        eventually(async || {
            if self.http.get(&door).send().await.is_ok_and(|answer| answer.status().is_success()) {
                return Ok(());
            }
            if let Some(mut process) = self.process() {
                process.child.still_runs()?;
            }
            Err(not_yet(format!("keyraft is not ready:\n{}", self.log())))
        })
        .await
    }

    fn process(&self) -> Option<MutexGuard<'_, Process>> {
        Some(self.process.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the process id and data folder; `None` unless this test has the binary.
    pub fn inside(&self) -> Option<(u32, PathBuf)> {
        let process = self.process()?;
        Some((process.child.id(), process.child.path().join("data")))
    }

    /// Returns a command for the binary with the server's settings and database; `None` unless this test has the binary.
    pub fn command(&self) -> Option<Command> {
        let server = &self.process()?.command;
        let mut command = Command::new(server.get_program());
        command.env_clear().envs(server.get_envs().filter_map(|(name, value)| Some((name, value?))));
        Some(command)
    }

    /// As [`Self::command`], and also for a server in this process.
    pub fn command_beside(&self) -> Option<Command> {
        self.in_process.as_ref().map(|server| server.command()).or_else(|| self.command())
    }

    /// Returns the public URL without a trailing slash, if it differs from the listening URL.
    pub fn public(&self) -> Option<&str> {
        self.public.as_deref()
    }

    /// Whether the server is Keyraft, with Keyraft's page texts, rather than an external server.
    pub fn is_own(&self) -> bool {
        self.is_started_here() || std::env::var_os("KEYRAFT_TEST_OWN").is_some()
    }

    /// Reports the calling test as skipped, and returns `true`, unless the server [is Keyraft](Keyraft::is_own).
    pub fn skip_unless_own(&self) -> bool {
        if !self.is_own() {
            skip("the server is not Keyraft");
        }
        !self.is_own()
    }

    /// Whether this value started the server, so that it has only the test's realms.
    pub fn is_started_here(&self) -> bool {
        self.process.is_some() || self.in_process.is_some()
    }

    /// Returns the server's URL, without a trailing slash.
    pub fn url(&self) -> &str {
        &self.base
    }

    /// An HTTP client without cookies that follows no redirects.
    pub fn http(&self) -> &Client {
        &self.http
    }

    /// Returns the whole log; empty for an external server.
    pub fn whole_log(&self) -> String {
        match &self.in_process {
            Some(server) => server.log(),
            None => self.process().map_or_default(|process| process.child.whole_log()),
        }
    }

    /// Returns the end of the log; empty for an external server.
    pub fn log(&self) -> String {
        tail(&self.whole_log())
    }

    /// Makes an empty realm whose name begins with `name`.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn realm(&self, name: &str, settings: Value) -> Result<Realm<'_>> {
        let made = self.realm_to_be(name);
        let mut realm = json!({ "realm": made.name(), "enabled": true, "sslRequired": "none" });
        if let Some(lease) = &self.lease {
            realm["components"] = realm_keys::components(lease.realms.fetch_add(1, Ordering::Relaxed))?;
        }
        merge(&mut realm, settings);
        self.admin(Method::POST, "/admin/realms", Some(realm)).await?;
        Ok(made)
    }

    /// Returns a handle for a realm that another program will create.
    pub fn realm_to_be(&self, name: &str) -> Realm<'_> {
        let name = if self.is_started_here() {
            name.to_owned()
        } else {
            format!("{name}-{}", &Uuid::new_v4().simple().to_string()[..8])
        };
        Realm::new(self, name)
    }

    /// Returns the server's first administrator, without an id.
    pub fn administrator(&self) -> crate::Person {
        let name = self.administrator.clone();
        let password = self.password.clone();
        crate::Person { id: String::new(), name, password, otp_secret: String::new() }
    }

    /// The same server and administrator, over new connections.
    pub(crate) fn anew(&self) -> Result<Self> {
        Self::at(&self.base, &self.administrator, &self.password)
    }

    /// Whether realms should be removed after a test.
    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Sends a request to the admin REST API as its administrator.
    ///
    /// # Errors
    /// No answer, or one that is not a success.
    pub async fn admin(&self, method: Method, path: &str, body: Option<Value>) -> Result<Response> {
        if method != Method::GET && path.starts_with("/admin/realms/master") {
            self.mark_altered();
        }
        let token = self.token().await?;
        let mut request =
            self.http.request(method.clone(), format!("{}{path}", self.base)).bearer_auth(token);
        if let Some(body) = body {
            request = request.json(&body);
        }
        let answer = request.send().await?;
        if !answer.status().is_success() {
            let status = answer.status();
            bail!("{method} {path}: {status} {}\n{}", answer.text().await?, self.log());
        }
        Ok(answer)
    }

    /// Reads one resource of the admin REST API.
    ///
    /// # Errors
    /// No answer, no success, or not JSON.
    pub async fn read(&self, path: &str) -> Result<Value> {
        Ok(self.admin(Method::GET, path, None).await?.json().await?)
    }

    /// Returns an access token of the administrator.
    ///
    /// # Errors
    /// The login fails.
    pub async fn token(&self) -> Result<String> {
        let mut kept = self.token.lock().await;
        if let Some((token, since)) = kept.as_ref()
            && since.elapsed() < TOKEN_AGE
        {
            return Ok(token.clone());
        }
        let form = [
            ("grant_type", "password"),
            ("client_id", "admin-cli"),
            ("username", &*self.administrator),
            ("password", &*self.password),
        ];
        let endpoint = format!("{}/realms/master/protocol/openid-connect/token", self.base);
        let answer: Value = self.http.post(endpoint).form(&form).send().await?.json().await?;
        let token =
            answer["access_token"].as_str().with_context(|| format!("no token: {answer}\n{}", self.log()))?;
        *kept = Some((token.to_owned(), Instant::now()));
        Ok(token.to_owned())
    }
}

impl Drop for Keyraft {
    fn drop(&mut self) {
        let is_reusable = self.lease.take().is_some_and(|lease| !lease.is_altered.into_inner());
        let Some(process) = self.process.take() else { return };
        let mut process = process.into_inner().unwrap_or_else(PoisonError::into_inner);
        if is_reusable && !std::thread::panicking() && process.child.still_runs().is_ok() {
            // The next test starts a server if this one cannot be kept.
            let _ = pool::put(process, std::mem::take(&mut self.base));
        }
    }
}

/// Adds the fields of `more` to `object`, replacing existing ones.
pub(crate) fn merge(object: &mut Value, more: Value) {
    if let (Value::Object(object), Value::Object(more)) = (object, more) {
        object.extend(more);
    }
}

fn client() -> Result<Client> {
    let builder = Client::builder().redirect(redirect::Policy::none()).timeout(Duration::from_secs(30));
    Ok(builder.no_proxy().build()?)
}
