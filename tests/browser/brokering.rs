//! A sign-in through another realm of the same server.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Window};
use serde_json::json;

use crate::KEYRAFT;
use crate::every_page::check_page;

#[tokio::test]
async fn provider_button_is_accessible_and_signs_in_through_another_realm() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let upstream = keyraft.realm("upstream", json!({})).await?;
    let config = json!({
        "issuer": upstream.issuer(), "authorizationUrl": upstream.endpoint("auth"),
        "tokenUrl": upstream.endpoint("token"), "userInfoUrl": upstream.endpoint("userinfo"),
        "jwksUrl": upstream.endpoint("certs"), "useJwksUrl": "true", "validateSignature": "true",
        "clientId": "partner", "clientSecret": "between two realms", "clientAuthMethod": "client_secret_post",
        "pkceEnabled": "true", "pkceMethod": "S256",
    });
    let provider = json!({ "alias": "partner", "displayName": "Partner", "providerId": "keycloak-oidc", "config": config });
    let realm = keyraft
        .realm("broker", json!({ "identityProviders": [provider], "registrationAllowed": true }))
        .await?;
    let endpoint = format!("{}/broker/partner/endpoint", realm.issuer());
    upstream.client("partner", json!({ "secret": "between two realms", "redirectUris": [endpoint] })).await?;
    let alice = upstream.person("alice").await?;
    let link = json!({ "identityProvider": "partner", "userId": alice.id, "userName": "alice" });
    realm.person_with("local-alice", json!({ "federatedIdentities": [link], "credentials": [] })).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };

    browser.go(&shop.sign_in()).await?;
    assert!(browser.text("#social-partner").await?.contains("Partner"));
    check_page(&keyraft, &browser).await?;
    browser.press("a[href*='/registration']").await?;
    browser.find("#kc-register-form").await?;
    check_page(&keyraft, &browser).await?;
    browser.go(&shop.sign_in()).await?;
    browser.press("#social-partner").await?;
    browser.arrive(&upstream.issuer()).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await?;
    Ok(())
}
