//! The conditions under which a SAML mapper of a known type runs.

use keyraft_model::ProtocolMapper;

use super::bounds;

/// Explains why a mapper does not run: it exceeds a limit or lacks a required setting.
pub fn defect(mapper: &ProtocolMapper) -> Option<String> {
    let required: &[&str] = match mapper.protocol_mapper.as_str() {
        "saml-user-attribute-mapper" | "saml-user-property-mapper" => &["attribute.name", "user.attribute"],
        "saml-user-session-note-mapper" => &["attribute.name", "note"],
        "saml-group-membership-mapper" | "saml-hardcode-attribute-mapper" | "saml-role-list-mapper" => {
            &["attribute.name"]
        }
        "saml-hardcode-role-mapper" => &["role"],
        "saml-role-name-mapper" => &["role", "new.role.name"],
        _ => &[],
    };
    let missing = || required.iter().find(|key| mapper.config(key).is_none());
    bounds::excess(mapper).or_else(|| missing().map(|key| format!("{key} is empty")))
}

/// Whether assertions that this mapper applies to must be refused, because it would have renamed a role and cannot.
///
/// As in Keycloak, a role name mapper without a new name leaves the role's name as it is.
pub fn blocks_assertions(mapper: &ProtocolMapper) -> bool {
    mapper.protocol == "saml"
        && mapper.protocol_mapper == "saml-role-name-mapper"
        && bounds::excess(mapper).is_some()
}
