//! Organizations: their claims, their invitations, and the pages where customers run them.

pub(crate) mod claims;
pub(crate) mod invitations;
pub(crate) mod self_service;
