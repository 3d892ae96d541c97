//! Identity brokering: signing in through an upstream identity provider.

pub mod links;
pub(crate) mod logins;
pub mod mappers;
mod tokens;
pub mod organizations;
pub(crate) mod sessions;
mod upstream;
pub mod users;

pub use self::{sessions::UpstreamLogoutError, tokens::BrokerTokenError};
