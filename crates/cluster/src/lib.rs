//! Replicates the state that must survive the loss of a node. This is the only crate that uses openraft.
//!
//! Expiring maps (sessions, codes, markers, counters) are held in memory and changed only by commands in the Raft log.
//! A [`Cluster`] accepts commands ([`Cluster::write`]) and provides linearizable reads ([`Cluster::view`]). `machine`
//! is the pure state machine, `maps` defines the effect of each command, and `engine` contains the log, the snapshots
//! and openraft. This crate is independent of OAuth, SQL and HTTP. It never reports "not found" when the result is
//! unknown: that is an [`Error`].

pub mod backing;
pub mod command;
pub mod handle;
pub mod offline;
pub mod row;
pub mod session;

mod background_touch;
mod cluster;
mod discovery;
mod engine;
mod error;
mod fencing;
mod health;
mod internal_sid;
mod listing;
mod log_targets;
mod machine;
mod maps;
mod members;
mod net;
mod operations;
mod peer_probe;
mod persist;
mod presented;
mod reading;
mod request_scope;
mod shared;
mod small_map;
mod spans;
mod test_hooks;
mod time;
mod versions;
mod view;

pub use cluster::{Cluster, ClusterSettings, MapUsage, Metrics, RaftGroup, RaftTiming};
pub use discovery::{DnsNames, PeerDiscovery, dns::resolver as dns_resolver};
pub use engine::peer_queries::{CacheSource, RefusalSource};
pub use engine::types::Member;
pub use engine::volume::{Volume, VolumeCapacity, VolumeSpace};
pub use error::Error;
pub use health::StateHealth;
pub use log_targets::NOISY_LOG_TARGETS;
pub use machine::journal::AppliedEvent;
pub use members::{
    ClusterRow, Founder, FoundingSettings, MemberRegistry, MemberTimeouts, Node, RaftRole, RegistryError,
    Status, zone_of_machine,
};
pub use net::{CaSeed, Formation, NetworkSettings, PeerTls, bind};
pub use operations::{ClusterOperation, OperatorHandle};
pub use peer_probe::{PeerInfo, ProbeResult, probe_peers};
pub use presented::PresentedCode;
pub use small_map::SmallMap;
pub use view::{ClusterView, Found, SessionView};
