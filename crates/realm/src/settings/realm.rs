//! The fields of Keycloak's `RealmRepresentation`, and the realm attributes that Keycloak reads.

use std::sync::LazyLock;

use super::{
    IF_SET,
    Reported::{IfTrue, Never, Unless},
    Settings,
};

const DISPLAY_NAME_HTML: &str = "pages show displayName as plain text";
const NO_ENDPOINTS: &str = "its endpoints are not served";
const OBSOLETE: &str = "Keycloak no longer uses it";

/// The `displayNameHtml` of a new `master` realm.
const MASTER_HTML: &str = "<div class=\"kc-logo-text\"><span>Keycloak</span></div>";

/// The fields that do not run.
pub const FIELDS: &[Settings] = &[
    Settings::refuses(&["federatedUsers"], IF_SET, "those of other providers than LDAP cannot sign in"),
    Settings::harmless(
        &["userFederationMappers"],
        Never,
        "those of LDAP providers become components, and the others have no provider that runs",
    ),
    Settings::harmless(
        &["dockerAuthenticationFlow"],
        Never,
        "applies only to Docker clients, which are refused",
    ),
    Settings::harmless(
        &["adminTheme"],
        Unless(&["keycloak", "keycloak.v2", "keycloak.v3"]),
        "the admin console uses Keyraft's own design",
    ),
    Settings::harmless(&["displayNameHtml"], Unless(&[MASTER_HTML]), DISPLAY_NAME_HTML),
    Settings::harmless(&["verifiableCredentialsEnabled"], IfTrue, NO_ENDPOINTS),
    Settings::harmless(
        &["otpSupportedApplications", "publicKey"],
        Never,
        "it is derived from other settings",
    ),
    Settings::harmless(&["requiredCredentials"], IF_SET, "the flows decide which credentials a login needs"),
    Settings::harmless(
        &[
            "passwordCredentialGrantAllowed",
            "userCacheEnabled",
            "realmCacheEnabled",
            "codeSecret",
            "protocolMappers",
            "social",
            "socialProviders",
            "updateProfileOnInitialSocialLogin",
        ],
        Never,
        OBSOLETE,
    ),
];

/// The attributes that do not run. An attribute that Keycloak does not read is stored and has no effect, as in Keycloak.
pub const ATTRIBUTES: &[Settings] = &[
    Settings::harmless(
        &["actionTokenGeneratedByUserLifespan.execute-actions"],
        Never,
        "as in Keycloak, these links last for actionTokenGeneratedByAdminLifespan or as long as the request says",
    ),
    Settings::harmless(&["darkMode"], Unless(&["true"]), "pages follow the browser's colour scheme"),
    Settings::harmless(&["displayNameHtml"], Unless(&[MASTER_HTML]), DISPLAY_NAME_HTML),
    Settings::harmless(&["verifiableCredentialsEnabled"], IfTrue, NO_ENDPOINTS),
    Settings::harmless(
        &["client-types"],
        IF_SET,
        "as in Keycloak without its experimental client-types feature, each client keeps its own settings",
    ),
    Settings::harmless(
        &[
            "credentialOfferLifespanS",
            "vc.c-nonce-lifetime-seconds",
            "oid4vci.request.encryption.required",
            "oid4vci.request.zip.algorithms",
            "oid4vci.response.encryption.required",
            "oid4vci.batch_credential_issuance.batch_size",
            "oid4vci.signed_metadata.alg",
            "oid4vci.signed_metadata.lifespan",
            "oid4vci.time.claims.strategy",
            "oid4vci.time.randomize.window.seconds",
            "oid4vci.time.round.unit",
        ],
        Never,
        "applies only to verifiable credentials, which are not issued",
    ),
];

/// Returns a realm's default settings as fields of its representation.
pub fn default_settings() -> &'static keyraft_model::JsonObject {
    static SETTINGS: LazyLock<keyraft_model::JsonObject> = LazyLock::new(|| {
        serde_json::from_str(include_str!("realm_defaults.json")).expect("the embedded file is valid")
    });
    &SETTINGS
}
