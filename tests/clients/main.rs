//! The clients suite: third-party libraries and tools against the real binary.
//!
//! The libraries do their own validation (signatures, nonces, issuers, state), independently of Keyraft's tests. There
//! is one file per library. Programs in other languages are in `node` and `python`, with pinned library versions.

#![expect(
    clippy::disallowed_methods,
    reason = "tests read their files themselves; nothing here serves requests"
)]

mod admin_tools;
mod agents;
mod apache;
mod authlib;
mod encryption;
mod example;
mod fapi;
mod forward_auth;
mod in_the_browser;
mod keycloak_node;
mod keycloak_python;
mod mcp;
mod mtls;
mod oauth2_proxy;
mod oidc_provider;
mod openid_client;
mod openidconnect;
mod recorder;
mod reverse_proxy;
mod saml;
mod schemathesis;
mod scim_conformance;
mod script;
mod setup;
mod standard_webhooks;
mod terraform;
mod uma;
mod x509;

use anyhow::Result;
use keyraft_harness::Realm;
use serde_json::json;

/// The binary under test.
const KEYRAFT: &str = env!("CARGO_BIN_EXE_keyraft");
/// Nothing listens there: the answer is read off the redirect.
const CALLBACK: &str = "https://shop.example/callback";
const SECRET: &str = "shop keeps this to itself";

/// Creates the client that most libraries use.
async fn shop(realm: &Realm<'_>) -> Result<()> {
    // A client may introspect only tokens that have it as audience, which its own do not by default.
    let audience = json!({
        "name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.client.audience": "shop", "access.token.claim": "true" },
    });
    let client = json!({
        "secret": SECRET, "redirectUris": [CALLBACK], "serviceAccountsEnabled": true, "directAccessGrantsEnabled": true,
        "protocolMappers": [audience],
        "attributes": {
            "post.logout.redirect.uris": "https://shop.example/", "oauth2.device.authorization.grant.enabled": "true",
            "standard.token.exchange.enabled": "true",
        },
    });
    realm.client("shop", client).await?;
    Ok(())
}
