//! Keycloak's user profile validators. A validator that is not listed refuses every change to its attribute.

use keyraft_model::{ProviderDescriptor, setting::validator_config, settings};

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

/// The validators that any attribute may name.
pub const VALIDATORS: &[ProviderDescriptor] = &[
    ProviderDescriptor::new("double")
        .help("The value is a decimal number.")
        .settings(settings![validator_config::MIN, validator_config::MAX]),
    ProviderDescriptor::new("email")
        .help("The value is an email address.")
        .settings(settings![validator_config::MAX_LOCAL_LENGTH]),
    ProviderDescriptor::new("integer")
        .help("The value is a whole number.")
        .settings(settings![validator_config::MIN, validator_config::MAX]),
    ProviderDescriptor::new("iso-date").help("The value is a date such as 2030-12-31."),
    ProviderDescriptor::new("length")
        .help("The value has a minimum length, a maximum length, or both.")
        .settings(settings![
            validator_config::MIN.label("Minimum length"),
            validator_config::MAX.label("Maximum length"),
            validator_config::TRIM_DISABLED
        ]),
    ProviderDescriptor::new("local-date").help("The value is a date such as 12/31/2030."),
    ProviderDescriptor::new("multivalued").help("The number of values is limited.").settings(settings![
        validator_config::MIN.label("Fewest values"),
        validator_config::MAX.label("Most values").required()
    ]),
    ProviderDescriptor::new("not-blank").help("There is a value, and none consists only of spaces."),
    ProviderDescriptor::new("not-empty").help("There is at least one value."),
    ProviderDescriptor::new("options")
        .help("The value is one of a list.")
        .settings(settings![validator_config::OPTIONS]),
    ProviderDescriptor::new("pattern")
        .help("The value matches a regular expression.")
        .settings(settings![validator_config::PATTERN, validator_config::ERROR_MESSAGE]),
    ProviderDescriptor::new("person-name-prohibited-characters")
        .help("The value has no characters that are unusual in the name of a person, such as < or $.")
        .settings(settings![validator_config::ERROR_MESSAGE]),
    ProviderDescriptor::new("up-username-not-idn-homograph")
        .help("All letters are Latin, so that no look-alike from another script imitates a name.")
        .settings(settings![validator_config::ERROR_MESSAGE]),
    ProviderDescriptor::new("uri").help("The value is a URI.").settings(settings![
        validator_config::ALLOWED_SCHEMES,
        validator_config::ALLOW_FRAGMENT,
        validator_config::REQUIRE_VALID_URL
    ]),
    ProviderDescriptor::new("username-prohibited-characters")
        .help("The value has no spaces, and no characters that are unusual in a username.")
        .settings(settings![validator_config::ERROR_MESSAGE]),
];
