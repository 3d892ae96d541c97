//! Puts the rooms together: the only file that knows every one of them.
//!
//! `commands::start` calls [`open`] once settings are judged and sockets are bound, serves [`House::router`] on
//! them, shows [`House::probe`] on the management port, and calls [`House::close`] after the last request.
//! Nothing here listens, logs to the person or handles signals.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use axum::{Router, response::Redirect, routing::get};
use http::StatusCode;
use keyraft_cluster::{Cluster, Operators};
use keyraft_core::{
    Core, bootstrap,
    copies::Copies,
    jobs::Job,
    loops::{Loops, Pulse},
    outbound::Outbound,
    rows::Rows,
    seal::{self, OpenError, Opened},
};
use keyraft_crypto::{
    password::Hasher,
    seal::{DataKeys, MasterKeys},
};
use keyraft_login::{Login, protocol::Protocols};
use keyraft_model::{Realm, UnixMs};
use keyraft_oidc::{Oidc, OpenIdConnect};
use keyraft_store::{Db, Error as StoreError};
use keyraft_web::{RealmSource, RequestOrigin, assets, layers, page};
use tokio::runtime::Handle;

use crate::{
    config::{ALLOW_PLAIN, Config, Mode, Problem, Problems, Target, TlsMode},
    features,
    readiness::Probe,
    sessions,
};

/// How often a database that was away at the start is tried.
const CATCH_UP_EVERY: Duration = Duration::from_millis(500);

/// The interval at which a node checks that its database server still accepts writes.
const PRIMARY_CHECK: Duration = Duration::from_secs(1);

/// How long a first start waits for its database.
const FIRST_ANSWER: Duration = Duration::from_mins(1);

/// The rooms, open.
pub(crate) struct House {
    router: Router,
    core: Core,
    loops: Loops,
    made_administrator: bool,
}

/// How often a node that starts looks whether its cluster has a leader.
const LOOK_FOR_LEADER: Duration = Duration::from_millis(50);

/// Opens the rooms: store (migrated), cluster, core; makes `master` and the first administrator of
/// `config.bootstrap_admin` in an empty database; with `import`, imports the realms in `<data_dir>/import`. A node of
/// a cluster is open once it has its place in it; `operators` lead to it meanwhile, and its log runs on `cluster`. What
/// goes on in the background is among `loops`.
///
/// # Errors
/// What could not be opened.
pub(crate) async fn open(
    config: &Config,
    import: bool,
    operators: Operators,
    loops: Loops,
    cluster: Handle,
) -> anyhow::Result<House> {
    let Opened { store, keys, is_away } = open_store_or_kept(config).await?;
    let mut sessions = sessions::settings(config, &store, operators)?;
    sessions.backing = Some(Arc::new(Rows::new(store.clone())));
    sessions.runtime = Some(cluster);
    let cluster = Cluster::open(sessions).await.context("the session log cannot be opened")?;
    let core = core_over(config, store, cluster, keys)?;
    let made_administrator = if is_away {
        begin(&loops, "schema", &core, catch_up);
        false
    } else {
        crate::commands::warn_of_lockout(&core.store).await?;
        crate::commands::first_start(&core, config, import, time(&core).await?).await?
    };
    // They end when the store is closed.
    begin(&loops, "changes", &core, keyraft_core::changes::follow);
    begin(&loops, "primary", &core, follow_primary);
    begin(&loops, "disk cache", &core, keyraft_core::copies::fill::run);
    begin(&loops, "events", &core, keyraft_core::events::write_behind);
    if config.cluster.is_on() {
        begin(&loops, "jobs", &core, |core, pulse| keyraft_core::jobs::run(core.clone(), jobs(&core), pulse));
    } else {
        begin(&loops, "jobs", &core, |core, pulse| {
            keyraft_core::jobs::run_alone(core.clone(), jobs(&core), pulse)
        });
    }
    let router = router(config, &core);
    Ok(House { router, core, loops, made_administrator })
}

/// Begins work in the background that needs the rooms.
fn begin<Running>(loops: &Loops, name: &'static str, core: &Core, work: fn(Core, Pulse) -> Running)
where
    Running: Future<Output = ()> + Send + 'static,
{
    let core = core.clone();
    loops.start(name, move |pulse| work(core.clone(), pulse));
}

/// What one node does for all.
fn jobs(core: &Core) -> Vec<Job> {
    let mut jobs = keyraft_core::jobs::own();
    jobs.push(keyraft_login::logout::job(protocols(core)));
    jobs
}

/// The protocols through which clients sign users in and out.
fn protocols(core: &Core) -> Protocols {
    Protocols::new(Arc::new(OpenIdConnect::new(core.clone())))
}

/// The log's time. It tells nobody before there is a leader, and the first elections may take a while; a node alone
/// leads at once.
async fn time(core: &Core) -> anyhow::Result<UnixMs> {
    loop {
        match core.cluster.view().await {
            Ok(view) => return Ok(view.now()),
            Err(keyraft_cluster::Error::NoQuorum | keyraft_cluster::Error::Away(_)) => {
                tokio::time::sleep(LOOK_FOR_LEADER).await;
            }
            Err(error) => return Err(error).context("the session log tells no time"),
        }
    }
}

/// As [`open_store`]; a node that has been at this database before starts without it too, and one that never was waits for
/// it a while: whoever starts both at once has a server that is there first.
async fn open_store_or_kept(config: &Config) -> anyhow::Result<Opened> {
    let (settings, masters) = (store_settings(config)?, master_keys(config)?);
    let kept = config.general.data_dir.join("data.keys");
    let (began, mut told) = (Instant::now(), String::new());
    loop {
        let error = match seal::open_store_or_kept(&settings, &masters, "start", &kept).await {
            Err(OpenError::Store(error @ StoreError::Unavailable { .. }))
                if began.elapsed() < FIRST_ANSWER && error.tls_failure().is_none() =>
            {
                error
            }
            opened => return opened.map_err(|error| explain(config, error)),
        };
        let why = format!("{:#}", anyhow::Error::new(error));
        if why != told {
            tracing::warn!("a first start needs its database, and waits for it: {why}");
            told = why;
        }
        tokio::time::sleep(CATCH_UP_EVERY).await;
    }
}

/// Brings the schema up to date once a database answers that was away at the start.
async fn catch_up(core: Core, pulse: Pulse) {
    while !core.store.is_closed() {
        // A migration may take longer than a task may be silent before the liveness probe fails.
        let mut migration = std::pin::pin!(seal::catch_up(&core.store, "start"));
        let result = loop {
            match tokio::time::timeout(CATCH_UP_EVERY, &mut migration).await {
                Ok(result) => break result,
                Err(_) => pulse.tick(),
            }
        };
        match result {
            Ok(()) => return,
            Err(error) => tracing::debug!(%error, "the database is still away"),
        }
        pulse.tick();
        tokio::time::sleep(CATCH_UP_EVERY).await;
    }
}

/// Moves this node to the new primary after a failover, even if it writes nothing.
async fn follow_primary(core: Core, pulse: Pulse) {
    while !core.store.is_closed() {
        if !core.store.is_away()
            && let Err(error) = core.store.follow_primary().await
        {
            tracing::debug!(%error, "failed to check whether the database is writable");
        }
        pulse.tick();
        tokio::time::sleep(PRIMARY_CHECK).await;
    }
}

fn master_keys(config: &Config) -> anyhow::Result<MasterKeys> {
    MasterKeys::parse(config.general.master_key.iter().map(keyraft_crypto::Secret::expose))
        .context("master_key")
}

/// Opens the store, migrated, its secrets readable.
///
/// # Errors
/// What could not be opened.
pub(crate) async fn open_store(config: &Config) -> anyhow::Result<(Db, DataKeys)> {
    let settings = store_settings(config)?;
    seal::open_store(&settings, &master_keys(config)?, "start").await.map_err(|error| explain(config, error))
}

/// Turns a failure of database TLS into a problem with the lines that resolve it.
fn explain(config: &Config, error: OpenError) -> anyhow::Error {
    let OpenError::Store(store) = &error else {
        return anyhow::Error::new(error).context("the database cannot be opened");
    };
    let Some(reason) = store.tls_failure() else { return error.into() };
    let remedy =
        "Give the database a certificate for its host name and name the CA, or allow unverified connections.";
    let mut problem = Problem::new("db.tls_mode", format!("TLS with the database failed: {reason}"), remedy);
    if config.database_verified_by_default().is_some() {
        problem = problem.with_line(ALLOW_PLAIN);
        if reason.contains("certificate") {
            problem = problem.with_line(
                "KC_DB_TLS_TRUST_STORE_FILE: /path/to/ca.crt  # instead, to verify its certificate",
            );
        }
    }
    Problems(vec![problem]).into()
}

/// Where the database is and how much of it to use.
///
/// # Errors
/// None that judging the settings has not found before.
pub(crate) fn store_settings(config: &Config) -> Result<keyraft_store::Settings, Problems> {
    let url = match config.database_target().map_err(|problem| Problems(vec![problem]))? {
        Target::Sqlite(path) => format!("sqlite:{}", path.display()),
        Target::Postgres(url) => url.expose().to_owned(),
    };
    let mut settings = keyraft_store::Settings::new(url);
    settings.max_connections = config.database.pool_max_size;
    if config.database.tls_mode == Some(TlsMode::VerifyServer) && !config.roots.is_empty() {
        let encoded = config.roots.iter().map(|root| keyraft_crypto::encoding::base64(root));
        let blocks = encoded
            .map(|text| ["-----BEGIN CERTIFICATE-----\n", &text, "\n-----END CERTIFICATE-----\n"].concat());
        settings.root_certificates = Some(blocks.collect());
    }
    Ok(settings)
}

/// The operations over an open store and an open cluster.
///
/// # Errors
/// When the machine gives no threads or no TLS.
pub(crate) fn core_over(
    config: &Config,
    store: Db,
    cluster: Cluster,
    keys: DataKeys,
) -> anyhow::Result<Core> {
    let hasher = Hasher::start().context("no threads for password hashing")?;
    let outbound =
        Outbound::with(config.outbound.guard(config.mode), config.outbound.recaptcha(), config.egress()?)
            .context("no client for outbound requests")?;
    let copies = Copies::open(&config.general.data_dir.join("copies"), &keys);
    Ok(Core::with_copies(store, cluster, hasher, keys, outbound, copies))
}

/// What to do about a server without an administrator.
pub(crate) const NOBODY_GOVERNS: &str =
    "nobody may govern this server yet: keyraft bootstrap-admin user makes an administrator";

/// Who the settings name as the first administrator.
pub(crate) fn first_admin(config: &Config) -> bootstrap::FirstAdmin {
    let admin = &config.bootstrap_admin;
    bootstrap::FirstAdmin {
        username: admin.username.clone(),
        password: admin.password.clone(),
        client_id: admin.client_id.clone(),
        client_secret: admin.client_secret.clone(),
    }
}

fn router(config: &Config, core: &Core) -> Router {
    let login = Login::new(core.clone(), protocols(core));
    let oidc = Oidc::new(core.clone(), login.clone());
    let router = Router::new()
        .merge(keyraft_oidc::router(oidc.clone()))
        .merge(keyraft_login::router(login))
        .merge(keyraft_admin::router(oidc.clone()))
        .merge(keyraft_console::account::router(oidc))
        .merge(keyraft_console::welcome::router(core.clone(), config.mode == Mode::Dev))
        .merge(assets::router());
    let router = features::hide(router, &config.disabled_features);
    let names = Arc::new(config.names());
    let path = names.relative_path.trim_end_matches('/').to_owned();
    let router = if path.is_empty() { router } else { below(&path, router) };
    layers(router, names, Realms(core.clone()))
}

/// Everything below a path. A nested router answers at the path itself; `/` and the path with a slash lead there.
fn below(path: &str, router: Router) -> Router {
    let root = get(async |origin: RequestOrigin| page::redirect(StatusCode::FOUND, &origin.root));
    let with_slash = get(async |origin: RequestOrigin| Redirect::to(&origin.root));
    Router::new().nest(path, router).route(&format!("{path}/"), with_slash).route("/", root)
}

/// Where the layers find a realm's security headers.
#[derive(Clone)]
struct Realms(Core);

impl RealmSource for Realms {
    async fn realm(&self, name: &str) -> Option<Arc<Realm>> {
        self.0.realm(name).await.ok().flatten().map(|view| Arc::clone(&view.realm))
    }

    fn is_informed(&self) -> bool {
        self.0.cluster.is_informed()
    }

    async fn informed(&self) -> bool {
        self.0.cluster.informed().await
    }
}

impl House {
    /// Everything that is served to users, `config.http.relative_path` and the layers of `web` included.
    pub(crate) fn router(&self) -> Router {
        self.router.clone()
    }

    /// What the rooms say about themselves.
    pub(crate) fn probe(&self) -> Box<dyn Probe> {
        Box::new(Rooms { core: self.core.clone(), loops: self.loops.clone() })
    }

    /// Hands the leadership of the sessions on, if this node has it: others serve on while this one stops.
    pub(crate) fn step_down(&self) -> impl Future<Output = ()> + Send + use<> {
        let cluster = self.core.cluster.clone();
        async move { cluster.step_down().await }
    }

    /// Whether this start made the first administrator.
    pub(crate) fn made_administrator(&self) -> bool {
        self.made_administrator
    }

    /// Closes the cluster, then the store, after the last request was answered.
    ///
    /// # Errors
    /// What could not be written.
    pub(crate) async fn close(self) -> anyhow::Result<()> {
        keyraft_core::jobs::give_back(&self.core).await;
        self.core.events_written().await;
        self.core.cluster.shutdown().await.context("the session log was not closed")?;
        self.core.store.close().await;
        Ok(())
    }
}

struct Rooms {
    core: Core,
    loops: Loops,
}

impl Probe for Rooms {
    fn database(&self) -> bool {
        self.core.store.is_healthy()
    }

    fn unready(&self) -> Option<String> {
        self.core.cluster.unready()
    }

    fn stuck(&self) -> Option<String> {
        if !self.core.cluster.is_running() {
            return Some("the session log has stopped".to_owned());
        }
        self.loops.silent().map(|name| format!("nothing was heard of the loop {name}"))
    }
}
