//! A client scope: a named bundle of protocol mappers and roles that clients share.

use serde::{Deserialize, Serialize};

use crate::{Attributes, HasSettings as _, JsonObject, ProtocolMapper, RoleId, ScopeId, scope_attribute};

/// A client scope, as Keycloak's `ClientScopeRepresentation`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are Keycloak's ClientScopeRepresentation members by name")]
pub struct ClientScope {
    pub id: ScopeId,
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protocol: Option<String>,
    pub attributes: Attributes,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub protocol_mappers: Vec<ProtocolMapper>,
    /// Its scope mappings: roles that a token may carry only with this scope. Not a field of the representation.
    #[serde(rename = "_scopeMappings", skip_serializing_if = "Vec::is_empty")]
    pub scope_mappings: Vec<RoleId>,
    /// Unknown fields, kept for export.
    #[serde(flatten)]
    pub extra: JsonObject,
}

impl ClientScope {
    /// The attribute of that name, when it is set and not empty.
    pub fn attribute(&self, name: impl AsRef<str>) -> Option<&str> {
        self.attributes.get(name.as_ref()).map(String::as_str).filter(|text| !text.is_empty())
    }

    /// Whether its name appears in the `scope` of tokens (`include.in.token.scope`; default true).
    pub fn is_in_token_scope(&self) -> bool {
        self.setting(scope_attribute::INCLUDE_IN_TOKEN_SCOPE)
    }

    /// Whether it is shown on the consent screen (`display.on.consent.screen`; default true).
    pub fn is_on_consent_screen(&self) -> bool {
        self.setting(scope_attribute::DISPLAY_ON_CONSENT_SCREEN)
    }
}
