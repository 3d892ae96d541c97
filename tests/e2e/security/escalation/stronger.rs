//! A limited administrator neither weakens nor blocks the logins of a `realm-admin`, and keeps the harmless changes.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    console::administrator,
    in_process,
    support::shop::Shop,
    tokens::eligibility::{CHEAP_HASH, admin, call, password_grant, put, with},
};

/// Returns a realm whose `realm-admin` Ada is linked to `github` and `google`, and the token of a limited administrator.
async fn realm<'a>(keyraft: &'a Keyraft, roles: &[&str]) -> Result<(Realm<'a>, String)> {
    let provider = |alias: &str, kind: &str| json!({ "alias": alias, "providerId": kind, "config": { "clientId": "a", "clientSecret": "b" } });
    let links = ["github", "google"]
        .map(|alias| json!({ "identityProvider": alias, "userId": "a", "userName": "a" }));
    let user = |name: &str| json!({ "id": name, "username": name, "enabled": true, "credentials": [{ "type": "password", "value": "right" }] });
    let ada = json!({ "clientRoles": { "realm-management": ["realm-admin"] }, "federatedIdentities": links });
    let settings = json!({
        "passwordPolicy": CHEAP_HASH, "bruteForceProtected": true, "organizationsEnabled": true,
        "organizations": [{ "id": "acme", "name": "acme" }],
        "identityProviders": [provider("github", "github"), provider("google", "google"), provider("unused", "github")],
        "users": [with(user("ada"), ada), user("bob")],
    });
    let realm = keyraft.realm("stronger", settings).await?;
    let mallory = administrator(&realm, "mallory", roles).await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &mallory, "openid").await?;
    let token = tokens.text("access_token")?.to_owned();
    Ok((realm, token))
}

#[crate::ci_test]
async fn the_logins_of_the_console_need_the_permissions_of_its_users() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let (realm, token) = realm(&keyraft, &["manage-clients"]).await?;
    let found = keyraft.read(&realm.path("/clients?clientId=security-admin-console")).await?;
    let console = format!("/clients/{}", found[0]["id"].as_str().unwrap_or_default());
    put(
        &realm,
        &console,
        json!({ "attributes": { "minimum.acr.value": "gold", "acr.loa.map": r#"{"gold":2}"# } }),
    )
    .await?;
    let scope = async |list: &str| {
        let scopes = keyraft.read(&realm.path(&format!("{console}/{list}-client-scopes"))).await?;
        anyhow::Ok(scopes[0]["id"].as_str().unwrap_or_default().to_owned())
    };
    let default = scope("default").await?;
    let optional = scope("optional").await?;
    let renamed = with(keyraft.read(&realm.path(&console)).await?, json!({ "name": "Console" }));

    for (method, path, body, status) in [
        (Method::PUT, console.clone(), json!({ "attributes": { "minimum.acr.value": "" } }), 403),
        (Method::PUT, console.clone(), json!({ "attributes": { "acr.loa.map": r#"{"gold":1}"# } }), 403),
        (Method::PUT, console.clone(), json!({ "enabled": false }), 403),
        (Method::PUT, console.clone(), json!({ "redirectUris": [] }), 403),
        (
            Method::PUT,
            console.clone(),
            json!({ "redirectUris": [found[0]["redirectUris"][0], "https://x.example/*"] }),
            403,
        ),
        (
            Method::PUT,
            console.clone(),
            json!({ "attributes": { "require.pushed.authorization.requests": "true" } }),
            403,
        ),
        (
            Method::PUT,
            console.clone(),
            json!({ "attributes": { "logoUri": "https://x.example/logo.png" } }),
            204,
        ),
        (Method::DELETE, format!("{console}/default-client-scopes/{default}"), Value::Null, 403),
        (Method::DELETE, format!("/client-scopes/{default}"), Value::Null, 403),
        (Method::PUT, console.clone(), renamed, 204),
        (Method::DELETE, format!("/client-scopes/{optional}"), Value::Null, 204),
    ] {
        assert_eq!(call(&realm, &token, method, &path, body.clone()).await?.status, status, "{path} {body}");
    }
    assert_eq!(
        admin(&realm, Method::DELETE, &format!("/client-scopes/{default}"), Value::Null).await?.status,
        204
    );
    Ok(())
}

#[crate::ci_test]
async fn an_organization_does_not_switch_off_a_stronger_users_provider() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let (realm, token) = realm(&keyraft, &["manage-organizations", "manage-identity-providers"]).await?;
    let acme = "/organizations/acme";
    let providers = "/organizations/acme/identity-providers";
    let status = async |method: Method, path: &str, body: Value| {
        anyhow::Ok(call(&realm, &token, method, path, body).await?.status)
    };
    let enabled = |enabled: bool| json!({ "name": "acme", "enabled": enabled });

    assert_eq!(status(Method::POST, providers, json!("github")).await?, 403);
    assert_eq!(status(Method::POST, providers, json!("unused")).await?, 204);
    assert_eq!(status(Method::PUT, acme, enabled(false)).await?, 204);
    assert_eq!(status(Method::PUT, acme, enabled(true)).await?, 204);

    assert_eq!(admin(&realm, Method::POST, providers, json!("github")).await?.status, 204);
    assert_eq!(status(Method::PUT, acme, enabled(false)).await?, 403);
    assert_eq!(status(Method::DELETE, &format!("{providers}/github"), Value::Null).await?, 403);
    assert_eq!(status(Method::DELETE, acme, Value::Null).await?, 403);
    assert_eq!(status(Method::PUT, acme, enabled(true)).await?, 204);
    Ok(())
}

#[tokio::test]
async fn a_help_desk_clears_the_login_failures_of_all_but_stronger_users() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let (realm, token) = realm(&keyraft, &["manage-users"]).await?;
    let till = Shop::open(&realm, "till").await?;
    let all = "/attack-detection/brute-force/users";
    let failures = async |name: &str| {
        anyhow::Ok(keyraft.read(&realm.path(&format!("{all}/{name}"))).await?["numFailures"].take())
    };

    for (method, path, body, status, of_bob) in [
        (Method::DELETE, format!("{all}/bob"), Value::Null, 204, 0),
        (Method::DELETE, all.to_owned(), Value::Null, 204, 0),
        (Method::PUT, "/users/bob".to_owned(), json!({ "enabled": true }), 204, 0),
        (Method::DELETE, format!("{all}/ada"), Value::Null, 403, 1),
        (Method::PUT, "/users/ada".to_owned(), json!({ "enabled": true }), 204, 1),
    ] {
        admin(&realm, Method::DELETE, all, Value::Null).await?;
        for name in ["ada", "bob"] {
            till.token(&[("grant_type", "password"), ("username", name), ("password", "wrong")]).await?;
        }

        assert_eq!(call(&realm, &token, method, &path, body).await?.status, status, "{path}");
        assert_eq!((failures("ada").await?, failures("bob").await?), (json!(1), json!(of_bob)), "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_stronger_users_provider_can_be_read_and_saved_with_another_display_name() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let (realm, token) = realm(&keyraft, &["manage-identity-providers"]).await?;

    for alias in ["github", "google"] {
        let path = format!("/identity-provider/instances/{alias}");
        let shown = call(&realm, &token, Method::GET, &path, Value::Null).await?.body;
        for (change, status) in [
            (json!({ "displayName": "New", "linkOnly": false, "postBrokerLoginFlowAlias": "" }), 204),
            (json!({ "trustEmail": true }), 403),
            (json!({ "enabled": false }), 403),
        ] {
            let saved = call(&realm, &token, Method::PUT, &path, with(shown.clone(), change.clone())).await?;
            assert_eq!(saved.status, status, "{alias} {change}");
        }
    }
    Ok(())
}
