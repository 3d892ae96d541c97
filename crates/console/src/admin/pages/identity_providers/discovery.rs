//! Completes a new provider from its discovery document.

use keyraft_core::admin::identity_providers::{IdentityProviderInput, discovery::Proposal};

use crate::admin::prelude::*;

/// The key of the field with the document's URL.
pub(in crate::admin::pages) const URL: &str = "fromUrl";

/// The types of provider that have a discovery document.
pub(super) const TYPES: [&str; 3] = ["oidc", "keycloak-oidc", "oauth2"];

pub(in crate::admin::pages) fn field() -> Field {
    Field::text(URL, "Discovery URL")
        .hint("Or the provider's issuer URL. It supplies the endpoints and keys, and turns on PKCE if it lists S256.")
}

/// Moves an error in fetching or reading a document to the field that supplied it.
pub(super) fn at(field: &str) -> impl Fn(Error) -> Error {
    move |error| match error {
        Error::Invalid { rule, .. } => invalid(field, rule),
        other => other,
    }
}

/// The call of the admin API that reads a document.
pub(in crate::admin::pages) fn api_call(provider_id: &str, url: &str) -> ApiCall {
    let url = if TYPES.contains(&provider_id) { document_url(url) } else { url.to_owned() };
    ApiCall::new("POST", "identity-provider/import-config")
        .json(&json!({"providerId": provider_id, URL: url}))
}

/// Turns an issuer into the URL of its document (OpenID Connect Discovery 1.0 section 4).
fn document_url(url: &str) -> String {
    if url.contains("/.well-known/") {
        return url.to_owned();
    }
    format!("{}/.well-known/openid-configuration", url.trim_end_matches('/'))
}

/// Adds a document's settings to a provider's representation. Typed text is kept, and switches are only turned on.
pub(in crate::admin::pages) async fn complete(
    cx: &Context,
    mut provider: Value,
    url: &str,
) -> Result<IdentityProviderInput, Error> {
    let (kind, url) = (provider["providerId"].as_str().unwrap_or_default(), document_url(url));
    let Proposal { config, internal_url } =
        cx.core.admin().propose_provider_config(&cx.actor, &cx.realm, kind, &url).await.map_err(at(URL))?;
    if !config.contains_key("issuer") {
        return Err(invalid(URL, "This is not a discovery document: it has no issuer."));
    }
    if let Some(url) = internal_url {
        let advice = "Use “Import a discovery document” to check its URLs before they are saved.";
        return Err(invalid(
            URL,
            format!("The document points to {url}, whose address is internal or unknown. {advice}"),
        ));
    }
    for (key, value) in config {
        let typed = &mut provider["config"][key];
        if matches!(typed.as_str(), None | Some("" | "false")) {
            *typed = value;
        }
    }
    parse_body(&provider)
}
