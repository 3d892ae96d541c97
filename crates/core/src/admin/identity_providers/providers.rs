//! Keycloak's identity provider types and their mapper types.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};

/// An identity provider type.
#[derive(Debug, Deserialize)]
pub struct Provider {
    /// The provider id.
    pub id: String,
    /// The display name.
    pub name: String,
    /// The supported uses.
    pub types: Vec<String>,
    /// The ids of the compatible mapper types.
    pub mappers: Vec<String>,
    /// The configuration properties beyond the common ones.
    pub properties: Vec<Map<String, Value>>,
}

impl Provider {
    /// Returns the properties that it shares with other types. Keycloak's admin API does not describe them.
    pub fn common_properties(&self) -> impl Iterator<Item = &'static Map<String, Value>> {
        let groups = CATALOG.common.iter().filter(|group| group.providers.contains(&self.id));
        groups.flat_map(|group| &group.properties)
    }
}

/// Configuration properties that several identity provider types have.
#[derive(Debug, Deserialize)]
struct CommonProperties {
    providers: Vec<String>,
    properties: Vec<Map<String, Value>>,
}

/// A mapper type.
#[derive(Debug, Deserialize)]
pub struct MapperType {
    /// The provider id.
    pub id: String,
    /// The display name.
    pub name: String,
    /// The category that it is listed under.
    pub category: String,
    /// The configuration properties.
    pub properties: Vec<Map<String, Value>>,
}

#[derive(Debug, Deserialize)]
struct Catalog {
    providers: Vec<Provider>,
    common: Vec<CommonProperties>,
    mappers: Vec<MapperType>,
}

static CATALOG: LazyLock<Catalog> = LazyLock::new(|| {
    serde_json::from_str(include_str!("providers.json")).expect("the embedded file is validated by a test")
});

/// Returns all identity provider types.
pub fn providers() -> &'static [Provider] {
    &CATALOG.providers
}

/// Returns all mapper types.
pub fn mapper_types() -> &'static [MapperType] {
    &CATALOG.mappers
}

/// Returns the identity provider type with that id.
pub fn provider(id: &str) -> Option<&'static Provider> {
    CATALOG.providers.iter().find(|provider| provider.id == id)
}

/// Returns the mapper type with that id.
pub fn mapper_type(id: &str) -> Option<&'static MapperType> {
    CATALOG.mappers.iter().find(|mapper| mapper.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catalog_parses_and_lists_every_referenced_mapper() {
        assert!(CATALOG.providers.len() >= 17);
        for id in CATALOG.providers.iter().flat_map(|provider| &provider.mappers) {
            assert!(mapper_type(id).is_some(), "{id}");
        }
        for id in CATALOG.common.iter().flat_map(|group| &group.providers) {
            assert!(provider(id).is_some(), "{id}");
        }
    }
}
