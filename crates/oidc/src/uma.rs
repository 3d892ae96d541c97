//! User-Managed Access (UMA) 2.0: its discovery document, permission tickets and the protection API.

pub(crate) mod protection;
