//! The log targets of dependencies that are too noisy for operators.

use tracing::level_filters::LevelFilter;

/// Log targets with their default maximum level, which applies unless more is requested.
pub const NOISY_LOG_TARGETS: [(&str, LevelFilter); 6] = [
    // Every heartbeat and entry that an unreachable node does not acknowledge is a warning, ten per second. The
    // connection to it reports the loss once.
    ("openraft::core::heartbeat", LevelFilter::ERROR),
    ("openraft::engine::handler::replication_handler", LevelFilter::ERROR),
    ("openraft::replication", LevelFilter::ERROR),
    // Each unanswered vote request is a warning, and the first election begins before the other founders are ready.
    ("openraft::core::raft_core", LevelFilter::ERROR),
    // These log every step at `info`.
    ("openraft", LevelFilter::WARN),
    ("log", LevelFilter::WARN),
];
