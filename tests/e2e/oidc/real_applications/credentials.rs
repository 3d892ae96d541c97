//! Client secrets, client registration, and what tokens and the account API say.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use crate::{
    account::rest_api::AccountClient,
    keyraft,
    support::shop::{REDIRECT, Shop, claims, reply},
};

#[tokio::test]
async fn a_basic_secret_is_accepted_with_or_without_form_encoding() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("basic", json!({})).await?;
    Shop::open_with(&realm, "shop", json!({ "secret": "a+b%41/=" })).await?;

    for (secret, status) in [("a+b%41/=", 200), ("a%2Bb%2541%2F%3D", 200), ("a b%41/=", 401), ("a+bA/=", 401)]
    {
        let request = keyraft.http().post(realm.endpoint("token")).basic_auth("shop", Some(secret));
        assert_eq!(
            reply(request.form(&[("grant_type", "client_credentials")])).await?.status,
            status,
            "{secret}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn registration_ignores_unknown_metadata_and_accepts_the_scope_openid() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("mcp", json!({})).await?;
    let path = realm.path("/clients-initial-access");
    let initial: Value =
        keyraft.admin(Method::POST, &path, Some(json!({ "count": 2 }))).await?.json().await?;
    let register = async |scope: &str| {
        let metadata = json!({
            "redirect_uris": [REDIRECT], "token_endpoint_auth_method": "none", "scope": scope,
            "client_name#de": "Werkzeug", "x_vendor": { "nested": [1] },
        });
        let request = keyraft.http().post(format!("{}/clients-registrations/openid-connect", realm.issuer()));
        reply(request.bearer_auth(initial["token"].as_str().context("no token")?).json(&metadata)).await
    };

    let registered = register("openid email").await?;

    assert_eq!((registered.status, registered.text("scope")?), (201, "openid email"));
    assert!(registered.body.get("x_vendor").is_none());
    assert_eq!(register("openid unknown").await?.refusal(), (403, "insufficient_scope"));
    Ok(())
}

#[crate::ci_test]
async fn a_script_of_another_origin_can_read_a_401_but_no_data() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("origins", json!({})).await?;
    let tokens = Shop::open(&realm, "shop").await?.sign_in(&realm.person("alice").await?).await?;
    let account = format!("{}/account", realm.issuer());
    let admin = format!("{}{}", keyraft.url(), realm.path(""));

    for url in [format!("{account}/sessions"), account, admin] {
        for (token, status, allowed) in
            [("expired", 401, Some("https://spa.example")), (tokens.text("access_token")?, 403, None)]
        {
            let request = keyraft.http().get(&url).bearer_auth(token).header("accept", "application/json");
            let response = request.header("origin", "https://spa.example").send().await?;
            let header =
                response.headers().get("access-control-allow-origin").and_then(|value| value.to_str().ok());
            assert_eq!((response.status().as_u16(), header), (status, allowed), "{url}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn tokens_have_openid_once_and_no_empty_origin() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("claims", json!({})).await?;
    realm.create("/client-scopes", json!({ "name": "openid", "protocol": "openid-connect" })).await?;
    let settings = json!({ "webOrigins": [""], "defaultClientScopes": ["openid", "web-origins"] });
    let shop = Shop::open_with(&realm, "shop", settings).await?;

    let tokens = shop.sign_in(&realm.person("alice").await?).await?;

    let access = claims(tokens.text("access_token")?)?;
    assert_eq!((tokens.text("scope")?, &access["scope"]), ("openid", &json!("openid")));
    assert_eq!(access.get("allowed-origins"), None);
    Ok(())
}

#[crate::ci_test]
async fn an_account_session_expires_at_its_maximum_lifespan() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("expires", json!({ "ssoSessionMaxLifespan": 7200 })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens = shop.sign_in(&realm.person("alice").await?).await?;

    let (_, sessions) = AccountClient::with(&shop, &tokens)?.ask(Method::GET, "/sessions", None).await?;

    assert_eq!(sessions[0]["expires"], sessions[0]["started"].as_i64().context("no session")? + 7200);
    Ok(())
}
