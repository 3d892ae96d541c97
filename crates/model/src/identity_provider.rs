//! Identity providers and their mappers, which are stored inside their realm.

use serde::{Deserialize, Serialize};

use crate::{
    Attributes, JsonList, JsonObject, OrganizationId, Realm,
    json_list::{entries, lenient, lenient_map, parse},
};

/// An identity provider, as Keycloak's `IdentityProviderRepresentation`.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are those of Keycloak's IdentityProviderRepresentation")]
pub struct IdentityProvider {
    #[serde(deserialize_with = "lenient")]
    pub alias: String,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub internal_id: Option<String>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "String::is_empty")]
    pub provider_id: String,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub trust_email: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub store_token: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub add_read_token_role_on_create: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub authenticate_by_default: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub link_only: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub hide_on_login: Option<bool>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub first_broker_login_flow_alias: Option<String>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub post_broker_login_flow_alias: Option<String>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub organization_id: Option<OrganizationId>,
    #[serde(deserialize_with = "lenient_map", skip_serializing_if = "Option::is_none")]
    pub config: Option<Attributes>,
    /// The fields that Keyraft stores but does not read.
    #[serde(flatten)]
    pub extra: JsonObject,
}

crate::redacted_debug!(IdentityProvider: alias, provider_id);

impl IdentityProvider {
    /// The field of a realm representation that lists its identity providers.
    pub const LIST: &str = "identityProviders";

    /// The key of the client secret in `config`.
    pub const CLIENT_SECRET: &str = "clientSecret";

    /// The keys of `config` that hold secrets.
    pub const SECRETS: [&str; 2] = [Self::CLIENT_SECRET, "signingKey"];

    /// The identity providers of a realm representation, for changing them.
    pub fn list_in(representation: &mut JsonObject) -> JsonList<'_, Self> {
        JsonList::new(representation, Self::LIST)
    }

    /// Whether the provider is enabled, which is the default.
    pub fn is_enabled(&self) -> bool {
        self.enabled.unwrap_or(true)
    }

    /// The configuration value with that key.
    pub fn config(&self, key: impl AsRef<str>) -> Option<&str> {
        self.config.as_ref()?.get(key.as_ref()).map(String::as_str)
    }

    /// Whether the provider is linked to that organization.
    pub fn belongs_to(&self, organization: &OrganizationId) -> bool {
        self.organization_id.as_ref() == Some(organization)
    }

    /// The alias of its first broker login flow: its own, or else the realm's.
    pub fn first_login_flow<'a>(&'a self, realm: &'a Realm) -> &'a str {
        let own = self.first_broker_login_flow_alias.as_deref().filter(|alias| !alias.is_empty());
        own.unwrap_or(&realm.first_broker_login_flow)
    }

    /// Whether the flow with that alias is the provider's first login flow or post login flow.
    pub fn uses_flow(&self, alias: &str) -> bool {
        [&self.first_broker_login_flow_alias, &self.post_broker_login_flow_alias]
            .into_iter()
            .any(|flow| flow.as_deref() == Some(alias))
    }
}

/// A mapper of an identity provider, as Keycloak's `IdentityProviderMapperRepresentation`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are those of Keycloak's IdentityProviderMapperRepresentation")]
pub struct IdentityProviderMapper {
    /// Empty for a mapper that an earlier release imported without an id.
    #[serde(deserialize_with = "lenient", skip_serializing_if = "String::is_empty")]
    pub id: String,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub identity_provider_alias: Option<String>,
    #[serde(deserialize_with = "lenient", skip_serializing_if = "Option::is_none")]
    pub identity_provider_mapper: Option<String>,
    #[serde(deserialize_with = "lenient_map", skip_serializing_if = "Option::is_none")]
    pub config: Option<Attributes>,
    /// The fields that Keyraft stores but does not read.
    #[serde(flatten)]
    pub extra: JsonObject,
}

impl IdentityProviderMapper {
    /// The field of a realm representation that lists the mappers of all its identity providers.
    pub const LIST: &str = "identityProviderMappers";

    /// The configuration value with that key.
    pub fn config(&self, key: impl AsRef<str>) -> Option<&str> {
        self.config.as_ref()?.get(key.as_ref()).map(String::as_str)
    }

    /// Whether the mapper belongs to the identity provider with that alias.
    pub fn belongs_to(&self, alias: &str) -> bool {
        self.identity_provider_alias.as_deref() == Some(alias)
    }
}

impl Realm {
    /// The realm's identity providers, in stored order.
    pub fn identity_providers(&self) -> impl Iterator<Item = IdentityProvider> + use<'_> {
        entries(&self.extra, IdentityProvider::LIST).filter_map(parse)
    }

    /// The identity provider with that alias. The others are not parsed.
    pub fn identity_provider(&self, alias: &str) -> Option<IdentityProvider> {
        let entries = entries(&self.extra, IdentityProvider::LIST);
        entries.filter(|entry| entry["alias"].as_str().unwrap_or_default() == alias).find_map(parse)
    }

    /// The realm's identity providers, for changing them.
    pub fn identity_providers_mut(&mut self) -> JsonList<'_, IdentityProvider> {
        IdentityProvider::list_in(&mut self.extra)
    }

    /// The mappers of all identity providers, in stored order.
    pub fn identity_provider_mappers(&self) -> impl Iterator<Item = IdentityProviderMapper> + use<'_> {
        entries(&self.extra, IdentityProviderMapper::LIST).filter_map(parse)
    }

    /// The mappers of all identity providers, for changing them.
    pub fn identity_provider_mappers_mut(&mut self) -> JsonList<'_, IdentityProviderMapper> {
        JsonList::new(&mut self.extra, IdentityProviderMapper::LIST)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn realm() -> Realm {
        let odd = json!({"x": 1, "organizationId": "o", "enabled": "yes", "alias": "a", "config": {"n": null, "k": "v"}});
        serde_json::from_value(json!({"identityProviders": [null, 7, [], odd, {"alias": "b"}]})).unwrap()
    }

    #[test]
    fn malformed_entries_and_fields_are_skipped_on_reading() {
        let aliases: Vec<_> = realm().identity_providers().map(|provider| provider.alias).collect();
        assert_eq!(aliases, ["a", "b"]);

        let odd = realm().identity_provider("a").unwrap();
        assert_eq!((odd.enabled, odd.config("n"), odd.config("k")), (None, None, Some("v")));
    }

    #[test]
    fn editing_stores_only_the_changed_fields() {
        let mut realm = realm();
        assert!(!realm.identity_providers_mut().edit(|_| {}));

        assert!(realm.identity_providers_mut().edit(|provider| {
            if provider.organization_id.take().is_some() {
                provider.link_only = Some(true);
            }
        }));

        assert_eq!(
            realm.extra[IdentityProvider::LIST].to_string(),
            r#"[null,7,[],{"x":1,"enabled":"yes","alias":"a","config":{"n":null,"k":"v"},"linkOnly":true},{"alias":"b"}]"#
        );
    }
}
