//! The inputs for identity providers and their mappers.

use keyraft_model::{Attributes, JsonObject, OrganizationId};
use keyraft_realm::representation::input::{AttributesInput, Input};
use serde::{Deserialize, Serialize};

/// The input for creating or replacing an identity provider.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are those of Keycloak's IdentityProviderRepresentation")]
pub struct IdentityProviderInput {
    pub alias: Option<String>,
    pub display_name: Option<String>,
    pub internal_id: Option<String>,
    pub provider_id: Option<String>,
    pub enabled: Option<bool>,
    pub trust_email: Option<bool>,
    pub store_token: Option<bool>,
    pub add_read_token_role_on_create: Option<bool>,
    pub authenticate_by_default: Option<bool>,
    pub link_only: Option<bool>,
    pub hide_on_login: Option<bool>,
    pub first_broker_login_flow_alias: Option<String>,
    pub post_broker_login_flow_alias: Option<String>,
    pub organization_id: Option<OrganizationId>,
    pub config: Option<AttributesInput>,
    /// The fields that Keyraft does not read.
    #[serde(flatten)]
    pub extra: JsonObject,
}

impl Input for IdentityProviderInput {
    const CLASS: &'static str = "IdentityProviderRepresentation";
}

impl IdentityProviderInput {
    /// The configuration value with that key.
    pub(super) fn config(&self, key: &str) -> Option<&str> {
        self.config.as_ref()?.0.get(key)?.as_deref()
    }
}

/// The input for creating or replacing a mapper of an identity provider.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are those of Keycloak's IdentityProviderMapperRepresentation")]
pub struct IdentityProviderMapperInput {
    pub id: Option<String>,
    pub name: Option<String>,
    pub identity_provider_alias: Option<String>,
    pub identity_provider_mapper: Option<String>,
    pub config: Option<AttributesInput>,
}

impl Input for IdentityProviderMapperInput {
    const CLASS: &'static str = "IdentityProviderMapperRepresentation";
}

/// The entries of a configuration that are neither `null` nor empty.
pub(super) fn filled(config: Option<&AttributesInput>) -> Attributes {
    let mut config = config.map_or_default(AttributesInput::to_attributes);
    config.retain(|_, value| !value.is_empty());
    config
}
