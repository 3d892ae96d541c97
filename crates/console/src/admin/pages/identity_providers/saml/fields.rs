//! The fields of a SAML identity provider.

use keyraft_model::{
    Attributes, HasSettings as _, Setting,
    setting::{Kind, broker_config},
};
use keyraft_wire::saml::signature::Certificate;

use crate::admin::{
    form::provider,
    pages::saml::{KEY_NAMES, NAME_ID_FORMATS, SIGNATURE_ALGORITHMS},
    prelude::*,
};

const CERTIFICATES: &str = "signingCertificate";

fn key(name: &str) -> String {
    Field::key_in("config", name)
}

fn text(name: &str, label: &str) -> Field {
    Field::text(key(name), label)
}

/// The configuration that a new provider starts with.
pub(in crate::admin::pages::identity_providers) fn defaults() -> Value {
    json!({"validateSignature": "true", "postBindingResponse": "true", "syncMode": "IMPORT"})
}

/// The fields under their headings. A stored provider may lack values that a new one needs.
pub(in crate::admin::pages::identity_providers) fn groups(is_new: bool) -> Vec<(&'static str, Vec<Field>)> {
    vec![
        ("Connection", connection(is_new)),
        ("Responses", responses()),
        ("Users", users()),
        ("Requests", requests()),
        ("Signatures of this realm", signatures()),
        ("Logout", logout()),
        ("Metadata of this realm", metadata()),
    ]
}

/// Refuses a new provider that is to validate signatures, and has no certificate for that.
pub(in crate::admin::pages::identity_providers) fn check_new(config: &Attributes) -> Result<(), Error> {
    if !config.setting(broker_config::VALIDATE_SIGNATURE)
        || config.setting(broker_config::USE_METADATA_DESCRIPTOR_URL)
    {
        return Ok(());
    }
    let Some(certificates) = config.get(CERTIFICATES) else {
        return Err(invalid(CERTIFICATES, "Enter the provider's certificate, or use its metadata URL."));
    };
    match certificates.split(',').find_map(|text| Certificate::parse(text.trim()).err()) {
        Some(error) => Err(invalid(CERTIFICATES, format!("A certificate cannot be used: {error}."))),
        None => Ok(()),
    }
}

fn connection(is_new: bool) -> Vec<Field> {
    let needed = |field: Field| if is_new { field.required() } else { field };
    vec![
        needed(text("idpEntityId", "Identity provider entity ID").hint("The Issuer of its responses.")),
        needed(text("singleSignOnServiceUrl", "Single sign-on service URL")),
        text("entityId", "Service provider entity ID")
            .hint("The name of this realm at the provider. If empty, it is the realm's issuer."),
    ]
}

fn responses() -> Vec<Field> {
    let algorithms = [("", "Any"), ("RSA-OAEP", "RSA-OAEP"), ("RSA-OAEP-256", "RSA-OAEP-256")];
    vec![
        field(
            broker_config::VALIDATE_SIGNATURE
                .help("Without it, anyone can sign in as any user of this provider."),
        ),
        Field::paragraph(key(CERTIFICATES), "Validating X.509 certificates")
            .hint("As PEM or base64. Separate several with commas."),
        field(broker_config::USE_METADATA_DESCRIPTOR_URL),
        text("metadataDescriptorUrl", "Metadata descriptor URL"),
        field(broker_config::WANT_ASSERTIONS_SIGNED),
        field(broker_config::WANT_ASSERTIONS_ENCRYPTED),
        Field::select(key("encryptionAlgorithm"), "Algorithm of the realm's decryption keys", algorithms),
        field(broker_config::POST_BINDING_RESPONSE),
        field(broker_config::ARTIFACT_BINDING_RESPONSE),
        text("artifactResolutionServiceUrl", "Artifact resolution service URL"),
        field(broker_config::ALLOWED_CLOCK_SKEW.help("At most a day.").kind(Kind::Duration)),
    ]
}

fn users() -> Vec<Field> {
    let principals = [
        ("SUBJECT", "The name ID"),
        ("ATTRIBUTE", "An attribute, by its name"),
        ("FRIENDLY_ATTRIBUTE", "An attribute, by its friendly name"),
    ];
    vec![
        Field::select(key("nameIDPolicyFormat"), "Name ID policy format", NAME_ID_FORMATS)
            .default(NAME_ID_FORMATS[0].0),
        field(broker_config::ALLOW_CREATE),
        Field::select(key("principalType"), "Identify users by", principals)
            .default("SUBJECT")
            .hint("If you change it, existing users lose their link to the provider."),
        text("principalAttribute", "Principal attribute").hint("Choose one that users cannot change."),
        field(broker_config::CASE_SENSITIVE_ORIGINAL_USERNAME),
        field(broker_config::TRUST_USERNAME),
        Field::select(key("syncMode"), "Sync mode", ["IMPORT", "LEGACY", "FORCE"]),
        Field::select(
            key("showInAccountConsole"),
            "Show in the account pages",
            ["ALWAYS", "WHEN_LINKED", "NEVER"],
        )
        .default("ALWAYS"),
    ]
}

fn requests() -> Vec<Field> {
    let comparisons = ["exact", "minimum", "maximum", "better"];
    vec![
        field(broker_config::POST_BINDING_AUTHN_REQUEST),
        field(broker_config::FORCE_AUTHN),
        field(broker_config::LOGIN_HINT.label("Pass the login hint as Subject")),
        field(broker_config::ACCEPTS_PROMPT_NONE_FORWARD_FROM_CLIENT),
        Field::json(key("authnContextClassRefs"), "Requested authentication context classes")
            .hint(r#"A JSON list, such as ["https://refeds.org/profile/mfa"]. Responses are not checked against it."#),
        Field::json(key("authnContextDeclRefs"), "Requested authentication context declarations").hint("A JSON list."),
        Field::select(key("authnContextComparisonType"), "Comparison of contexts", comparisons).default("exact"),
    ]
}

fn signatures() -> Vec<Field> {
    vec![
        field(broker_config::WANT_AUTHN_REQUESTS_SIGNED),
        Field::select(key("signatureAlgorithm"), "Signature algorithm", SIGNATURE_ALGORITHMS)
            .default(SIGNATURE_ALGORITHMS[0]),
        Field::select(key("xmlSigKeyInfoKeyNameTransformer"), "Signature key name", KEY_NAMES)
            .default("NONE"),
        field(broker_config::ADD_EXTENSIONS_ELEMENT_WITH_KEY_INFO),
    ]
}

fn logout() -> Vec<Field> {
    let bindings = [("", "That of responses"), ("true", "POST"), ("false", "Redirect")];
    vec![
        text("singleLogoutServiceUrl", "Single logout service URL"),
        Field::select(key("postBindingLogout"), "Binding of logout messages", bindings)
            .when_empty(Value::Null),
        field(broker_config::BACKCHANNEL_SUPPORTED),
    ]
}

fn metadata() -> Vec<Field> {
    vec![
        field(broker_config::SIGN_SP_METADATA),
        field(broker_config::DESCRIPTOR_CACHE_SECONDS),
        field(broker_config::ATTRIBUTE_CONSUMING_SERVICE_INDEX),
        text("attributeConsumingServiceName", "Attribute consuming service name"),
    ]
}

fn field<T: Copy>(setting: Setting<T>) -> Field {
    provider::field("config", setting)
}
