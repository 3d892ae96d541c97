//! Identity brokering: signing in through an upstream identity provider.

pub(crate) mod logins;
pub mod mappers;
pub mod organizations;
mod sessions;
mod upstream;
pub mod users;
