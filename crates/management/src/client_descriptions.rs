//! Converts the description of a client to a `ClientRepresentation`.

use keyraft_model::{JsonObject, Setting, client_attribute};
use keyraft_realm::representation::json::{self as body, JsonFault};
use serde_json::{Value, json};

/// The grant types that client metadata may list, and the attributes that enable them.
pub const GRANTS: [(&str, Setting<bool>); 5] = [
    ("urn:ietf:params:oauth:grant-type:token-exchange", client_attribute::STANDARD_TOKEN_EXCHANGE_ENABLED),
    ("urn:ietf:params:oauth:grant-type:jwt-bearer", client_attribute::OAUTH2_JWT_AUTHORIZATION_GRANT_ENABLED),
    (
        "urn:ietf:params:oauth:grant-type:device_code",
        client_attribute::OAUTH2_DEVICE_AUTHORIZATION_GRANT_ENABLED,
    ),
    ("urn:openid:params:grant-type:ciba", client_attribute::OIDC_CIBA_GRANT_ENABLED),
    ("refresh_token", client_attribute::USE_REFRESH_TOKENS),
];

/// The metadata fields for signing and encryption algorithms, in Keycloak's order, and their attributes.
pub const ALGORITHMS: [(&str, &str); 9] = [
    ("id_token_signed_response_alg", client_attribute::ID_TOKEN_SIGNED_RESPONSE_ALG.key),
    ("id_token_encrypted_response_alg", client_attribute::ID_TOKEN_ENCRYPTED_RESPONSE_ALG.key),
    ("id_token_encrypted_response_enc", client_attribute::ID_TOKEN_ENCRYPTED_RESPONSE_ENC.key),
    ("userinfo_signed_response_alg", client_attribute::USER_INFO_RESPONSE_SIGNATURE_ALG.key),
    ("userinfo_encrypted_response_alg", client_attribute::USER_INFO_ENCRYPTED_RESPONSE_ALG.key),
    ("userinfo_encrypted_response_enc", client_attribute::USER_INFO_ENCRYPTED_RESPONSE_ENC.key),
    ("request_object_signing_alg", client_attribute::REQUEST_OBJECT_SIGNATURE_ALG.key),
    ("request_object_encryption_alg", client_attribute::REQUEST_OBJECT_ENCRYPTION_ALG.key),
    ("request_object_encryption_enc", client_attribute::REQUEST_OBJECT_ENCRYPTION_ENC.key),
];

/// The other metadata fields that are copied to attributes unchanged.
pub const ATTRIBUTES: [(&str, &str); 7] = [
    ("logo_uri", client_attribute::LOGO_URI),
    ("policy_uri", client_attribute::POLICY_URI.key),
    ("tos_uri", client_attribute::TOS_URI.key),
    ("token_endpoint_auth_signing_alg", client_attribute::TOKEN_ENDPOINT_AUTH_SIGNING_ALG.key),
    ("backchannel_logout_uri", client_attribute::BACKCHANNEL_LOGOUT_URL.key),
    ("frontchannel_logout_uri", client_attribute::FRONTCHANNEL_LOGOUT_URL.key),
    ("tls_client_auth_subject_dn", client_attribute::X509_SUBJECTDN.key),
];

/// The reason why a description cannot be converted.
#[derive(Debug, thiserror::Error)]
pub enum DescriptionError {
    /// It has no known format.
    #[error("it is not a ClientRepresentation, OpenID Connect client metadata or SAML metadata")]
    Unsupported,
    /// Its JSON does not fit its format.
    #[error(transparent)]
    Json(#[from] JsonFault),
}

/// Converts a file with a `ClientRepresentation` or with OpenID Connect client metadata.
///
/// # Errors
/// See [`DescriptionError`].
pub fn convert(file: &[u8]) -> Result<Value, DescriptionError> {
    let text = std::str::from_utf8(file).map(str::trim).map_err(|_| DescriptionError::Unsupported)?;
    if !(text.starts_with('{') && text.ends_with('}')) {
        return Err(DescriptionError::Unsupported);
    }
    if text.contains("\"clientId\"") {
        let mut metadata = body::object(text.as_bytes(), "ClientRepresentation")?;
        metadata.retain(|_, value| !value.is_null());
        return Ok(body::ordered(&metadata.into(), "ClientRepresentation", &mut |_, _| {}));
    }
    if text.contains("\"redirect_uris\"") {
        return Ok(client(&body::object(text.as_bytes(), "OIDCClientRepresentation")?));
    }
    Err(DescriptionError::Unsupported)
}

/// Converts client metadata (OpenID Connect Dynamic Client Registration 1.0 section 2) to a `ClientRepresentation`.
pub fn client(metadata: &JsonObject) -> Value {
    let text = |name: &str| metadata.get(name).and_then(Value::as_str).filter(|text| !text.is_empty());
    let list = |name: &str| metadata.get(name).and_then(Value::as_array);
    let has =
        |name: &str, word: &str| list(name).is_some_and(|words| words.iter().any(|other| other == word));
    let mut client = JsonObject::new();
    let mut put = |name: &str, value: Option<Value>| {
        client.extend(value.map(|value| (name.to_owned(), value)));
    };
    for (from, to) in [("client_id", "clientId"), ("client_name", "name"), ("client_uri", "baseUrl")] {
        put(to, text(from).map(Value::from));
    }
    let method = text("token_endpoint_auth_method").unwrap_or("client_secret_basic");
    put("clientAuthenticatorType", Some(json!(authenticator(method))));
    put("redirectUris", list("redirect_uris").map(|uris| json!(uris)));
    let responses: Vec<&str> = match list("response_types") {
        Some(types) => types.iter().filter_map(Value::as_str).flat_map(str::split_whitespace).collect(),
        None => vec!["code"],
    };
    let is_implicit = responses.iter().any(|word| matches!(*word, "token" | "id_token"));
    put(
        "standardFlowEnabled",
        Some(json!(responses.contains(&"code") || has("grant_types", "authorization_code"))),
    );
    put("implicitFlowEnabled", Some(json!(is_implicit || has("grant_types", "implicit"))));
    put("directAccessGrantsEnabled", Some(json!(has("grant_types", "password"))));
    let names_grants = list("grant_types").is_some();
    put("serviceAccountsEnabled", names_grants.then(|| json!(has("grant_types", "client_credentials"))));
    let uma = "urn:ietf:params:oauth:grant-type:uma-ticket";
    put("authorizationServicesEnabled", names_grants.then(|| json!(has("grant_types", uma))));
    put("publicClient", Some(json!(method == "none")));
    put("frontchannelLogout", Some(json!(text("frontchannel_logout_uri").is_some())));
    put("protocol", Some(json!("openid-connect")));
    put("attributes", Some(attributes(metadata, names_grants)));
    let scopes = text("scope").map(|scope| scope.split_whitespace().collect::<Vec<_>>());
    put("optionalClientScopes", scopes.map(|scopes| json!(scopes)));
    client.into()
}

fn authenticator(method: &str) -> &'static str {
    match method {
        "none" => "none",
        "client_secret_jwt" => "client-secret-jwt",
        "private_key_jwt" => "client-jwt",
        "tls_client_auth" | "self_signed_tls_client_auth" => "client-x509",
        _ => "client-secret",
    }
}

fn attributes(metadata: &JsonObject, names_grants: bool) -> Value {
    let text = |name: &str| metadata.get(name).and_then(Value::as_str).filter(|text| !text.is_empty());
    let is_on = |name: &str, absent: bool| metadata.get(name).and_then(Value::as_bool).unwrap_or(absent);
    let mut attributes = JsonObject::new();
    let mut put = |name: &str, value: String| drop(attributes.insert(name.to_owned(), value.into()));
    for (name, absent, attribute) in [
        (
            "backchannel_logout_session_required",
            true,
            client_attribute::BACKCHANNEL_LOGOUT_SESSION_REQUIRED.key,
        ),
        (
            "frontchannel_logout_session_required",
            false,
            client_attribute::FRONTCHANNEL_LOGOUT_SESSION_REQUIRED.key,
        ),
        (
            "backchannel_logout_revoke_offline_tokens",
            false,
            client_attribute::BACKCHANNEL_LOGOUT_REVOKE_OFFLINE_TOKENS.key,
        ),
    ] {
        put(attribute, is_on(name, absent).to_string());
    }
    if names_grants {
        let grants = metadata.get("grant_types").and_then(Value::as_array);
        for (grant, Setting { key: attribute, .. }) in GRANTS {
            let named = grants.is_some_and(|grants| grants.iter().any(|other| other == grant));
            put(attribute, named.to_string());
        }
    }
    if text("tls_client_auth_subject_dn").is_some() {
        put(client_attribute::X509_ALLOW_REGEX.key, "false".to_owned());
    }
    if text("token_endpoint_auth_method") == Some("self_signed_tls_client_auth") {
        put(client_attribute::X509_SELF_SIGNED.key, "true".to_owned());
    }
    if let Some(address) = text("jwks_uri") {
        put(client_attribute::USE_JWKS_URL.key, "true".to_owned());
        put(client_attribute::JWKS_URL.key, address.to_owned());
        put(client_attribute::USE_JWKS_STRING.key, "false".to_owned());
    } else if let Some(jwks) = metadata.get("jwks").filter(|jwks| jwks.is_object()) {
        put(client_attribute::USE_JWKS_STRING.key, "true".to_owned());
        put(client_attribute::JWKS_STRING.key, jwks.to_string());
        put(client_attribute::USE_JWKS_URL.key, "false".to_owned());
    }
    for (member, attribute) in ALGORITHMS.into_iter().chain(ATTRIBUTES) {
        if let Some(value) = text(member) {
            put(attribute, value.to_owned());
        }
    }
    for (member, attribute) in [
        ("post_logout_redirect_uris", client_attribute::POST_LOGOUT_REDIRECT_URIS.key),
        ("request_uris", client_attribute::REQUEST_URIS.key),
    ] {
        let uris =
            metadata.get(member).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        let joined = uris.collect::<Vec<_>>().join("##");
        if !joined.is_empty() {
            put(attribute, joined);
        }
    }
    attributes.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grant_and_response_types_map_to_client_flags() {
        let metadata = json!({
            "client_id": "c", "redirect_uris": ["http://z/"], "grant_types": ["client_credentials", "implicit"],
            "response_types": ["code"], "token_endpoint_auth_method": "none", "scope": "a b",
        });

        let client = client(metadata.as_object().expect("an object"));

        assert_eq!(client["publicClient"], true);
        assert_eq!(client["implicitFlowEnabled"], true);
        assert_eq!(client["directAccessGrantsEnabled"], false);
        assert_eq!(client["serviceAccountsEnabled"], true);
        assert_eq!(client["attributes"]["use.refresh.tokens"], "false");
        assert_eq!(client["optionalClientScopes"], json!(["a", "b"]));
    }
}
