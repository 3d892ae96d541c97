//! The configuration: flag over environment over TOML file over default.
//!
//! One struct a section, one file a section. [`Config::load`] reads all of them, notes everything that is wrong
//! at once, and gives a [`Config`] only when nothing is; no socket is opened before. What a realm's administrator
//! may change is not here: it lives in the realm.

mod bootstrap;
mod check;
mod check_cluster;
mod cluster;
mod database;
mod general;
mod hostname;
mod http;
mod keycloak;
mod log;
mod management;
mod outbound;
mod password_policy;
mod problem;
mod production;
mod proxy;
pub(crate) mod reference;
pub(crate) mod section;
pub(crate) mod setting;
pub(crate) mod sources;
pub(crate) mod traces;
mod truststore;
mod unknown;

use std::sync::Arc;

use keyraft_core::outbound::Egress;
use rustls::pki_types::CertificateDer;

pub(crate) use self::{
    bootstrap::BootstrapAdmin,
    cluster::Cluster,
    database::{ALLOW_PLAIN, Database, Kind as DatabaseKind, Target, TlsMode},
    general::General,
    hostname::{Hostname, PublicUrl},
    http::{Http, Https},
    log::{Log, LogFormat, LogLevels},
    management::{Endpoints, Management},
    outbound::Outbound,
    password_policy::PasswordPolicy,
    problem::{Problem, Problems},
    proxy::Proxy,
    sources::Sources,
    traces::{Telemetry, Tracing},
    truststore::Truststore,
};
pub(crate) use self::{keycloak::is_option as is_keycloak_option, production::weakness};
use self::{section::Section, sources::Values};
use crate::{dev::TemporaryFolder, features::Feature};

/// Which rules count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// `start-dev`: needs no setting, trusts the request's host, serves plain http.
    Dev,
    /// `start`: refuses what is unsafe.
    Production,
}

/// The whole configuration of a node.
#[derive(Debug, Clone)]
pub(crate) struct Config {
    /// Which rules count.
    pub mode: Mode,
    /// Data folder, master key, threads.
    pub general: General,
    /// What the world calls this server.
    pub hostname: Hostname,
    /// Where this node listens.
    pub http: Http,
    /// TLS of this node's own.
    pub https: Https,
    /// The proxy in front.
    pub proxy: Proxy,
    /// Connections that this node opens.
    pub outbound: Outbound,
    /// Private CAs for those connections.
    pub truststore: Truststore,
    /// Files that password policies read.
    pub password_policy: PasswordPolicy,
    /// The port for probes and metrics.
    pub management: Management,
    /// Where durable data lives.
    pub database: Database,
    /// The log of sessions.
    pub cluster: Cluster,
    /// What is written about this node.
    pub log: Log,
    /// The export of traces.
    pub tracing: Tracing,
    /// The collector and the resource that traces describe.
    pub telemetry: Telemetry,
    /// The first administrator.
    pub bootstrap_admin: BootstrapAdmin,
    /// The certificates that the truststore's files contain.
    pub roots: Vec<CertificateDer<'static>>,
    /// Keycloak's features that the operator switched off.
    pub disabled_features: Vec<Feature>,
    /// The data folder of `dev-mem`, which is removed when the last copy of this value is dropped.
    pub temporary_folder: Option<Arc<TemporaryFolder>>,
}

/// A configuration that was read, good or not.
#[derive(Debug)]
pub(crate) struct Loaded {
    /// The settings; where one could not be read, its default stands.
    pub config: Config,
    /// What is wrong in every mode.
    pub problems: Vec<Problem>,
    /// What is left aside, such as options of Keycloak that mean nothing here.
    pub warnings: Vec<String>,
    /// Where the values come from.
    pub(crate) values: Values,
}

/// The table of settings, in the order of the reference.
pub(crate) fn sections() -> [&'static Section; 15] {
    [
        General::SECTION,
        Hostname::SECTION,
        Http::SECTION,
        Https::SECTION,
        Proxy::SECTION,
        Outbound::SECTION,
        Truststore::SECTION,
        PasswordPolicy::SECTION,
        Management::SECTION,
        Database::SECTION,
        Cluster::SECTION,
        Log::SECTION,
        Tracing::SECTION,
        Telemetry::SECTION,
        BootstrapAdmin::SECTION,
    ]
}

impl Loaded {
    /// The problems of Keycloak's options that cannot be ignored safely.
    pub(crate) fn unsupported_options(&self) -> Vec<Problem> {
        keycloak::unsupported::problems(&self.config, &self.values.ignored)
    }
}

impl Config {
    /// Reads all sources without judging whether the whole is safe.
    pub(crate) fn read(mode: Mode, sources: &Sources) -> Loaded {
        let (mut problems, mut warnings) = (Vec::new(), Vec::new());
        let mut values = sources::gather(sources, &mut problems);
        let (tracing, telemetry) = traces::read(&mut values, mode, &mut warnings);
        let (v, p) = (&values, &mut problems);
        let mut config = Self {
            mode,
            general: General::read(v, mode, p),
            hostname: Hostname::read(v, mode, p),
            http: Http::read(v, mode, p),
            https: Https::read(v, mode, p),
            proxy: Proxy::read(v, mode, p),
            outbound: Outbound::read(v, mode, p),
            truststore: Truststore::read(v, mode, p),
            password_policy: PasswordPolicy::read(v, mode, p),
            management: Management::read(v, mode, p),
            database: Database::read(v, mode, p),
            cluster: Cluster::read(v, mode, p),
            log: Log::read(v, mode, p),
            tracing,
            telemetry,
            bootstrap_admin: BootstrapAdmin::read(v, mode, p),
            roots: Vec::new(),
            disabled_features: keycloak::features::disabled(&values.ignored),
            temporary_folder: None,
        };
        // Values are trimmed when they are read, but white space may be part of a database's password.
        if let Some(password) = values.get("db.password") {
            config.database.password = Some(keyraft_crypto::Secret::new(password.text.as_str()));
        }
        // As in Keycloak, metrics reach the public ports only if they were asked for.
        if config.management.on_main_ports
            && matches!(values.origin("management.metrics_enabled"), sources::Origin::Default)
        {
            config.management.metrics_enabled = false;
        }
        let home = config.general.keycloak_home.as_deref();
        let trusted = config.truststore.load(home);
        values.ignored.extend(home.into_iter().flat_map(keycloak::home::ignored).chain(trusted.ignored));
        config.roots = trusted.roots;
        problems.extend(keycloak::unsupported::problems(&config, &values.ignored));
        problems.extend(trusted.problems);
        warnings.extend(keycloak::ignored::warning(&values.ignored));
        warnings.extend(keycloak::home::volume_warning(&config));
        warnings.extend(values.ambiguous.iter().map(|label| {
            format!("{label} is taken literally, whereas Keycloak reads $$ and ${{…}} in it; a KCRAW_ variable is literal in both")
        }));
        check::check(&config, &mut problems, &mut warnings);
        Loaded { config, problems, warnings, values }
    }

    /// Reads all sources and judges them by the rules of `mode`.
    ///
    /// # Errors
    /// Everything that must change first, each with its remedy.
    pub(crate) fn load(mode: Mode, sources: &Sources) -> Result<Loaded, Problems> {
        let mut loaded = Self::read(mode, sources);
        if mode == Mode::Production {
            production::check(&loaded.config, &mut loaded.problems, &mut loaded.warnings);
        }
        let Some(last) = loaded.problems.last_mut() else { return Ok(loaded) };
        // Saves a second failed start: a database without TLS is noticed only when connecting.
        if mode == Mode::Production && loaded.config.database_verified_by_default().is_some() {
            last.lines.push(ALLOW_PLAIN.to_owned());
        }
        Err(Problems(loaded.problems))
    }

    /// The database's host, if its certificate is verified only because no TLS setting says otherwise.
    pub(crate) fn database_verified_by_default(&self) -> Option<String> {
        self.database.resolve(&self.general.data_dir).ok()?.verified_by_default
    }

    /// The proxies and CAs of outbound connections.
    ///
    /// # Errors
    /// A malformed proxy; [`Config::load`] has refused it before.
    pub(crate) fn egress(&self) -> Result<Egress, Problems> {
        let proxies = self.outbound.proxies().map_err(|problem| Problems(vec![problem]))?;
        Ok(Egress { proxies, mail_proxy: self.outbound.mail_proxy, roots: self.roots.clone() })
    }

    /// Makes password policies read their blacklists from the configured folder.
    pub(crate) fn use_blacklists_folder(&self) {
        let folder = self.password_policy.blacklists_folder(&self.general);
        keyraft_core::policies::blacklist::set_folder(folder);
    }

    /// Where to connect for durable data.
    ///
    /// # Errors
    /// What contradicts itself; [`Config::load`] has refused it before.
    pub(crate) fn database_target(&self) -> Result<Target, Problem> {
        self.database.resolve(&self.general.data_dir).map(|resolved| resolved.target)
    }
}

#[cfg(test)]
mod tests;
