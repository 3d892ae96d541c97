//! Implements the operations on realms, clients, users and sessions that all protocols and interfaces share.
//!
//! A [`Core`] holds the store, the replicated session maps, the keys and the caches, and the modules add its
//! operations. Reads go through the caches, which the Raft log invalidates. Writes are database transactions whose
//! changes are then published to the log. This crate is independent of HTTP and of any protocol: each caller maps
//! [`Error`] to its own response.

pub mod abuse_limits;
pub mod action_tokens;
pub mod actor;
pub mod attempts;
mod audit;
pub mod authz;
mod away;
pub mod bootstrap;
pub mod brokers;
pub mod cache;
pub mod changes;
pub mod client_policies;
pub mod client_registration;
pub mod client_scopes;
pub mod clients;
mod cluster_status;
pub mod components;
pub mod conditions;
pub mod consent_screen;
mod consents;
pub mod contents;
pub mod copies;
mod counters;
pub mod credentials;
mod deletion;
mod devices;
pub mod eligibility;
pub mod emails;
mod error;
pub mod events;
pub mod export;
mod fallback_keys;
pub mod federation;
pub mod flows;
pub mod group_index;
pub mod groups;
pub mod realm_data;
mod impersonation;
pub mod import;
pub mod initial_access;
pub mod input;
mod java_order;
pub mod jobs;
pub mod json;
mod key_rotation;
pub mod keys;
pub mod limits;
pub mod links;
pub mod lists;
mod load;
mod localization;
mod log;
pub mod login_failures;
pub mod logout;
pub mod loops;
pub mod mail;
pub mod mappers;
mod merge_patch;
pub mod organization_index;
pub mod organizations;
pub mod outbound;
mod overlay;
mod pace;
pub mod passwords;
mod pattern;
pub mod peers;
pub mod policies;
pub mod proof;
pub mod protection;
pub mod read;
pub mod realms;
pub mod registration;
pub mod registry;
pub mod required_actions;
pub mod role_index;
pub mod role_lists;
pub mod roles;
pub mod rows;
pub mod seal;
mod session_lists;
pub mod sessions;
pub mod settings;
mod sign_ins;
pub mod spans;
pub mod support;
pub mod user_profile;
pub mod users;
pub mod view;

use std::{fmt, ops::Deref, sync::Arc};

pub use error::Error;
use keyraft_cluster::Cluster;
use keyraft_crypto::{password::Hasher, seal::DataKeys};
use keyraft_store::Db;
pub use role_lists::RolesOf;
pub use view::{ClientView, RealmView, UserRecord};

use crate::{
    cache::Caches, copies::Copies, events::Events, jobs::Duty, log::Log, mail::Mailer, outbound::Outbound,
    peers::Peers, sessions::Sessions,
};

/// The shared state of all operations. There is one per server, and it is cheap to clone.
#[derive(Clone)]
pub struct Core(Arc<Parts>);

/// See [`Core`].
pub struct Parts {
    /// The SQL database.
    pub store: Db,
    /// The replicated state: sessions, authorization codes and single-use markers.
    pub sessions: Sessions,
    /// This node's cluster handle, for health and metrics.
    pub cluster: Cluster,
    /// Hashes and checks passwords, a bounded number at a time.
    pub hasher: Hasher,
    /// The data keys, from which the keys for encryption outside the store are derived.
    pub keys: DataKeys,
    /// The event sink.
    pub events: Events,
    /// The HTTP client for outbound requests.
    pub outbound: Outbound,
    /// The SMTP client.
    pub mail: Mailer,
    /// The in-memory caches.
    pub caches: Arc<Caches>,
    /// The encrypted disk cache.
    pub(crate) copies: Copies,
    /// The writers that wait for the disk cache.
    pub(crate) writers: Arc<copies::fill::Writers>,
    /// The running loads of realms, clients and users.
    pub(crate) loads: load::Running,
    /// The other members, whose disk caches can be queried.
    pub(crate) peers: Peers,
    /// The entity changes in the Raft log.
    pub(crate) log: Log,
    /// This node's state of the job lease.
    pub(crate) duty: Duty,
    /// This node's side of the abuse limit counters.
    pub(crate) abuse_counters: abuse_limits::Counters,
    /// The failed passwords that this node has counted against an abuse limit.
    pub(crate) recent_failures: abuse_limits::RecentFailures,
    /// Whether an imported `**********` is stored as the secret.
    pub(crate) keeps_masked_secrets: std::sync::atomic::AtomicBool,
}

impl Core {
    /// Creates a core without a disk cache, for tests and for commands that do not serve requests.
    pub fn new(store: Db, cluster: Cluster, hasher: Hasher, keys: DataKeys, outbound: Outbound) -> Self {
        Self::with_copies(store, cluster, hasher, keys, outbound, Copies::nowhere())
    }

    /// Creates a core. From then on, the store's commits are published to the Raft log.
    pub fn with_copies(
        store: Db,
        cluster: Cluster,
        hasher: Hasher,
        keys: DataKeys,
        outbound: Outbound,
        copies: Copies,
    ) -> Self {
        let log = Log::new(cluster.clone());
        let caches = Arc::new(Caches::new(Arc::new(log.clone())));
        let writers = Arc::default();
        store.on_commit(changes::after_commit(Arc::clone(&caches), log.clone(), Arc::clone(&writers)));
        let events = Events::default();
        events.attach(Arc::clone(&caches));
        let sessions = Sessions::new(cluster.clone());
        cluster.serve_copies(Arc::new(copies.clone()));
        Self(Arc::new(Parts {
            store,
            sessions,
            cluster: cluster.clone(),
            hasher,
            keys,
            events,
            mail: Mailer::new(outbound.guard().clone(), outbound.egress().clone()),
            outbound,
            caches,
            copies,
            writers,
            loads: load::Running::default(),
            peers: Peers::over(cluster),
            log,
            duty: Duty::default(),
            abuse_counters: abuse_limits::Counters::default(),
            recent_failures: abuse_limits::RecentFailures::default(),
            keeps_masked_secrets: false.into(),
        }))
    }
}

impl Deref for Core {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.0
    }
}

impl fmt::Debug for Core {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Core")
    }
}
