//! Describes the conditions and executors for forms. A default is the value that applies if the key is absent.

use std::{collections::HashMap, sync::LazyLock};

use keyraft_model::{ClientProfile, client_policy::PolicyList};
use serde::Deserialize;
use serde_json::Value;

use super::{conditions, executors, provider::Provider, stored};
use crate::realm::support::{Keys, Support};

#[derive(Deserialize)]
struct Texts {
    help: String,
    properties: Vec<Value>,
}

static TEXTS: LazyLock<HashMap<String, Texts>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("descriptions.json")).expect("the embedded file is validated by a test")
});

/// A condition or executor.
#[derive(Clone, Copy, Debug)]
pub struct Description {
    /// The provider id.
    pub id: &'static str,
    /// One sentence about its effect in Keyraft.
    pub help: &'static str,
    /// Keyraft's support for it.
    pub support: Support,
    /// Keyraft's support for its configuration keys.
    pub keys: Keys,
    /// The configuration properties, as Keycloak's `ConfigPropertyRepresentation`.
    pub properties: &'static [Value],
}

fn describe<T: ?Sized>(row: &Provider<T>) -> Option<Description> {
    let Texts { help, properties } = TEXTS.get(row.id)?;
    Some(Description { id: row.id, help, support: row.support, keys: row.keys, properties })
}

/// Returns the conditions of policies or the executors of profiles, ordered by id.
pub fn descriptions(list: PolicyList) -> Vec<Description> {
    let mut all: Vec<_> = match list {
        PolicyList::Policies => conditions::REGISTRY.iter().filter_map(describe).collect(),
        PolicyList::Profiles => executors::REGISTRY.iter().filter_map(describe).collect(),
    };
    all.sort_by_key(|description| description.id);
    all
}

/// Returns the profiles that every realm has.
pub fn global_profiles() -> &'static [ClientProfile] {
    &stored::GLOBAL_PROFILES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_provider_and_key_of_the_registries_is_described() {
        let all = [descriptions(PolicyList::Policies), descriptions(PolicyList::Profiles)].concat();

        assert_eq!(all.len(), conditions::REGISTRY.len() + executors::REGISTRY.len());
        for Description { id, keys, properties, .. } in all {
            for (key, _) in keys {
                assert!(properties.iter().any(|property| property["name"] == *key), "{key} of {id}");
            }
        }
    }
}
