//! The settings for forming a group or finding an existing one.

use std::{path::PathBuf, sync::Arc};

use super::{plan::MemberTimeouts, registry::MemberRegistry};
use crate::{OperatorHandle, discovery::PeerDiscovery};

/// The settings with which nodes find each other and form a group.
#[derive(Clone, Debug)]
pub struct FoundingSettings {
    /// The number of fresh nodes that form a group: 1, 3 or 5. Later nodes join.
    pub expect: usize,
    /// The source of peer addresses.
    pub discovery: PeerDiscovery,
    /// The cluster's row in the database. Without it a node never forms a group; it can only join one.
    pub registry: Option<Arc<dyn MemberRegistry>>,
    /// A file that holds the desired number of nodes. Changes take effect without a restart.
    pub replicas_file: Option<PathBuf>,
    /// The timeouts for unresponsive members.
    pub timeouts: MemberTimeouts,
    /// The handle for operator commands, which is bound once the node opens.
    pub operators: OperatorHandle,
}
