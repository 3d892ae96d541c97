//! The component providers and their configuration properties.

use std::{
    collections::{BTreeMap, HashMap},
    sync::LazyLock,
};

use serde::Deserialize;
use serde_json::{Map, Value};

/// A component provider.
#[derive(Clone, Debug, Deserialize)]
pub struct Provider {
    /// The provider id.
    pub id: String,
    /// The configuration properties, as Keycloak's `ConfigPropertyRepresentation`.
    pub properties: Vec<Map<String, Value>>,
    /// Additional metadata of its type.
    pub metadata: Value,
}

static PROVIDERS: LazyLock<HashMap<String, Vec<Provider>>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("providers.json")).expect("the embedded file is validated by a test")
});

impl Provider {
    /// Whether it has that configuration property.
    pub fn has(&self, name: &str) -> bool {
        self.properties.iter().any(|property| property["name"] == name)
    }

    /// Whether that configuration property is a secret.
    pub fn is_secret(&self, name: &str) -> bool {
        let of_name = self.properties.iter().find(|property| property["name"] == name);
        of_name.is_some_and(|property| property.get("secret") == Some(&Value::Bool(true)))
    }
}

/// The user storage provider type, and the configuration keys that all its providers share.
const STORAGE: &str = "org.keycloak.storage.UserStorageProvider";
const STORAGE_KEYS: [&str; 10] = [
    "enabled",
    "priority",
    "fullSyncPeriod",
    "changedSyncPeriod",
    "batchSizeForSync",
    "cachePolicy",
    "maxLifespan",
    "evictionHour",
    "evictionMinute",
    "evictionDay",
];

/// Whether a provider of that type accepts that configuration key.
pub fn takes(provider_type: &str, provider: &Provider, name: &str) -> bool {
    provider.has(name) || (provider_type == STORAGE && STORAGE_KEYS.contains(&name))
}

/// Returns all provider types with their providers, sorted by name.
pub fn types() -> impl Iterator<Item = (&'static str, &'static [Provider])> {
    let types: BTreeMap<_, _> = PROVIDERS.iter().map(|(name, of)| (name.as_str(), of.as_slice())).collect();
    types.into_iter()
}

/// Returns the providers of a type, or `None` for an unknown type.
pub fn of_type(provider_type: &str) -> Option<&'static [Provider]> {
    PROVIDERS.get(provider_type).map(Vec::as_slice)
}

/// Returns the provider with that type and id.
pub fn provider(provider_type: &str, id: &str) -> Option<&'static Provider> {
    of_type(provider_type)?.iter().find(|provider| provider.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn component_catalog_parses_and_every_property_has_a_name() {
        assert!(PROVIDERS.len() >= 5);
        for provider in PROVIDERS.values().flatten() {
            assert!(
                provider.properties.iter().all(|property| property["name"].is_string()),
                "{}",
                provider.id
            );
        }
        let rsa = provider("org.keycloak.keys.KeyProvider", "rsa").expect("it is there");
        let ldap = provider(STORAGE, "ldap").expect("one more");
        assert!(takes(STORAGE, ldap, "fullSyncPeriod") && !takes("another", rsa, "fullSyncPeriod"));
        assert!(rsa.is_secret("privateKey") && rsa.has("priority") && !rsa.has("keySize"));
    }
}
