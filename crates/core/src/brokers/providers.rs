//! The kinds of providers and of their mappers that Keycloak has.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};

/// A kind of provider.
#[derive(Debug, Deserialize)]
pub struct Provider {
    /// Its id.
    pub id: String,
    /// What people call it.
    pub name: String,
    /// What it can be used for.
    pub types: Vec<String>,
    /// Ids of the mappers that it can have.
    pub mappers: Vec<String>,
    /// What it is configured with beside what all are.
    pub properties: Vec<Map<String, Value>>,
}

/// A kind of mapper.
#[derive(Debug, Deserialize)]
pub struct MapperType {
    /// Its id.
    pub id: String,
    /// What people call it.
    pub name: String,
    /// Which others it stands with.
    pub category: String,
    /// What it is configured with.
    pub properties: Vec<Map<String, Value>>,
}

#[derive(Debug, Deserialize)]
struct Kinds {
    providers: Vec<Provider>,
    mappers: Vec<MapperType>,
}

static KINDS: LazyLock<Kinds> = LazyLock::new(|| {
    serde_json::from_str(include_str!("providers.json"))
        .expect("the file is part of this program; a test reads it")
});

/// Every kind of provider.
pub fn providers() -> &'static [Provider] {
    &KINDS.providers
}

/// Every kind of mapper.
pub fn mapper_types() -> &'static [MapperType] {
    &KINDS.mappers
}

/// The kind of provider of that id.
pub fn provider(id: &str) -> Option<&'static Provider> {
    KINDS.providers.iter().find(|provider| provider.id == id)
}

/// The kind of mapper of that id.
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
