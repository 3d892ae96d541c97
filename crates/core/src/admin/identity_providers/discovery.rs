//! Derives an identity provider's configuration from its discovery document (OpenID Connect Discovery 1.0 section 3)
//! or its SAML metadata.

use keyraft_model::{JsonObject, UnixMs};
use serde_json::{Value, json};

use crate::{
    Error, Field, RealmView,
    admin::Administration,
    identity::actor::{Actor, Resource},
    realm::admin_roles::Permission,
    representation::merge::invalid,
    services::outbound::UrlSource,
};

/// The document's fields and their configuration keys.
const FIELDS: [(&str, &str); 7] = [
    ("userinfo_endpoint", "userInfoUrl"),
    ("introspection_endpoint", "tokenIntrospectionUrl"),
    ("token_endpoint", "tokenUrl"),
    ("authorization_endpoint", "authorizationUrl"),
    ("jwks_uri", "jwksUrl"),
    ("end_session_endpoint", "logoutUrl"),
    ("issuer", "issuer"),
];

/// The configuration keys that an `oauth2` provider does not have.
const OPENID_KEYS: [&str; 4] = ["jwksUrl", "logoutUrl", "useJwksUrl", "validateSignature"];

impl Administration<'_> {
    /// Fetches the metadata of an identity provider, and returns the configuration that it describes.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::Invalid`] with the field `fromUrl` if the request fails, or as [`parse`].
    pub async fn discover_provider_config(
        &self,
        actor: &Actor,
        realm: &RealmView,
        provider_id: &str,
        url: &str,
    ) -> Result<JsonObject, Error> {
        actor.require(realm, Permission::ManageIdentityProviders, Resource::Realm)?;
        let fetched = self.outbound.get(url, UrlSource::Administrator).await;
        let document = fetched
            .map_err(|error| invalid("fromUrl", format!("The metadata could not be fetched: {error}")))?;
        let mut config = parse(provider_id, &document, self.sessions.view().await?.now())?;
        config.insert("metadataDescriptorUrl".to_owned(), url.into());
        Ok(config)
    }
}

/// The configuration that a metadata document describes. It is empty unless the type is OpenID Connect, OAuth 2 or SAML.
///
/// # Errors
/// [`Error::Invalid`] with the field `metadata` if the document is not JSON, or `samlMetadata` if it is no metadata.
pub fn parse(provider_id: &str, document: &[u8], now: UnixMs) -> Result<JsonObject, Error> {
    if provider_id == "saml" {
        let config = super::saml::parse(document, now);
        return config.map_err(|error| {
            invalid(Field::SamlMetadata, format!("Cannot read the SAML metadata: {error}"))
        });
    }
    if !matches!(provider_id, "oidc" | "keycloak-oidc" | "oauth2") {
        return Ok(JsonObject::new());
    }
    let document: Value =
        serde_json::from_slice(document).map_err(|_| invalid(Field::Metadata, "Cannot parse the JSON"))?;
    let mut config = document.as_object().map(config).unwrap_or_default();
    if provider_id == "oauth2" {
        config.retain(|key, _| !OPENID_KEYS.contains(&key.as_str()));
    }
    Ok(config)
}

/// Converts a discovery document to Keycloak's configuration keys.
fn config(document: &JsonObject) -> JsonObject {
    let mut config = JsonObject::new();
    for (from, to) in FIELDS {
        let text = document.get(from).and_then(Value::as_str).filter(|text| !text.is_empty());
        config.extend(text.map(|text| (to.to_owned(), json!(text))));
    }
    if config.contains_key("jwksUrl") {
        config.insert("validateSignature".into(), json!("true"));
        config.insert("useJwksUrl".into(), json!("true"));
    }
    config
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discovery_document_is_converted_to_a_configuration() {
        let read = |document: Value| Value::from(config(document.as_object().expect("an object")));

        assert_eq!(read(json!({"issuer": "https://i", "x": 1})), json!({"issuer": "https://i"}));
        assert_eq!(read(json!({"jwks_uri": "https://j"}))["validateSignature"], "true");
        let oauth2 =
            parse("oauth2", br#"{"jwks_uri": "https://j", "token_endpoint": "https://t"}"#, UnixMs(0));
        assert_eq!(Value::from(oauth2.expect("parses")), json!({"tokenUrl": "https://t"}));
    }
}
