//! The caller of an operation, its permissions, and the admin events of its changes.

pub mod actor;
pub mod audit;
pub(crate) mod deletion;
pub mod fine_grained;
pub mod memberships;
mod named_users;
pub mod names;
pub mod new_client;
pub mod workflows;
