//! Identity brokering: signing in through an upstream identity provider.

pub(crate) mod logins;
pub mod mappers;
mod sessions;
mod upstream;
mod users;
