//! User-Managed Access (UMA) 2.0: its discovery document, permission tickets and the protection API.

pub(crate) mod discovery;
pub(crate) mod permissions;
pub(crate) mod protection;
pub(crate) mod renewal;
pub(crate) mod ticket;
