//! The official Model Context Protocol SDK for Node, as client and as server.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Certificate, Child, Documents, Keyraft, Realm};
use serde_json::json;

use crate::KEYRAFT;
use crate::openid_client::program;

const SECRET: &str = "tools keep this to themselves";

/// Sets the realm up as `docs/guides/mcp.md` says.
async fn protect(realm: &Realm<'_>, resource: &str) -> Result<()> {
    let keyraft = realm.keyraft();
    realm.client("tools", json!({ "secret": SECRET, "attributes": { "resource_url": resource } })).await?;
    let audience = json!({
        "name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.client.audience": "tools", "access.token.claim": "true" },
    });
    let scope = json!({ "name": "mcp:tools", "protocol": "openid-connect", "protocolMappers": [audience] });
    let scope = realm.create("/client-scopes", scope).await?;
    keyraft
        .admin(Method::PUT, &realm.path(&format!("/default-optional-client-scopes/{scope}")), None)
        .await?;
    let components = keyraft.read(&realm.path("/components")).await?;
    let mut all = components.as_array().into_iter().flatten();
    let mut hosts = all.find(|one| one["providerId"] == "trusted-hosts").context("no policy")?.clone();
    hosts["config"]["trusted-hosts"] = json!(["127.0.0.1"]);
    let path = realm.path(&format!("/components/{}", hosts["id"].as_str().context("no id")?));
    keyraft.admin(Method::PUT, &path, Some(hosts)).await?;
    Ok(())
}

#[tokio::test]
async fn mcp_sdk_connects_by_metadata_document_and_by_dynamic_registration() -> Result<()> {
    let Some(mut application) = program("mcp.js")? else { return Ok(()) };
    let folder = Child::folder("mcp")?;
    Certificate::new()?.write_all(&folder)?;
    let authority = folder.join("authority.pem");
    let settings = [("KC_TRUSTSTORE_PATHS", authority.to_str().context("a path")?)];
    let keyraft =
        Keyraft::start_with(KEYRAFT, &["start-dev", "--features=cimd,resource-indicators"], &settings)
            .await?;
    let settings = Documents::realm_settings(&json!({ "cimd-allow-http-scheme": false }));
    let realm = keyraft.realm("mcp", settings).await?;
    let alice = realm.person("alice").await?;
    application.say(&json!({ "issuer": realm.issuer(), "secret": SECRET, "folder": folder }))?;
    let resource = application.hear_url()?;
    // The server and the program have both read their files.
    std::fs::remove_dir_all(&folder)?;
    protect(&realm, &resource).await?;
    application.say(&json!({}))?;

    for is_document in [true, false] {
        let mut agent = Agent::new(&keyraft);
        let mut form = agent.open(&application.hear_url()?).await?.form()?;
        form.fill("username", &alice.name);
        form.fill("password", &alice.password);
        let mut consent = agent.send(&form).await?.form()?;
        consent.fields.retain(|(name, _)| name != "cancel");
        application.say(&json!({ "callback": agent.send(&consent).await?.url.as_str() }))?;

        let caller = json!({ "sub": alice.id, "aud": resource });
        let expected = json!({ "isDocument": is_document, "callers": [caller, caller], "refreshed": true });
        assert_eq!(application.hear()?, expected);
    }
    Ok(())
}
