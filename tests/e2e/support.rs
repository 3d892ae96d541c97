//! The servers, clients and builders that the tests of several subjects share.

pub(crate) mod flow_builders;
pub(crate) mod forge;
pub(crate) mod forgeries;
pub(crate) mod jwt_grant_issuer;
#[path = "../fixtures/leaves.rs"]
pub(crate) mod leaves;
pub(crate) mod server;
pub(crate) mod shop;
