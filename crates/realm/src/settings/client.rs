//! The attributes that Keycloak reads from an OpenID Connect client.

use super::{
    Reported::{IfTrue, Never},
    Settings,
};

/// Those that do not run. An attribute that Keycloak does not read is stored and has no effect, as in Keycloak.
pub const ATTRIBUTES: &[Settings] = &[
    Settings::refuses(&["external.token.enabled"], IfTrue, "it gets no tokens of identity providers"),
    Settings::refuses(&["oid4vci.enabled"], IfTrue, "it gets no verifiable credentials"),
    Settings::refuses(
        &["allow.oidc.params.in.redirect.uris"],
        IfTrue,
        "redirect URIs that contain response parameters are refused",
    ),
    Settings::harmless(
        &["client.secret.rotation.enabled", "client.secret.remaining.expiration.time"],
        Never,
        "the client policy decides about rotation, and an expired secret is refused",
    ),
    Settings::harmless(
        &["external.token.idp", "oid4vci.attester_trust_idps"],
        Never,
        "applies only to a grant or an endpoint that is refused",
    ),
    Settings::harmless(
        &["attester_trust_idps"],
        Never,
        "applies only to a client authenticator that is refused",
    ),
    Settings::harmless(
        &["jwt.credential.kid"],
        Never,
        "signatures are verified with the client's only key, whatever its id",
    ),
    Settings::harmless(
        &["security.admin.console"],
        IfTrue,
        "the client is not treated as Keycloak's admin console",
    ),
];
