//! Keycloak's user profile validators. A validator that is not listed refuses every change to its attribute.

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
