//! The network settings of a group member.

use std::{collections::BTreeMap, fmt, net::SocketAddr, path::PathBuf};

use zeroize::{Zeroize, ZeroizeOnDrop};

use crate::{FoundingSettings, Member};

/// The network settings of a node in a multi-node group.
#[derive(Clone, Debug)]
pub struct NetworkSettings {
    /// The cluster's name; nodes of another one are refused.
    pub cluster: String,
    /// This node's name, unique in the cluster.
    pub name: String,
    /// The address to listen on for peers.
    pub listen: SocketAddr,
    /// The address at which peers reach this node, `host:port`.
    pub advertise: String,
    /// The source of the certificates that authenticate nodes.
    pub tls: PeerTls,
    /// The method by which the group is formed.
    pub formation: Formation,
}

/// The method by which a group is formed.
#[derive(Clone, Debug)]
pub enum Formation {
    /// Exactly these members by ID, including this node. For benchmarks and tests, which form the same group on every
    /// node. A node with an empty disk must not return under its ID.
    Fixed {
        /// This node's id.
        id: u64,
        /// All members.
        members: BTreeMap<u64, Member>,
    },
    /// The nodes discover each other, and the cluster's database row determines the founders.
    Founded(FoundingSettings),
}

/// The source of the certificates that authenticate nodes.
#[derive(Clone, Debug)]
pub enum PeerTls {
    /// Each node issues its own certificate with a CA key that only the cluster's nodes can derive. The first seed
    /// signs and all are trusted, so the master key can be rotated without downtime.
    Derived(Vec<CaSeed>),
    /// PEM files, re-read when they change: the CAs to trust, this node's certificate chain with the URI name
    /// `keyraft://<cluster>/node/<name>`, and its key.
    Files {
        /// The CAs to trust.
        ca: PathBuf,
        /// This node's certificate chain.
        cert: PathBuf,
        /// Its private key.
        key: PathBuf,
    },
}

/// The secret seed of the cluster's CA key. The caller derives it from the master key and binds it to the cluster's
/// name.
#[derive(Clone, Zeroize, ZeroizeOnDrop)]
pub struct CaSeed(pub(crate) [u8; 32]);

impl CaSeed {
    /// Wraps derived bytes, which must never be the master key itself.
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }
}

impl fmt::Debug for CaSeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}
