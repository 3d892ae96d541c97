//! Identity brokering: signing in through an upstream identity provider.

pub mod assertions;
pub mod customer;
pub mod defects;
pub mod exchange;
pub mod existing;
pub mod home_discovery;
pub mod links;
pub(crate) mod logins;
pub mod mappers;
pub mod organizations;
pub mod saml;
pub mod sessions;
pub mod tokens;
pub mod upstream;
pub mod users;

pub use self::{
    defects::defects,
    sessions::{SamlSession, UpstreamLogoutError, UpstreamVisit, is_brokered},
    tokens::BrokerTokenError,
};
