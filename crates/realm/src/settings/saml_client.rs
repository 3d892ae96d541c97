//! The attributes that Keycloak reads only from a SAML client.

use keyraft_model::saml_attribute as attribute;

use super::{
    Reported::{IfTrue, Never},
    UnsupportedSettings,
};

/// Those that do not run. The import report also names the algorithms that are not supported.
pub const ATTRIBUTES: &[UnsupportedSettings] = &[
    UnsupportedSettings::harmless(
        &[attribute::SIGNING_PRIVATE_KEY, attribute::ENCRYPTION_PRIVATE_KEY],
        Never,
        "as in Keycloak, the client's private keys are only stored for download",
    ),
    UnsupportedSettings::refuses(&[attribute::ALLOW_ECP_FLOW.key], IfTrue, "its ECP requests are refused"),
];
