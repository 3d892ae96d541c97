//! Authorization services: the resource servers of clients, which `keyraft_authz` evaluates.

pub(crate) mod quota;
pub mod representation;
pub mod requester;
pub mod requests;
pub mod resource_servers;
pub mod script_policies;

/// The role with which a resource server registers its resources.
pub const PROTECTION: &str = "uma_protection";
