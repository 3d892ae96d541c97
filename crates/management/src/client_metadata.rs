//! Converts client metadata (RFC 7591 section 2) to the input of a registration.

use keyraft_core::{Error, RealmView};
use keyraft_model::{JsonObject, Setting, client_attribute};
use keyraft_realm::representation::{client::ClientRepresentation, input::Input};
use serde_json::{Value, json};

use crate::{
    client_descriptions::{self, ALGORITHMS, ATTRIBUTES},
    client_registration::{Metadata, Registration},
};

/// Returns the registration, and whether its `scope` named `openid`, which is not stored.
///
/// # Errors
/// [`Error::Invalid`] for a value that a client cannot have.
pub fn registration(realm: &RealmView, read: &JsonObject) -> Result<(Registration, bool), Error> {
    let Value::Object(mut client) = client_descriptions::client(read) else {
        return Err(Error::Internal("client metadata was not converted to an object".to_owned()));
    };
    complete(read, &mut client);
    let openid = take_openid(realm, &mut client);
    let metadata = Metadata {
        has_client_id: read.get("client_id").is_some_and(|id| !id.is_null()),
        secret: text(read, "client_secret").filter(|secret| !secret.is_empty()).map(str::to_owned),
        is_pairwise: text(read, "subject_type") == Some("pairwise"),
        sector: text(read, "sector_identifier_uri").map(str::to_owned),
        attributes: attributes(),
    };
    Ok((
        Registration { client: ClientRepresentation::from_object(client)?, metadata: Some(metadata) },
        openid,
    ))
}

fn text<'a>(metadata: &'a JsonObject, name: &str) -> Option<&'a str> {
    metadata.get(name)?.as_str()
}

/// The scope that marks an OpenID Connect request.
pub const OPENID: &str = "openid";

/// Metadata fields that a response includes after the URLs, if their attribute is set.
pub const OPTIONAL_FIELDS: [(&str, &str); 7] = [
    ("initiate_login_uri", client_attribute::INITIATE_LOGIN_URI),
    ("backchannel_token_delivery_mode", client_attribute::CIBA_BACKCHANNEL_TOKEN_DELIVERY_MODE.key),
    (
        "backchannel_client_notification_endpoint",
        client_attribute::CIBA_BACKCHANNEL_CLIENT_NOTIFICATION_ENDPOINT.key,
    ),
    (
        "backchannel_authentication_request_signing_alg",
        client_attribute::CIBA_BACKCHANNEL_AUTH_REQUEST_SIGNING_ALG.key,
    ),
    ("authorization_signed_response_alg", client_attribute::AUTHORIZATION_SIGNED_RESPONSE_ALG.key),
    ("authorization_encrypted_response_alg", client_attribute::AUTHORIZATION_ENCRYPTED_RESPONSE_ALG.key),
    ("authorization_encrypted_response_enc", client_attribute::AUTHORIZATION_ENCRYPTED_RESPONSE_ENC.key),
];

/// Adds the settings in which a registration differs from a plain conversion of the metadata.
fn complete(metadata: &JsonObject, client: &mut JsonObject) {
    let mut put = |name: &str, value: Value| drop(client.insert(name.to_owned(), value));
    if let Some(name) = text(metadata, "client_name") {
        put("name", json!(name));
    }
    let list = |name: &str| metadata.get(name).and_then(Value::as_array).filter(|list| !list.is_empty());
    match (list("grant_types"), list("response_types")) {
        (Some(grants), None) => {
            put("standardFlowEnabled", json!(grants.contains(&json!("authorization_code"))));
        }
        (None, None) => put("standardFlowEnabled", json!(true)),
        // The `none` response type, which only confirms a login, is part of the standard flow.
        (_, Some(responses)) if responses.contains(&json!("none")) => put("standardFlowEnabled", json!(true)),
        _ => {}
    }
    // Requested scopes become optional scopes; only `basic`, which every token needs, is a default scope.
    if text(metadata, "scope").is_some() {
        put("defaultClientScopes", json!(["basic"]));
    }
    let method = text(metadata, "token_endpoint_auth_method");
    let method = method.filter(|method| ["client_secret_basic", "client_secret_post"].contains(method));
    let acr = list("default_acr_values")
        .map(|values| values.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("##"));
    if let Some(Value::Object(attributes)) = client.get_mut("attributes") {
        let mut put = |name: &str, value: Option<String>| {
            attributes.extend(value.map(|value| (name.to_owned(), json!(value))));
        };
        put(client_attribute::SECRET_AUTHENTICATION_ALLOWED_METHOD.key, method.map(str::to_owned));
        put(client_attribute::DEFAULT_ACR_VALUES.key, acr);
        for (member, attribute) in OPTIONAL_FIELDS {
            put(attribute, text(metadata, member).map(str::to_owned));
        }
        for (member, Setting { key: attribute, .. }) in BOOLEAN_FIELDS {
            let is_on = metadata.get(member).and_then(Value::as_bool);
            put(attribute, is_on.map(|is_on| is_on.to_string()));
        }
    }
}

/// The attributes that metadata can set, and that an update therefore deletes if it omits them.
fn attributes() -> Vec<&'static str> {
    let tables = ALGORITHMS
        .into_iter()
        .chain(ATTRIBUTES)
        .chain(OPTIONAL_FIELDS)
        .chain(BOOLEAN_FIELDS.map(|(field, flag)| (field, flag.key)));
    let others = [
        client_attribute::SECRET_AUTHENTICATION_ALLOWED_METHOD.key,
        client_attribute::DEFAULT_ACR_VALUES.key,
        client_attribute::JWKS_STRING.key,
        client_attribute::JWKS_URL.key,
        client_attribute::POST_LOGOUT_REDIRECT_URIS.key,
        client_attribute::REQUEST_URIS.key,
        client_attribute::USE_JWKS_STRING.key,
        client_attribute::USE_JWKS_URL.key,
        client_attribute::X509_SELF_SIGNED.key,
    ];
    tables.map(|(_, attribute)| attribute).chain(others).collect()
}

/// Removes `openid` from the client's scopes and returns whether it was there.
///
/// Every client may request it, so it needs no client scope and no policy's approval. A realm's own client scope of that
/// name is treated like any other.
fn take_openid(realm: &RealmView, client: &mut JsonObject) -> bool {
    let Some(Value::Array(scopes)) = client.get_mut("optionalClientScopes") else { return false };
    let count = scopes.len();
    if realm.scope_by_name(OPENID).is_none() {
        scopes.retain(|scope| scope != OPENID);
    }
    scopes.len() < count
}

/// The boolean metadata fields and their attributes.
pub const BOOLEAN_FIELDS: [(&str, Setting<bool>); 3] = [
    (
        "tls_client_certificate_bound_access_tokens",
        client_attribute::TLS_CLIENT_CERTIFICATE_BOUND_ACCESS_TOKENS,
    ),
    ("dpop_bound_access_tokens", client_attribute::DPOP_BOUND_ACCESS_TOKENS),
    ("require_pushed_authorization_requests", client_attribute::REQUIRE_PUSHED_AUTHORIZATION_REQUESTS),
];
