//! The parts of `serverinfo` that describe SAML clients.

use keyraft_core::{
    admin::mappers::TYPES,
    realm::settings::mappers::{MAPPERS, MapperType, Protocol},
};
use keyraft_model::Setting;
use keyraft_saml::installation::FORMATS;
use keyraft_wire::saml::uri;
use serde_json::{Value, json};

/// The entry of `protocolMapperTypes`.
pub(super) fn mapper_types() -> Value {
    let describe = |id: &&str| {
        let kind = MapperType::find(MAPPERS, id)?;
        let Protocol::Saml { title, category, .. } = kind.detail else { return None };
        let properties: Value = kind.settings.iter().map(property).collect();
        Some(
            json!({"id": id, "name": title, "category": category, "helpText": "", "priority": 0, "properties": properties}),
        )
    };
    TYPES.iter().filter_map(describe).collect()
}

fn property(setting: &Setting) -> Value {
    crate::components::property(
        &Setting::text(setting.key, setting.key).kind(setting.kind).options(setting.options),
    )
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
