//! Libraries below this room that tell more than an operator wants to read.

use tracing::level_filters::LevelFilter;

/// Log targets, and the most that each of them should say unless somebody asks for more.
pub const TALKATIVE: [(&str, LevelFilter); 6] = [
    // Each heartbeat and each entry that a lost node does not answer is a warning, ten a second. That it is lost is told
    // once, by the connection to it.
    ("openraft::core::heartbeat", LevelFilter::ERROR),
    ("openraft::engine::handler::replication_handler", LevelFilter::ERROR),
    ("openraft::replication", LevelFilter::ERROR),
    // Each unanswered vote request is a warning, and the first election begins before the other founders are ready.
    ("openraft::core::raft_core", LevelFilter::ERROR),
    // Every step of theirs at `info`.
    ("openraft", LevelFilter::WARN),
    ("log", LevelFilter::WARN),
];
