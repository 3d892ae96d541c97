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
struct Kinds {
    providers: Vec<Provider>,
    mappers: Vec<MapperType>,
}

static KINDS: LazyLock<Kinds> = LazyLock::new(|| {
    serde_json::from_str(include_str!("providers.json"))
        .expect("the embedded file is validated by a test")
});

/// Returns all identity provider types.
pub fn providers() -> &'static [Provider] {
    &KINDS.providers
}

/// Returns all mapper types.
pub fn mapper_types() -> &'static [MapperType] {
    &KINDS.mappers
}

/// Returns the identity provider type with that id.
pub fn provider(id: &str) -> Option<&'static Provider> {
    KINDS.providers.iter().find(|provider| provider.id == id)
}

/// Returns the mapper type with that id.
pub fn mapper_type(id: &str) -> Option<&'static MapperType> {
    KINDS.mappers.iter().find(|mapper| mapper.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_reads_and_every_mapper_is_there() {
        assert!(KINDS.providers.len() >= 17);
        for id in KINDS.providers.iter().flat_map(|provider| &provider.mappers) {
            assert!(mapper_type(id).is_some(), "{id}");
        }
    }
}
