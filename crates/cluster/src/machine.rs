//! The state machine: applies log entries in order, deterministically on every node.
//!
//! Each entry carries its time; `clock = max(clock, time)` is part of the state and the only clock here. A command is
//! first decided (`maps`, pure, under `catch_unwind`) and only then changes the state, through [`change::Change`]s.
//! Each entry also drops a bounded number of expired objects, so that no entry takes long. Nothing here reads a clock,
//! generates random numbers or iterates in a nondeterministic order.

mod alter;
pub(crate) mod change;
pub(crate) mod changes;
mod code_usage;
pub(crate) mod counters;
pub(crate) mod dirty;
pub(crate) mod entry;
pub(crate) mod eviction;
pub(crate) mod fences;
pub(crate) mod image;
pub(crate) mod journal;
mod lost_rows;
pub(crate) mod names;
pub(crate) mod origins;
pub(crate) mod packed;
mod postpone;
mod recent_loads;
pub(crate) mod record;
mod reloads;
pub(crate) mod rows;
pub(crate) mod skips;
pub(crate) mod slot;
mod sorted;
pub(crate) mod state;
pub(crate) mod sweep;
pub(crate) mod usage;

#[cfg(test)]
mod tests;

pub(crate) use entry::{Body, Entry};
pub(crate) use state::State;
