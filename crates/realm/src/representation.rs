//! Reads and merges Keycloak's JSON representations, for the admin API and for realm files.

pub mod credentials;
pub mod input;
pub(crate) mod java_order;
pub mod json;
pub mod merge;
pub mod merge_patch;
pub mod passwords;
pub mod yaml;
