//! Identity brokering: signing in through an upstream identity provider.

pub mod existing;
pub mod links;
pub(crate) mod logins;
pub mod mappers;
pub mod organizations;
mod tokens;
pub(crate) mod sessions;
pub(crate) mod upstream;
pub mod users;

pub use self::{sessions::UpstreamLogoutError, tokens::BrokerTokenError};
