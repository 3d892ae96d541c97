//! The target, lane and errors of a call to a peer.

use super::wire::Rejection;
use crate::Member;

/// One of the two connections between a pair of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lane {
    /// Small and urgent: log entries, votes, forwarded commands, reads.
    Raft,
    /// Large: snapshots and cached documents.
    Bulk,
}

/// A peer to talk to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    /// `host:port`.
    pub(crate) addr: String,
    /// The name that the peer's certificate must have; `None` for any node of the cluster.
    pub(crate) name: Option<String>,
    /// The Raft ID that the peer must have; `None` accepts any or none.
    pub(crate) id: Option<u64>,
}

impl Target {
    /// Targets any node at an address.
    pub(crate) fn at(addr: impl Into<String>) -> Self {
        Self { addr: addr.into(), name: None, id: None }
    }

    /// Targets one specific member.
    pub(crate) fn member(id: u64, member: &Member) -> Self {
        Self { addr: member.addr.clone(), name: Some(member.name.clone()), id: Some(id) }
    }
}

/// The reason a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// There is no connection, and none could be made. The request was not sent.
    #[error("cannot be reached: {0}")]
    Unreachable(String),
    /// The connection broke, or the deadline passed, after the request was sent: it may have been served.
    #[error("no answer")]
    Lost,
    /// A different node listens at that address.
    #[error("another node answers there: {0}")]
    WrongPeer(String),
    /// The peer rejected the request.
    #[error("refused: {0}")]
    Refused(Rejection),
    /// The request is larger than a frame may be.
    #[error("the request is too large")]
    TooLarge,
    /// The response could not be decoded.
    #[error("the response is malformed")]
    Garbled,
}
