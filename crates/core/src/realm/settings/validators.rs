//! Keycloak's user profile validators. A validator that is not listed refuses every change to its attribute.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::Value;

use super::Provider;
use crate::realm::support::{Keys, Support::Run};

const RANGE: Keys = &[("min", Run), ("max", Run)];
const MESSAGE: Keys = &[("error-message", Run)];

/// The validators that any attribute may name.
pub const VALIDATORS: &[Provider] = &[
    Provider::run("double", &[RANGE]),
    Provider::run("email", &[&[("max-local-length", Run)]]),
    Provider::run("integer", &[RANGE]),
    Provider::run("iso-date", &[]),
    Provider::run("length", &[RANGE, &[("trim-disabled", Run)]]),
    Provider::run("local-date", &[]),
    Provider::run("multivalued", &[RANGE]),
    Provider::run("not-blank", &[]),
    Provider::run("not-empty", &[]),
    Provider::run("options", &[&[("options", Run)]]),
    Provider::run("pattern", &[MESSAGE, &[("pattern", Run)]]),
    Provider::run("person-name-prohibited-characters", &[MESSAGE]),
    Provider::run("up-username-not-idn-homograph", &[MESSAGE]),
    Provider::run("uri", &[&[("allowedSchemes", Run), ("allowFragment", Run), ("requireValidUrl", Run)]]),
    Provider::run("username-prohibited-characters", &[MESSAGE]),
];

/// Keycloak's internal validators, whose rules apply whether or not a profile names them.
///
/// Some apply to one attribute only, which is given here. On any other attribute they refuse like an unknown validator.
pub const INTERNAL: &[(&str, Option<&str>)] = &[
    ("organization-member-validator", None),
    ("up-attribute-required-by-metadata-value", None),
    ("up-immutable-attribute", None),
    ("up-blank-attribute-value", Some("username")),
    ("up-duplicate-email", Some("email")),
    ("up-duplicate-username", Some("username")),
    ("up-email-exists-as-username", Some("email")),
    ("up-registration-email-as-username-email-value", Some("email")),
    ("up-registration-email-as-username-username-value", Some("username")),
    ("up-registration-username-exists", Some("username")),
];

/// The description of one of [`VALIDATORS`], from which its form is built.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Description {
    /// The validator's id.
    pub id: String,
    /// One sentence that states its rule.
    pub help_text: String,
    /// Its configuration keys, each as a `ConfigPropertyRepresentation`.
    pub properties: Vec<Value>,
}

/// Returns the descriptions of [`VALIDATORS`], in their order.
pub fn descriptions() -> &'static [Description] {
    static ALL: LazyLock<Vec<Description>> =
        LazyLock::new(|| serde_json::from_str(include_str!("validators.json")).unwrap_or_default());
    &ALL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_validator_is_described_with_exactly_its_keys() {
        assert_eq!(descriptions().len(), VALIDATORS.len());
        for (description, validator) in descriptions().iter().zip(VALIDATORS) {
            assert_eq!(description.id, validator.id);
            let mut described: Vec<_> =
                description.properties.iter().filter_map(|property| property["name"].as_str()).collect();
            let mut declared: Vec<_> =
                validator.keys.iter().copied().flatten().map(|(key, _)| *key).collect();
            described.sort_unstable();
            declared.sort_unstable();
            assert_eq!(described, declared, "{}", validator.id);
        }
    }
}
