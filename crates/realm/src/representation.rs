//! Reads, writes and merges Keycloak's JSON representations, for the admin API and for realm files.
//!
//! [`user`], [`client`], [`role`], [`group`] and [`organization`] each declare the type that responses and exports
//! serialize, with its fields in output order, and list the fields that the import and `apply` must not store.

pub mod client;
pub mod credentials;
pub mod group;
pub mod input;
pub(crate) mod java_order;
pub mod json;
pub mod merge;
pub mod merge_patch;
pub mod organization;
pub mod passwords;
pub mod role;
#[cfg(test)]
mod tests;
pub mod user;
pub mod yaml;

use keyraft_model::JsonObject;

/// Removes the fields that begin with an underscore, which are internal.
fn without_internal_fields(mut fields: JsonObject) -> JsonObject {
    fields.retain(|name, _| !name.starts_with('_'));
    fields
}
