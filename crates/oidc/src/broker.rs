//! The endpoints below `/realms/{realm}/broker/{alias}` that clients call.

pub(crate) mod link;
pub(crate) mod token;
pub(crate) mod token_v2;

use serde::Deserialize;

/// The provider in the path.
#[derive(Debug, Deserialize)]
pub(crate) struct ProviderPath {
    alias: String,
}
