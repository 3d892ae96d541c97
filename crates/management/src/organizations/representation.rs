//! Builds Keycloak's `OrganizationRepresentation`, for the admin API and for admin events.

use keyraft_model::Organization;
use keyraft_realm::representation::organization::OrganizationRepresentation;
use serde_json::{Value, json};

/// One organization, with its attributes unless `brief` is set.
pub fn representation(organization: &Organization, brief: bool) -> Value {
    let form = if brief { OrganizationRepresentation::brief } else { OrganizationRepresentation::full };
    json!(form(organization))
}
