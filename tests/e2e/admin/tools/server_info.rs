//! `GET /admin/serverinfo`, in which tools look up a feature or provider before they use it.

use anyhow::{Context as _, Result};
use serde_json::json;

use crate::keyraft;

#[crate::ci_test]
async fn server_info_lists_the_features_and_providers_that_run() -> Result<()> {
    let keyraft = keyraft().await?;
    let info = keyraft.read("/admin/serverinfo").await?;
    let features = info["features"].as_array().context("no features")?;
    let disabled = info["profileInfo"]["disabledFeatures"].as_array().context("no disabled features")?;

    for (name, is_enabled) in [("DPOP", true), ("ORGANIZATION", true), ("SCRIPTS", false)] {
        let feature = features.iter().find(|feature| feature["name"] == name).context(name)?;
        assert_eq!((&feature["enabled"], disabled.contains(&json!(name))), (&json!(is_enabled), !is_enabled));
    }
    for (spi, id) in [
        ("authenticator", "auth-otp-form"),
        ("client-authenticator", "client-jwt"),
        ("client-policy-executor", "pkce-enforcer"),
        ("form-action", "registration-user-creation"),
        ("identity_provider", "oidc"),
        ("keys", "eddsa-generated"),
        ("oauth2-grant-type", "refresh_token"),
        ("required-action", "VERIFY_EMAIL"),
        ("social", "github"),
        ("userProfile", "declarative-user-profile"),
        ("validator", "length"),
    ] {
        assert!(info["providers"][spi]["providers"][id].is_object(), "{spi}: {id}");
    }
    let providers = info["identityProviders"].as_array().context("no identity providers")?;
    assert!(
        providers
            .contains(&json!({"groupName": "User-defined", "name": "OpenID Connect v1.0", "id": "oidc"}))
    );
    assert!(providers.contains(&json!({"groupName": "Social", "name": "GitHub", "id": "github"})));
    if keyraft.is_own() {
        assert!(disabled.contains(&json!("DOCKER")) && !disabled.contains(&json!("WEB_AUTHN")));
        let authenticators = &info["providers"]["authenticator"]["providers"];
        assert!(authenticators.get("http-basic-authenticator").is_none());
        assert!(authenticators["idp-auto-link"].is_object());
    }
    Ok(())
}

#[tokio::test]
async fn built_in_protocol_mappers_can_be_added_as_they_are() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-built-in", json!({})).await?;
    let mappers = keyraft.read("/admin/serverinfo").await?["builtinProtocolMappers"]["openid-connect"].take();
    assert_eq!(mappers.as_array().map(Vec::len), Some(32));

    let path = format!("/clients/{}/protocol-mappers/add-models", realm.client("app", json!({})).await?);
    super::write(&realm, http::Method::POST, &path, mappers).await
}
