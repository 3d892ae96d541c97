//! Lists every metric, in the order of the reference page. A meaning is one line of Markdown without links.

use super::{Metric, MetricKind, Section};

const fn counter(name: &'static str, labels: &'static [&'static str], meaning: &'static str) -> Metric {
    Metric { name, kind: MetricKind::Counter, labels, meaning }
}

const fn gauge(name: &'static str, labels: &'static [&'static str], meaning: &'static str) -> Metric {
    Metric { name, kind: MetricKind::Gauge, labels, meaning }
}

const fn histogram(name: &'static str, labels: &'static [&'static str], meaning: &'static str) -> Metric {
    Metric { name, kind: MetricKind::Histogram, labels, meaning }
}

pub(super) const SECTIONS: &[Section] = &[
    Section { title: "Requests", metrics: REQUESTS },
    Section { title: "Process", metrics: PROCESS },
    Section { title: "Cluster membership", metrics: CLUSTER_MEMBERSHIP },
    Section { title: "Raft log", metrics: RAFT_LOG },
    Section { title: "Sessions", metrics: SESSIONS },
    Section { title: "Database and caches", metrics: DATABASE_AND_CACHES },
    Section { title: "Disk", metrics: DISK },
    Section { title: "Events and integrations", metrics: EVENTS_AND_INTEGRATIONS },
];

const REQUESTS: &[Metric] = &[
    histogram(
        "http_server_requests_seconds",
        &["method", "outcome", "status", "uri"],
        "The duration of requests. `uri` is the route's pattern.",
    ),
    gauge("http_server_active_requests", &[], "Requests that are being answered."),
    counter(
        "keyraft_user_events_total",
        &["event"],
        "User events by type, whether or not the realm stores them.",
    ),
    counter(
        "keyraft_password_hashes_shed_total",
        &[],
        "Requests that were refused because the queue of password hashes was full.",
    ),
    counter("keyraft_abuse_limit_refused_total", &["limit"], "Requests that an abuse limit refused."),
    counter(
        "keyraft_abuse_limit_uncounted_total",
        &["limit", "reason"],
        "Requests that an abuse limit admitted without counting them: `write_budget` or `state_full`.",
    ),
    counter(
        "keyraft_theme_fallbacks_total",
        &["theme", "kind"],
        "Failed templates of a theme, for which the built-in page or email was used.",
    ),
];

const PROCESS: &[Metric] = &[
    gauge("keyraft_build_info", &["version"], "Always 1. The label names the release."),
    gauge("process_resident_memory_bytes", &[], "The memory of the process that is in RAM. Linux only."),
    gauge("process_cpu_seconds_total", &[], "The processor time that the process has used. Linux only."),
    gauge("process_open_fds", &[], "Open files and sockets. Linux only."),
    gauge(
        "keyraft_loop_silent_seconds",
        &["loop"],
        "The time since a background task made progress. After five minutes, the liveness check fails.",
    ),
    counter("keyraft_loop_panics_total", &["loop"], "Panics of a background task, which is then restarted."),
    counter(
        "keyraft_job_rounds_total",
        &["job", "outcome"],
        "Rounds of the jobs that one node runs for the cluster: `done`, `failed` or `panicked`.",
    ),
];

const CLUSTER_MEMBERSHIP: &[Metric] = &[
    gauge("keyraft_cluster_ready", &[], "1 while the node can serve."),
    gauge("keyraft_cluster_has_leader", &[], "1 while the node hears from a leader that has a majority."),
    gauge("keyraft_cluster_is_leader", &[], "1 on the leader."),
    gauge("keyraft_cluster_members", &[], "Voters and learners."),
    gauge("keyraft_cluster_voters", &[], "Members that vote."),
    gauge("keyraft_cluster_healthy_voters", &[], "Voters that are healthy, as this node sees them."),
    gauge(
        "keyraft_cluster_can_lose",
        &[],
        "Voters that may still fail without a loss of the quorum, as this node sees it.",
    ),
    gauge(
        "keyraft_cluster_can_lose_zone",
        &[],
        "1 if the quorum would survive the loss of any one zone. It is reported once the nodes are in several zones.",
    ),
    gauge("keyraft_cluster_term", &[], "The Raft term."),
    gauge("keyraft_cluster_epoch", &[], "The epoch, which rises when the cluster forms again."),
    counter(
        "keyraft_cluster_elections_total",
        &[],
        "Terms with a new leader that this node has seen after its first, including planned transfers.",
    ),
    gauge(
        "keyraft_cluster_clock_offset_seconds",
        &[],
        "The difference between this node's clock and those of its peers.",
    ),
    counter(
        "keyraft_cluster_clock_alarms_total",
        &[],
        "Times that this node's clock went so far off its peers' that it may not lead.",
    ),
    gauge(
        "keyraft_cluster_certificate_expiry_seconds",
        &[],
        "The Unix time at which the certificate for connections to peers expires.",
    ),
    counter(
        "keyraft_cluster_turned_away_total",
        &[],
        "Connections to the cluster port that were closed because too many were open.",
    ),
];

const RAFT_LOG: &[Metric] = &[
    histogram("keyraft_cluster_append_seconds", &[], "The time until appended entries are synced to disk."),
    gauge("keyraft_cluster_commit_lag", &[], "Entries in this node's log that it has not applied."),
    gauge(
        "keyraft_cluster_apply_lag",
        &[],
        "Entries that the cluster has committed and this node has not applied.",
    ),
    counter(
        "keyraft_session_commands_total",
        &[],
        "Commands for sessions, codes and markers that requests on this node proposed.",
    ),
    counter(
        "keyraft_change_commands_total",
        &[],
        "Commands with cache invalidations that this node proposed.",
    ),
    counter(
        "keyraft_cluster_confirmed_reads_total",
        &[],
        "Reads for which this node had the leader confirm that its state is current.",
    ),
    counter(
        "keyraft_cluster_lease_expiry_waits_total",
        &[],
        "Times that this node, as leader, held back the answer to a logout or revocation until an unresponsive \
         node's read lease expired.",
    ),
    counter(
        "keyraft_session_background_touches_total",
        &[],
        "Uses of sessions that this node recorded after its response.",
    ),
    counter("keyraft_cluster_forwarded_total", &[], "Commands that this node forwarded to the leader."),
    counter(
        "keyraft_cluster_snapshots_total",
        &["outcome"],
        "Snapshots that were `written`, `installed` from the leader, or `failed` while they were written \
         or received.",
    ),
    gauge(
        "keyraft_cluster_snapshot_duration_seconds",
        &[],
        "The time that this node took to write its last snapshot.",
    ),
    gauge("keyraft_cluster_snapshot_bytes", &[], "The size of the current snapshot."),
    gauge(
        "keyraft_cluster_time_offset_seconds",
        &[],
        "The cluster's time, which tokens carry, minus this node's clock.",
    ),
    counter(
        "keyraft_cluster_denied_entries_total",
        &[],
        "Times that a peer rejected an entry that it had acknowledged, which means that its disk lost \
         data.",
    ),
    counter(
        "keyraft_cluster_unknown_commands_total",
        &[],
        "Entries that this release cannot decode. The node stops at the first.",
    ),
    counter(
        "keyraft_cluster_command_panics_total",
        &[],
        "Commands that panicked and left the state unchanged.",
    ),
];

const SESSIONS: &[Metric] = &[
    gauge("keyraft_cluster_entries", &["map"], "The objects in each replicated map."),
    gauge(
        "keyraft_cluster_bytes",
        &["map"],
        "The estimated memory of each replicated map. Their sum counts against the limit.",
    ),
    gauge("keyraft_cluster_state_limit_bytes", &[], "The limit of that memory, `cluster.max_state_mib`."),
    counter(
        "keyraft_cluster_refused_full_total",
        &[],
        "Commands that were refused because the memory, or a realm's share of it, was full.",
    ),
    counter(
        "keyraft_cluster_evicted_total",
        &[],
        "Objects that were evicted from memory, counted on the leader.",
    ),
    counter(
        "keyraft_cluster_session_loads_total",
        &["result"],
        "Sessions that were looked for in the database: `found`, `absent` or `failed`.",
    ),
    counter(
        "keyraft_cluster_rows_refused_total",
        &["why"],
        "Session rows in the database that were not loaded because they are invalid.",
    ),
    gauge("keyraft_cluster_dirty", &[], "Rows that wait to be written to the database, on the leader."),
    gauge("keyraft_cluster_flush_lag_seconds", &[], "The age of the oldest of those rows, on the leader."),
    counter(
        "keyraft_cluster_rows_written_total",
        &[],
        "Rows that this node wrote to the database as the leader.",
    ),
    gauge(
        "keyraft_cluster_rows_set_aside",
        &[],
        "Rows that the database rejects and that stay in memory, on the leader.",
    ),
    counter(
        "keyraft_cluster_database_restored_total",
        &[],
        "Times that the leader found the database older than what it had written, as after a failover or a \
         restore.",
    ),
    gauge(
        "keyraft_cluster_resync",
        &[],
        "1 while all rows are written again. Sessions that are not in memory get 503 meanwhile.",
    ),
    counter("keyraft_rows_reaped_total", &[], "Expired session rows that were deleted from the database."),
    gauge(
        "keyraft_expired_rows_lag_seconds",
        &[],
        "The time that the oldest expired session row has waited while this node works off a backlog.",
    ),
];

const DATABASE_AND_CACHES: &[Metric] = &[
    gauge("keyraft_db_pool_connections", &["state"], "Open connections to the database: `in_use` or `idle`."),
    gauge("keyraft_db_pool_max_connections", &[], "The limit of those connections."),
    counter(
        "keyraft_database_away_total",
        &[],
        "Reads that failed because the database was unavailable and no cache had the answer.",
    ),
    gauge(
        "keyraft_db_table_rows",
        &["table"],
        "The database's estimate of a table's rows, read every 15 minutes. Not on SQLite.",
    ),
    gauge(
        "keyraft_db_table_bytes",
        &["table"],
        "The size of a table with its indexes, read every 15 minutes. Only on PostgreSQL.",
    ),
    counter(
        "keyraft_cache_lookups_total",
        &["cache", "result"],
        "Lookups of `realms`, `clients` and `users` in memory: `hit` or `miss`.",
    ),
    counter(
        "keyraft_changes_left_behind_total",
        &[],
        "Changes whose cache invalidation was published late, because the node that made them did not \
         publish it.",
    ),
    gauge(
        "keyraft_disk_cache_complete",
        &[],
        "1 when the scan that fills the disk cache has finished. Not on SQLite.",
    ),
    counter(
        "keyraft_disk_cache_lookups_total",
        &["result"],
        "Lookups in the disk cache, mostly while the database is slow or unavailable: `hit`, `peer` if \
         another node had the entry, or `miss`.",
    ),
    counter(
        "keyraft_disk_cache_writes_total",
        &["outcome"],
        "Entities that were offered to the disk cache: `written`, `no_room` or `failed`.",
    ),
    counter(
        "keyraft_disk_cache_evicted_bytes_total",
        &[],
        "Bytes that were deleted from the disk cache to keep the reserve free.",
    ),
];

const DISK: &[Metric] = &[
    gauge("keyraft_disk_size_bytes", &[], "The size of the volume that holds the Raft log."),
    gauge("keyraft_disk_free_bytes", &[], "Its free bytes."),
    gauge("keyraft_disk_reserve_bytes", &[], "The free bytes that the disk cache leaves to the Raft log."),
    gauge(
        "keyraft_disk_size_inodes",
        &[],
        "The inodes of that volume, if its file system has a fixed number.",
    ),
    gauge("keyraft_disk_free_inodes", &[], "Its free inodes."),
    gauge("keyraft_disk_reserve_inodes", &[], "The free inodes that the disk cache leaves to the Raft log."),
    gauge(
        "keyraft_data_folder_bytes",
        &["part"],
        "The bytes of each part of the data folder, measured every 15 minutes.",
    ),
    gauge(
        "keyraft_data_folder_inodes",
        &["part"],
        "The files and folders of each part, measured every 15 minutes.",
    ),
];

const EVENTS_AND_INTEGRATIONS: &[Metric] = &[
    counter(
        "keyraft_events_dropped_total",
        &[],
        "User events that were dropped because the queue to the database was full.",
    ),
    counter("keyraft_events_pruned_total", &[], "Expired user and admin events that were deleted."),
    counter(
        "keyraft_event_emails_total",
        &["outcome"],
        "Emails about events: `sent`, `failed`, `limited` or `dropped`.",
    ),
    counter("keyraft_webhook_messages_queued_total", &[], "Webhook messages that were written for events."),
    counter(
        "keyraft_webhook_attempts_total",
        &["outcome"],
        "Webhook requests: `delivered`, `throttled`, `retried` or `failed`.",
    ),
    counter("keyraft_webhook_messages_dropped_total", &[], "Pending webhook messages that a limit deleted."),
    counter(
        "keyraft_provisioning_attempts_total",
        &["outcome"],
        "Attempts to provision a user or a group: `delivered`, `throttled`, `retried` or `failed`.",
    ),
    counter("keyraft_provisioning_holds_total", &[], "Reconciliations that held their removals back."),
    counter(
        "keyraft_hook_calls_total",
        &["kind", "outcome"],
        "Calls of hooks: `answered`, or the reason of the failure.",
    ),
    histogram("keyraft_hook_call_seconds", &["kind"], "The duration of those calls."),
    counter(
        "keyraft_script_calls_total",
        &["script", "outcome"],
        "Calls of scripts: `ok`, `exception`, `timeout`, `memory`, `busy` or `unavailable`.",
    ),
    counter(
        "keyraft_user_job_rows_total",
        &["outcome"],
        "Rows of imports and bulk actions: `created`, `done`, `skipped` or `failed`.",
    ),
    counter(
        "keyraft_workflow_steps_total",
        &["step", "outcome"],
        "Attempts of workflow steps: `done`, `skipped`, `throttled` or `failed`.",
    ),
    counter(
        "keyraft_workflow_stops_total",
        &[],
        "Minutes in which a saved workflow had work and was stopped.",
    ),
    counter("keyraft_workflow_loops_total", &[], "Workflow runs that the limit on loops did not start."),
];
