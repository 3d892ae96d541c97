//! The parts of `serverinfo` that describe SAML clients.

use keyraft_model::JsonObject;
use keyraft_saml::installation::FORMATS;
use keyraft_wire::saml::uri;
use serde_json::{Value, json};

const STATEMENT: &str = "AttributeStatement Mapper";

/// The id, name, category and configuration keys of each mapper type.
const MAPPER_TYPES: [(&str, &str, &str, &str); 14] = [
    (
        "saml-audience-mapper",
        "Audience",
        "Audience mapper",
        "included.client.audience included.custom.audience",
    ),
    ("saml-audience-resolve-mapper", "Audience Resolve", "Audience mapper", ""),
    ("saml-authn-context-class-ref-mapper", "AuthnContextClassRef mapper", "AuthnContextClassRef mapper", ""),
    (
        "saml-group-membership-mapper",
        "Group list",
        "Group Mapper",
        "attribute.name friendly.name attribute.nameformat single full.path",
    ),
    (
        "saml-hardcode-attribute-mapper",
        "Hardcoded attribute",
        STATEMENT,
        "friendly.name attribute.name attribute.nameformat attribute.value",
    ),
    ("saml-hardcode-role-mapper", "Hardcoded role", STATEMENT, "role"),
    (
        "saml-organization-group-membership-mapper",
        "Organization Group Membership",
        STATEMENT,
        "addGroupRoleMappings",
    ),
    ("saml-organization-membership-mapper", "Organization Membership", STATEMENT, ""),
    (
        "saml-role-list-mapper",
        "Role list",
        "Role Mapper",
        "attribute.name friendly.name attribute.nameformat single",
    ),
    ("saml-role-name-mapper", "Role Name Mapper", "Role Mapper", "role new.role.name"),
    (
        "saml-user-attribute-mapper",
        "User Attribute",
        STATEMENT,
        "user.attribute friendly.name attribute.name attribute.nameformat aggregate.attrs",
    ),
    (
        "saml-user-attribute-nameid-mapper",
        "User Attribute Mapper For NameID",
        "NameID Mapper",
        "mapper.nameid.format user.attribute",
    ),
    (
        "saml-user-property-mapper",
        "User Property",
        STATEMENT,
        "user.attribute friendly.name attribute.name attribute.nameformat",
    ),
    (
        "saml-user-session-note-mapper",
        "User Session Note",
        STATEMENT,
        "note friendly.name attribute.name attribute.nameformat",
    ),
];

/// The entry of `protocolMapperTypes`.
pub(super) fn mapper_types() -> Value {
    let types = MAPPER_TYPES.iter().map(|(id, name, category, keys)| {
        let properties: Value = keys.split_whitespace().map(property).collect();
        json!({"id": id, "name": name, "category": category, "helpText": "", "priority": 0, "properties": properties})
    });
    types.collect()
}

/// Describes a configuration key, whose type is the same in every mapper.
fn property(key: &str) -> Value {
    let (kind, options): (&str, &[&str]) = match key {
        "attribute.nameformat" => ("List", &["Basic", "URI Reference", "Unspecified"]),
        "mapper.nameid.format" => (
            "List",
            &[uri::NAME_ID_UNSPECIFIED, uri::NAME_ID_EMAIL, uri::NAME_ID_PERSISTENT, uri::NAME_ID_TRANSIENT],
        ),
        "single" | "full.path" | "aggregate.attrs" | "addGroupRoleMappings" => ("boolean", &[]),
        "included.client.audience" => ("ClientList", &[]),
        "role" => ("Role", &[]),
        "user.attribute" => ("UserProfileAttributeList", &[]),
        _ => ("String", &[]),
    };
    let mut shown = JsonObject::new();
    shown.extend(
        [("name", key), ("label", key), ("type", kind)].map(|(name, text)| (name.to_owned(), json!(text))),
    );
    if !options.is_empty() {
        shown.insert("options".to_owned(), json!(options));
    }
    crate::components::property(&shown)
}

/// The entry of `clientInstallations`.
pub(super) fn installations() -> Value {
    let formats = FORMATS.iter().map(|format| {
        json!({
            "id": format.id,
            "protocol": "saml",
            "downloadOnly": format.is_binary,
            "displayType": format.name,
            "helpText": "",
            "filename": format.filename,
            "mediaType": format.media_type,
        })
    });
    formats.collect()
}

/// The entry of `builtinProtocolMappers`: mappers that can be added as they are.
pub(super) fn built_in_mappers() -> Value {
    let mapper = |name: &str, kind: &str, config: Value| json!({"name": name, "protocol": "saml", "protocolMapper": kind, "consentRequired": false, "config": config});
    let x500 = |name: &str, property: &str, oid: &str| {
        let config = json!({
            "attribute.nameformat": uri::ATTRIBUTE_URI,
            "user.attribute": property,
            "friendly.name": name,
            "attribute.name": format!("urn:oid:{oid}"),
        });
        mapper(&format!("X500 {name}"), "saml-user-property-mapper", config)
    };
    let roles = json!({"single": "false", "attribute.nameformat": "Basic", "attribute.name": "Role"});
    json!([
        x500("email", "email", "1.2.840.113549.1.9.1"),
        mapper("role list", "saml-role-list-mapper", roles),
        mapper("organization", "saml-organization-membership-mapper", json!({})),
        mapper("AuthnContextClassRef", "saml-authn-context-class-ref-mapper", json!({})),
        x500("givenName", "firstName", "2.5.4.42"),
        x500("surname", "lastName", "2.5.4.4"),
    ])
}

#[cfg(test)]
mod tests {
    use keyraft_core::admin::mappers::TYPES;

    use super::*;

    #[test]
    fn every_saml_mapper_type_is_described() {
        let mut registered: Vec<&str> = TYPES.iter().copied().filter(|id| id.starts_with("saml-")).collect();
        registered.sort_unstable();
        assert_eq!(registered, MAPPER_TYPES.map(|(id, ..)| id));
    }
}
