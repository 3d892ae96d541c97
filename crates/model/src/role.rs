//! A role: a named permission of a realm or of one client.

use serde::{Deserialize, Serialize};

use crate::{ClientUuid, JsonObject, MultiAttributes, RoleId};

/// A role. `client` is set for a client's role.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Role {
    /// Its id.
    pub id: RoleId,
    /// Unique in the realm, or in its client.
    pub name: String,
    /// Its description; `${…}` is a message key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The client that it belongs to; `None` for a realm role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientUuid>,
    /// Custom attributes.
    pub attributes: MultiAttributes,
    /// Its direct composites.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub composites: Vec<RoleId>,
    /// Unknown fields, kept for export.
    #[serde(flatten)]
    pub extra: JsonObject,
}
