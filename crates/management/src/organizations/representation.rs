//! The input for organizations, and their representation in the admin API and in admin events.

use keyraft_model::{JsonObject, Organization};
use keyraft_realm::representation::{
    input::{Input, List, MultiAttributesInput},
    organization::OrganizationRepresentation,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The input for creating or replacing an organization.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OrganizationInput {
    /// The name, which is required.
    pub name: Option<String>,
    /// The alias (default: the name). It cannot be changed.
    pub alias: Option<String>,
    /// Whether the organization is enabled (default: true).
    pub enabled: Option<bool>,
    /// The description.
    pub description: Option<String>,
    /// The URL that members are sent to after they join.
    pub redirect_url: Option<String>,
    /// All attributes; `None` keeps the stored ones.
    pub attributes: Option<MultiAttributesInput>,
    /// All email domains.
    pub domains: Option<List<DomainInput>>,
    /// The fields that are only recorded in the admin event.
    #[serde(flatten)]
    pub extra: JsonObject,
}

impl Input for OrganizationInput {
    const CLASS: &'static str = "OrganizationRepresentation";
}

/// An email domain of an organization.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DomainInput {
    /// The domain name, which is required.
    pub name: Option<String>,
    /// Whether its ownership is verified (default: false).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verified: Option<bool>,
}

/// Builds Keycloak's `OrganizationRepresentation`. A brief one has no attributes.
pub fn representation(organization: &Organization, brief: bool) -> Value {
    let mut shown = OrganizationRepresentation::brief(organization);
    shown.attributes = (!brief).then_some(&organization.attributes);
    json!(shown)
}
