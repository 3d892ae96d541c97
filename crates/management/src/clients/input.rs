//! The inputs for creating and changing a client.

use indexmap::IndexMap;
use keyraft_model::JsonObject;
use keyraft_realm::representation::input::{AttributesInput, Input, List};
use serde::{Deserialize, Serialize};

use crate::mappers::MapperInput;

/// The input for creating or updating a client. An update keeps the stored value of each absent field.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are those of Keycloak's ClientRepresentation")]
pub struct ClientInput {
    pub id: Option<String>,
    pub client_id: Option<String>,
    pub name: Option<String>,
    pub description: Option<String>,
    #[serde(rename = "type")]
    pub kind: Option<String>,
    pub root_url: Option<String>,
    pub admin_url: Option<String>,
    pub base_url: Option<String>,
    pub surrogate_auth_required: Option<bool>,
    pub enabled: Option<bool>,
    pub always_display_in_console: Option<bool>,
    pub client_authenticator_type: Option<String>,
    pub secret: Option<String>,
    pub redirect_uris: Option<List<String>>,
    pub web_origins: Option<List<String>>,
    pub not_before: Option<i64>,
    pub bearer_only: Option<bool>,
    pub consent_required: Option<bool>,
    pub standard_flow_enabled: Option<bool>,
    pub implicit_flow_enabled: Option<bool>,
    pub direct_access_grants_enabled: Option<bool>,
    pub service_accounts_enabled: Option<bool>,
    pub authorization_services_enabled: Option<bool>,
    pub direct_grants_only: Option<bool>,
    pub public_client: Option<bool>,
    pub frontchannel_logout: Option<bool>,
    pub protocol: Option<String>,
    /// The attributes to set; `null` or an empty value removes one.
    pub attributes: Option<AttributesInput>,
    /// Flow ids by binding; `null` or an empty id removes an override.
    pub authentication_flow_binding_overrides: Option<AttributesInput>,
    pub full_scope_allowed: Option<bool>,
    pub node_re_registration_timeout: Option<i64>,
    pub registered_nodes: Option<IndexMap<String, Option<i64>>>,
    /// All mappers.
    pub protocol_mappers: Option<List<MapperInput>>,
    /// Scope names, for a new client only.
    pub default_client_scopes: Option<List<String>>,
    /// Scope names, for a new client only.
    pub optional_client_scopes: Option<List<String>>,
    /// The fields that are only recorded in the admin event.
    #[serde(flatten)]
    pub extra: JsonObject,
}

keyraft_model::redacted_debug!(ClientInput: client_id);

impl Input for ClientInput {
    const CLASS: &'static str = "ClientRepresentation";
}

/// A JSON Merge Patch (RFC 7396) of a `ClientRepresentation`.
#[derive(Clone, Default)]
pub struct ClientPatch(pub JsonObject);

keyraft_model::redacted_debug!(ClientPatch);
