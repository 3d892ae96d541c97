//! This crate's configuration of openraft's types.

use std::{fmt, io, sync::Arc};

use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use crate::{command::CommandOutcome, engine::layout::RawBody, machine};

/// A proposed entry, as the bytes that go to disk and to peers. It is encoded once, and each node decodes it when
/// applying it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Proposal(pub(crate) RawBody);

impl Proposal {
    /// Encodes an entry.
    ///
    /// # Errors
    /// It cannot be encoded.
    pub(crate) fn new(entry: &machine::Entry) -> io::Result<Self> {
        RawBody::of_command(entry).map(Self)
    }

    /// Decodes the entry.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] if the bytes are corrupt.
    pub(crate) fn entry(&self) -> io::Result<machine::Entry> {
        self.0.command()
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Never print the body: the contents of commands must not reach the logs.
        match self.entry() {
            Ok(entry) => write!(f, "{}/{}/{}", entry.origin, entry.boot, entry.sequence),
            Err(error) => write!(f, "{error}"),
        }
    }
}

/// A node of the group, as its peers know it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// The node's name, unique in the cluster; its certificate carries it.
    pub name: String,
    /// The address at which it listens for peers, `host:port`.
    pub addr: String,
}

impl Member {
    /// Creates a member with this name and address.
    pub fn new(name: impl Into<String>, addr: impl Into<String>) -> Self {
        Self { name: name.into(), addr: addr.into() }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.name, self.addr)
    }
}

/// The response of the state machine to an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply(pub(crate) Arc<CommandOutcome>);

openraft::declare_raft_types!(
    /// The type configuration for openraft.
    pub(crate) Types:
        D = Proposal,
        R = Reply,
        NodeId = u64,
        Node = Member,
        LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>,
);

pub(crate) type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;
pub(crate) type LogId = openraft::LogId<LeaderId>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type StoredMembership = openraft::StoredMembership<LeaderId, Membership>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<LeaderId, Membership>;
pub(crate) type Payload = EntryPayload<Proposal, Membership>;
pub(crate) type LogEntry = openraft::Entry<LeaderId, Payload>;
pub(crate) type Snapshot = openraft::Snapshot<LeaderId, Membership, super::snapshot::SnapshotFile>;
pub(crate) type AppendOutcome = openraft::raft::AppendResult<Types>;
pub(crate) type Raft = openraft::Raft<Types, super::applier::Applier>;
