//! Rules from Keycloak's weaknesses and from the advisories of other servers.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    account::rest_api::AccountClient,
    admin::authorization::delegation::Policies,
    console::administrator,
    in_process,
    support::{
        jwt_grant_issuer::Partner,
        shop::{Shop, claims, reply},
    },
    tokens::eligibility::{call, password_grant, put, with},
};

#[crate::ci_test]
async fn malformed_tokens_and_media_types_cause_no_server_error() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens = shop.sign_in(&realm.person("alice").await?).await?;
    let access = tokens.text("access_token")?;
    let after_header = &access[access.find('.').unwrap_or_default()..];
    let unknown_algorithm = URL_SAFE_NO_PAD.encode(r#"{"alg":"XS256","typ":"JWT"}"#) + after_header;

    for token in ["=", "==.==.==", &unknown_algorithm, &access[..access.len() - 4]] {
        assert_eq!(shop.userinfo(token).await?.status, 401, "{token}");
    }

    let userinfo = keyraft.http().post(realm.endpoint("userinfo")).header("content-type", ";;/");
    assert!(reply(userinfo.body("access_token=x")).await?.status < 500);

    let registration = format!("{}/clients-registrations/openid-connect/unknown", realm.issuer());
    let update = keyraft.http().put(registration).json(&json!({ "client_id": "unknown", "scope": "openid" }));
    assert_eq!(reply(update).await?.status, 401);
    Ok(())
}

#[crate::ci_test]
async fn values_of_a_request_are_escaped_in_the_login_and_form_post_pages() -> Result<()> {
    const MARKUP: &str = r#""><script>planted</script>"#;

    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    for parameters in [
        [("login_hint", MARKUP), ("ui_locales", MARKUP), ("prompt", "login")],
        [("state", MARKUP), ("response_mode", "form_post"), ("prompt", "none")],
    ] {
        let page = Agent::new(&keyraft).open(&shop.authorize(&parameters)?).await?.body;

        assert!(page.contains("planted") && !page.contains("<script>planted"), "{page}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_user_cannot_verify_their_own_address() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let user = format!("/users/{}", alice.id);
    put(&realm, &user, with(keyraft.read(&realm.path(&user)).await?, json!({ "emailVerified": false })))
        .await?;
    let account = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let profile = account.ask(Method::GET, "/", None).await?.1;

    let claimed = with(profile, json!({ "emailVerified": true, "firstName": "Changed" }));
    assert_eq!(account.ask(Method::POST, "/", Some(claimed)).await?.0, 204);

    let stored = keyraft.read(&realm.path(&user)).await?;
    assert_eq!((&stored["firstName"], &stored["emailVerified"]), (&json!("Changed"), &json!(false)));
    Ok(())
}

#[crate::ci_test]
async fn the_jwt_grant_checks_audience_and_time_and_is_used_once() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let partner = Partner::trust(&shop, &realm.person("alice").await?.id).await?;
    let assertion = partner.sign(&shop, "JWT", json!({}))?;
    let valid = claims(&assertion)?;
    let expires = valid["exp"].as_i64().unwrap_or_default();
    let status_of = async |assertion: &str| {
        let form = [("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"), ("assertion", assertion)];
        anyhow::Ok(shop.token(&form).await?.status)
    };

    for fault in [
        json!({ "aud": "https://other.test" }),
        json!({ "aud": null }),
        json!({ "exp": expires - 3600 }),
        json!({ "exp": null }),
        json!({ "iat": expires + 3600 }),
    ] {
        let faulty = partner.sign_as_given("JWT", with(valid.clone(), fault.clone()))?;
        assert_eq!(status_of(&faulty).await?, 400, "{fault}");
    }

    // A forgery with the same `jti` does not use up the assertion.
    assert_eq!(status_of(&format!("{}AAAA", &assertion[..assertion.len() - 4])).await?, 400);
    assert_eq!(status_of(&assertion).await?, 200);
    assert_eq!(status_of(&assertion).await?, 400);
    Ok(())
}

#[tokio::test]
async fn a_grant_reveals_no_role_or_session_of_a_hidden_client() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let hidden = json!({ "private": ["private"] });
    let settings = json!({
        "adminPermissionsEnabled": true,
        "roles": { "realm": [{ "id": "outer", "name": "outer", "composites": { "client": hidden } }], "client": { "private": [{ "name": "private" }] } },
        "clients": [{ "clientId": "private", "publicClient": true, "directAccessGrantsEnabled": true }],
        "groups": [{ "id": "team", "name": "team", "clientRoles": hidden }],
        "users": [{ "id": "bob", "username": "bob", "clientRoles": hidden }],
    });
    let realm = keyraft.realm("advisory", settings).await?;
    let dana = administrator(&realm, "dana", &["view-realm", "query-users", "query-groups"]).await?;
    let policies = Policies::of(&realm).await?;
    policies.add("policy/user", json!({ "name": "dana", "users": [dana.id] })).await?;
    policies.apply("dana", "Users", &["bob"], "view").await?;
    policies.apply("dana", "Groups", &["team"], "view").await?;
    let form = [
        ("grant_type", "password"),
        ("client_id", "private"),
        ("username", "dana"),
        ("password", &dana.password),
    ];
    reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &dana, "openid").await?;

    for path in [
        "/users/bob/role-mappings",
        "/groups/team/role-mappings",
        "/roles/outer/composites",
        "/ui-ext/effective-roles/users/bob",
        "/ui-ext/role-mappings/roles/outer",
        "/client-session-stats",
    ] {
        assert!(keyraft.read(&realm.path(path)).await?.to_string().contains("private"), "{path}");
        let shown = call(&realm, tokens.text("access_token")?, Method::GET, path, Value::Null).await?;
        assert!(shown.status == 200 && !shown.body.to_string().contains("private"), "{path}: {}", shown.body);
    }
    Ok(())
}
