//! The parts of `serverinfo` that describe SAML clients.

use keyraft_saml::installation::FORMATS;
use keyraft_wire::saml::uri;
use serde_json::{Value, json};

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
