//! Builds a new client, whatever its origin. An import stores many clients in one statement, so storing is the caller's job.

use indexmap::IndexSet;
use keyraft_crypto::random;
use keyraft_model::{Client, JsonObject, ScopeId, UnixMs, client_attribute};
use serde_json::{Value, json};
use url::Url;

use crate::Error;

/// The length of a generated client secret, as in Keycloak.
pub const SECRET_LENGTH: usize = 86;

/// The source of a new client.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ClientOrigin {
    /// The admin API, the console or client registration.
    Request,
    /// A realm file or a partial import.
    Import,
}

/// The realm's client scopes for clients that name none.
pub struct RealmScopes<'a> {
    /// The default client scopes.
    pub defaults: &'a [ScopeId],
    /// The optional client scopes.
    pub optionals: &'a [ScopeId],
    /// Whether a scope is for that protocol.
    pub is_for: &'a dyn Fn(&ScopeId, &str) -> bool,
}

/// Builds a client from its representation. `read` parses the fields, and resolves the names in them.
pub fn new_client(
    origin: ClientOrigin,
    mut fields: JsonObject,
    scopes: &RealmScopes<'_>,
    now: UnixMs,
    read: impl FnOnce(JsonObject) -> Result<Client, Error>,
) -> Result<Client, Error> {
    let has = |name| fields.get(name).is_some_and(Value::is_array);
    let has_origins = has("webOrigins");
    let has_scopes = has("defaultClientScopes") || has("optionalClientScopes");
    fill_defaults(&mut fields);
    let mut client = read(fields)?;
    client
        .attributes
        .entry(client_attribute::REALM_CLIENT.key.to_owned())
        .or_insert_with(|| "false".to_owned());
    if !has_origins {
        client.web_origins = origin.web_origins(&client);
    }
    if !has_scopes {
        let protocol = client.protocol.as_deref().unwrap_or("openid-connect");
        let of = |list: &[ScopeId]| list.iter().filter(|id| (scopes.is_for)(id, protocol)).cloned().collect();
        (client.default_client_scopes, client.optional_client_scopes) =
            (of(scopes.defaults), of(scopes.optionals));
    }
    // Keycloak exports its built-in bearer-only clients without a secret.
    let needs_secret =
        if origin == ClientOrigin::Import { client.is_confidential() } else { !client.public_client };
    if needs_secret && client.secret.is_none() {
        generate_secret(&mut client, now);
    }
    Ok(client)
}

/// Fills in Keycloak's defaults for the fields that a client omits.
pub fn fill_defaults(fields: &mut JsonObject) {
    let consents = fields.get("consentRequired").and_then(Value::as_bool).unwrap_or(false);
    for (name, value) in [
        ("enabled", json!(true)),
        ("standardFlowEnabled", json!(true)),
        ("clientAuthenticatorType", json!("client-secret")),
        ("fullScopeAllowed", json!(!consents)),
        ("nodeReRegistrationTimeout", json!(-1)),
        ("redirectUris", json!([])),
        ("webOrigins", json!([])),
        ("attributes", json!({})),
    ] {
        let field = fields.entry(name).or_insert(Value::Null);
        if field.is_null() {
            *field = value;
        }
    }
}

/// Gives a client a random secret.
pub fn generate_secret(client: &mut Client, now: UnixMs) {
    client.secret = Some(random::alphanumeric(SECRET_LENGTH));
    client.attributes.insert(client_attribute::SECRET_CREATION_TIME.key.to_owned(), now.secs().to_string());
}

impl ClientOrigin {
    /// The default web origins, which are those of the redirect URIs. An import normalizes them.
    pub fn web_origins(self, client: &Client) -> Vec<String> {
        let origins = client.redirect_uris.iter().filter_map(|uri| match self {
            Self::Request => web_origin(uri),
            Self::Import => {
                let url = Url::parse(uri).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
                Some(url.origin().ascii_serialization())
            }
        });
        origins.collect::<IndexSet<_>>().into_iter().collect()
    }
}

/// Returns the origin of an HTTP or HTTPS URL, without normalizing it.
pub fn web_origin(uri: &str) -> Option<String> {
    let scheme = ["https://", "http://"].into_iter().find(|scheme| uri.starts_with(scheme))?;
    let end = uri[scheme.len()..].find(['/', '?', '#']).map_or(uri.len(), |at| scheme.len() + at);
    Some(uri[..end].to_owned()).filter(|origin| origin.len() > scheme.len())
}
