//! The fields of a SAML identity provider.

use keyraft_wire::saml::signature::Certificate;

use crate::admin::{
    pages::saml::{KEY_NAMES, NAME_ID_FORMATS, SIGNATURE_ALGORITHMS},
    prelude::*,
};

const CERTIFICATES: &str = "signingCertificate";

fn key(name: &str) -> String {
    Field::key_in("config", name)
}

fn toggle(name: &str, label: &str) -> Field {
    Field::toggle(key(name), label)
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
pub(in crate::admin::pages::identity_providers) fn check_new(config: &Value) -> Result<(), Error> {
    if config["validateSignature"] != "true" || config["useMetadataDescriptorUrl"] == "true" {
        return Ok(());
    }
    let Some(certificates) = config[CERTIFICATES].as_str() else {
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
        toggle("validateSignature", "Validate signatures")
            .hint("Without it, anyone can sign in as any user of this provider."),
        Field::paragraph(key(CERTIFICATES), "Validating X.509 certificates")
            .hint("As PEM or base64. Separate several with commas."),
        toggle("useMetadataDescriptorUrl", "Fetch the certificates from the provider's metadata")
            .hint("The provider can then rotate its keys by itself."),
        text("metadataDescriptorUrl", "Metadata descriptor URL"),
        toggle("wantAssertionsSigned", "Require signed assertions")
            .hint("Otherwise a signature of the whole response is enough."),
        toggle("wantAssertionsEncrypted", "Require encrypted assertions"),
        Field::select(key("encryptionAlgorithm"), "Algorithm of the realm's decryption keys", algorithms),
        toggle("postBindingResponse", "Ask for responses by POST").hint("Otherwise they come by redirect."),
        toggle("artifactBindingResponse", "Ask for responses by artifact"),
        text("artifactResolutionServiceUrl", "Artifact resolution service URL"),
        Field::duration(key("allowedClockSkew"), "Allowed clock skew").hint("At most a day."),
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
        toggle("allowCreate", "Allow the provider to create a name ID").default("true"),
        Field::select(key("principalType"), "Identify users by", principals)
            .default("SUBJECT")
            .hint("If you change it, existing users lose their link to the provider."),
        text("principalAttribute", "Principal attribute").hint("Choose one that users cannot change."),
        toggle("caseSensitiveOriginalUsername", "Keep the case of usernames"),
        toggle("keyraft.trustUsername", "Trust usernames").hint(
            "Automatic linking accepts the account with the same username. Turn it on only if users cannot choose \
             their names at the provider.",
        ),
        Field::select(key("syncMode"), "Sync mode", ["IMPORT", "LEGACY", "FORCE"]),
        Field::select(key("showInAccountConsole"), "Show in the account pages", ["ALWAYS", "WHEN_LINKED", "NEVER"])
            .default("ALWAYS"),
    ]
}

fn requests() -> Vec<Field> {
    let comparisons = ["exact", "minimum", "maximum", "better"];
    vec![
        toggle("postBindingAuthnRequest", "Send requests by POST").hint("Otherwise they go by redirect."),
        toggle("forceAuthn", "Force authentication").hint("Users sign in again, even if they have a session there."),
        toggle("loginHint", "Pass the login hint as Subject"),
        toggle("acceptsPromptNoneForwardFromClient", "Accepts prompt=none"),
        Field::json(key("authnContextClassRefs"), "Requested authentication context classes")
            .hint(r#"A JSON list, such as ["https://refeds.org/profile/mfa"]. Responses are not checked against it."#),
        Field::json(key("authnContextDeclRefs"), "Requested authentication context declarations").hint("A JSON list."),
        Field::select(key("authnContextComparisonType"), "Comparison of contexts", comparisons).default("exact"),
    ]
}

fn signatures() -> Vec<Field> {
    vec![
        toggle("wantAuthnRequestsSigned", "Sign messages to the provider"),
        Field::select(key("signatureAlgorithm"), "Signature algorithm", SIGNATURE_ALGORITHMS)
            .default(SIGNATURE_ALGORITHMS[0]),
        Field::select(key("xmlSigKeyInfoKeyNameTransformer"), "Signature key name", KEY_NAMES)
            .default("NONE"),
        toggle("addExtensionsElementWithKeyInfo", "Name the signing key in redirects"),
    ]
}

fn logout() -> Vec<Field> {
    let bindings = [("", "That of responses"), ("true", "POST"), ("false", "Redirect")];
    vec![
        text("singleLogoutServiceUrl", "Single logout service URL"),
        Field::select(key("postBindingLogout"), "Binding of logout messages", bindings)
            .when_empty(Value::Null),
        toggle("backchannelSupported", "Sign out through the back channel")
            .hint("The server calls the logout URL, and the browser is not redirected."),
    ]
}

fn metadata() -> Vec<Field> {
    vec![
        toggle("signSpMetadata", "Sign the metadata"),
        Field::duration(key("descriptorCacheSeconds"), "Cache duration"),
        Field::integer(key("attributeConsumingServiceIndex"), "Attribute consuming service index"),
        text("attributeConsumingServiceName", "Attribute consuming service name"),
    ]
}
