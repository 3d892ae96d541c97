//! A group: users who share roles and attributes.

use serde::{Deserialize, Serialize};

use crate::{GroupId, JsonObject, MultiAttributes, RoleId};

/// A group; its path follows from its parents' names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Group {
    /// Its id.
    pub id: GroupId,
    /// Unique among its siblings.
    pub name: String,
    /// Its description.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Its parent; `None` for a top-level group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<GroupId>,
    /// Custom attributes, which mappers may put into its members' tokens.
    pub attributes: MultiAttributes,
    /// Roles that every member holds, realm and client roles alike.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<RoleId>,
    /// Unknown fields, kept for export.
    #[serde(flatten)]
    pub extra: JsonObject,
}
