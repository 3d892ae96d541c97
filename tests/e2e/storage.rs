//! The database and the Raft log: outages, crashes, backups and stored formats.

pub(crate) mod backup;
pub(crate) mod bad_rows;
pub(crate) mod crash;
pub(crate) mod database_settings;
pub(crate) mod distant_database;
pub(crate) mod formats;
pub(crate) mod full_volume;
pub(crate) mod outage;
pub(crate) mod pgbouncer;
pub(crate) mod raft_command_counts;
pub(crate) mod restore_without_log;
