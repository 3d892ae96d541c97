//! Authorization services: the resource servers of clients, which `keyraft_authz` evaluates.

mod quota;
pub mod representation;
pub mod requester;
pub mod requests;
pub(crate) mod resource_servers;
pub mod sharing;
