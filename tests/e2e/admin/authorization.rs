//! Authorization services, UMA and fine-grained admin permissions.

mod admin_api;
mod admin_lifecycle;
mod admin_matrix;
pub(crate) mod delegation;
mod lifecycle;
mod photos;
mod protection;
mod recorded;
mod script_policies;
mod sharing;
mod transfer;
pub(crate) mod uma_grant;
