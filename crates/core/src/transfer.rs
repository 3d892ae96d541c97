//! Reads and writes Keycloak's representations: import, export and the contents of a new realm.

pub mod bootstrap;
pub mod export;
pub mod import;
pub(crate) mod java_order;
pub mod json;
pub mod realm_data;
pub mod realm_defaults;
