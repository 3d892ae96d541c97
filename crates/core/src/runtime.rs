//! Spawns and supervises tasks, and reports overload.

pub mod overload;
pub mod spans;
pub mod supervised_tasks;
