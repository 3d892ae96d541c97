//! Service accounts belong to their client and cannot sign in as users.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Person};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{REDIRECT, SECRET, Shop, reply},
};

/// The path of a client's service account in the admin API.
async fn account_of(shop: &Shop<'_>) -> Result<String> {
    let path = shop.realm.path(&format!("/clients/{}/service-account-user", shop.uuid));
    let account = shop.realm.keyraft().read(&path).await?;
    Ok(shop.realm.path(&format!("/users/{}", account["id"].as_str().context("no id")?)))
}

#[crate::ci_test]
async fn service_account_cannot_be_given_a_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("accounts", json!({})).await?;
    let account = account_of(&Shop::open(&realm, "shop").await?).await?;
    let password = json!({ "type": "password", "value": "mine now" });

    for (path, body) in [("/reset-password", password.clone()), ("", json!({ "credentials": [password] }))] {
        let asked = keyraft.http().put(format!("{}{account}{path}", keyraft.url())).json(&body);
        let answer = reply(asked.bearer_auth(keyraft.token().await?)).await?;
        assert_eq!(answer.refusal(), (400, "You can not manage credentials for this user"), "{path}");
    }

    assert_eq!(keyraft.read(&format!("{account}/credentials")).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn service_account_cannot_sign_in_with_an_imported_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let name = "service-account-shop";
    let password = "mine now";
    let contents = json!({
        "clients": [{
            "clientId": "shop", "secret": SECRET, "redirectUris": [REDIRECT],
            "serviceAccountsEnabled": true, "directAccessGrantsEnabled": true,
        }],
        "users": [{
            "username": name, "serviceAccountClientId": "shop", "enabled": true,
            "email": "shop@example.com", "firstName": "Shop", "lastName": "Example",
            "credentials": [{ "type": "password", "value": password }],
        }],
    });
    let realm = keyraft.realm("accounts", contents).await?;
    let shop = Shop { realm: &realm, client_id: "shop".to_owned(), uuid: String::new() };
    let id = String::new();
    let otp_secret = String::new();
    let account = Person { id, name: name.to_owned(), password: password.to_owned(), otp_secret };

    let granted =
        shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await?;
    let in_browser = shop.code(&mut Agent::new(&keyraft), &account).await;

    assert_eq!(granted.refusal(), (400, "invalid_grant"));
    assert!(in_browser.is_err(), "{in_browser:?}");
    assert_eq!(shop.token(&[("grant_type", "client_credentials")]).await?.status, 200);
    Ok(())
}

#[tokio::test]
async fn disabled_or_deleted_service_account_is_reported_and_restored_by_an_update() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("accounts", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let account = account_of(&shop).await?;
    let client = realm.path(&format!("/clients/{}", shop.uuid));
    let ask = async || shop.token(&[("grant_type", "client_credentials")]).await;

    keyraft.admin(Method::PUT, &account, Some(json!({ "enabled": false }))).await?;
    let disabled = ask().await?;
    keyraft.admin(Method::DELETE, &account, None).await?;
    let gone = ask().await?;
    keyraft.admin(Method::PUT, &client, Some(keyraft.read(&client).await?)).await?;

    assert_eq!([disabled.refusal(), gone.refusal()], [(401, "invalid_request"); 2]);
    assert_eq!(disabled.text("error_description")?, "User 'service-account-shop' disabled");
    assert_eq!(
        gone.text("error_description")?,
        "The associated service account for the client does not exist"
    );
    assert_eq!(ask().await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn service_account_token_is_limited_by_the_session_lifespan() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "accessTokenLifespan": 86_400, "ssoSessionMaxLifespan": 3_600 });
    let realm = keyraft.realm("accounts", settings).await?;
    let brief = json!({ "attributes": { "client.session.max.lifespan": "200" } });

    for (name, settings, lasts) in [("shop", json!({}), 3_600), ("brief", brief, 200)] {
        let shop = Shop::open_with(&realm, name, settings).await?;
        assert_eq!(shop.token(&[("grant_type", "client_credentials")]).await?.body["expires_in"], lasts);
    }
    Ok(())
}
