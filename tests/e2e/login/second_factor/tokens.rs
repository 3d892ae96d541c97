//! With `keyraft.second-factor.guard-tokens`, a client keeps out of other clients' tokens that lack its second factor.

use anyhow::Result;
use keyraft_harness::{ProxiedBrowser, code_now, saml::ServiceProvider};
use serde_json::{Value, json};

use super::{PASSWORD_ONLY, REQUIRED, after_password, of_everybody};
use crate::{
    console::Console,
    keyraft,
    login::flow_engine::{realm_with, submit},
    oidc::forward_auth::protect,
    support::shop::{Reply, Shop, claims, parameter},
    tokens::eligibility::{password_grant, put},
};

const GUARD: &str = "keyraft.second-factor.guard-tokens";

/// Whether the access token has `bank` as an audience or as the owner of a role.
fn names_bank(tokens: &Reply) -> Result<bool> {
    let token = claims(tokens.text("access_token")?)?;
    Ok(json!([token["aud"], token["resource_access"]]).to_string().contains("bank"))
}

fn mapper(kind: &str, mut config: Value) -> Value {
    config["access.token.claim"] = "true".into();
    json!({ "protocolMappers": [{ "name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config }] })
}

#[crate::ci_test]
async fn guarded_clients_roles_and_audience_wait_for_the_sessions_second_factor() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &PASSWORD_ONLY, json!({})).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let bank = Shop::open_with(&realm, "bank", of_everybody()).await?;
    let alice = realm.person_with_otp("alice").await?;
    let roles = format!("/clients/{}/roles", bank.uuid);
    realm.create(&roles, json!({ "name": "teller" })).await?;
    let mappings = realm.path(&format!("/users/{}/role-mappings/clients/{}", alice.id, bank.uuid));
    keyraft.admin(http::Method::POST, &mappings, Some(keyraft.read(&realm.path(&roles)).await?)).await?;
    assert!(names_bank(&password_grant(&blog, &alice, "openid").await?)?, "without the option");

    let path = format!("clients/{}/second-factor", bank.uuid);
    let field = format!("attributes/{GUARD}");
    Console::of(&realm).await?.submit(&path, &[(&field, "true")]).await?;

    let (mut agent, back) = after_password(&blog, &alice, &[]).await?;
    let tokens = blog.redeem(&parameter(&back.url, "code")?).await?;
    assert!(!names_bank(&tokens)?);
    assert_eq!(claims(tokens.text("access_token")?)?["aud"], "account");
    let page = agent.open(&bank.authorize(&[])?).await?;
    submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    assert!(names_bank(&blog.refresh(tokens.text("refresh_token")?).await?)?);
    Ok(())
}

fn guarded() -> Value {
    json!({ "attributes": { REQUIRED: "everybody", GUARD: "true" } })
}

#[crate::ci_test]
async fn guarded_client_keeps_out_of_assertions_and_proxy_headers_until_the_second_factor() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &PASSWORD_ONLY, json!({})).await?;
    let bank = Shop::open_with(&realm, "bank", guarded()).await?;
    let alice = realm.person_with_otp("alice").await?;
    let roles = format!("/clients/{}/roles", bank.uuid);
    realm.create(&roles, json!({ "name": "teller" })).await?;
    let mappings = realm.path(&format!("/users/{}/role-mappings/clients/{}", alice.id, bank.uuid));
    keyraft.admin(http::Method::POST, &mappings, Some(keyraft.read(&realm.path(&roles)).await?)).await?;
    // Only a mapper names each of these.
    for client_id in ["ledger", "vault.example", "safe"] {
        realm.client(client_id, guarded()).await?;
    }
    let mappers = [
        ("saml-audience-mapper", json!({ "included.client.audience": "ledger" })),
        ("saml-hardcode-role-mapper", json!({ "role": "vault.example.guest" })),
        ("saml-role-name-mapper", json!({ "role": "offline_access", "new.role.name": "safe.owner" })),
    ]
    .map(|(kind, config)| json!({ "name": kind, "protocol": "saml", "protocolMapper": kind, "config": config }));
    let blog =
        ServiceProvider::create(&realm, "blog", json!({}), json!({ "protocolMappers": mappers })).await?;
    protect(&realm, "wiki", json!({})).await?;
    let mut browser = ProxiedBrowser::new(&keyraft, realm.name(), "wiki", "https://wiki.example");
    browser.sign_in("/", &alice).await?;

    for has_factor in [false, true] {
        if has_factor {
            let page = browser.agent.open(&bank.authorize(&[])?).await?;
            submit(&mut browser.agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
        }
        let admitted = browser.navigate("/").await?;
        assert_eq!(admitted.header("remote-roles")?.contains("bank:teller"), has_factor);
        let response = blog.sign_in(&mut browser.agent, &alice).await?;
        let values = [response.values("Role"), response.texts("Audience")].concat();
        for name in ["teller", "ledger", "vault.example.guest", "safe.owner"] {
            assert_eq!(values.iter().any(|value| value == name), has_factor, "{name} in {values:?}");
        }
        assert!(values.iter().any(|value| value == "view-profile"), "{values:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn guarded_client_is_withheld_as_soon_as_it_takes_the_name_of_an_audience() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[], json!({})).await?;
    let audience = mapper("oidc-audience-mapper", json!({ "included.custom.audience": "bank" }));
    let blog = Shop::open_with(&realm, "blog", audience).await?;
    let alice = realm.person("alice").await?;
    assert!(names_bank(&password_grant(&blog, &alice, "openid").await?)?);

    let path = format!("/clients/{}", realm.client("bank", guarded()).await?);
    assert!(!names_bank(&password_grant(&blog, &alice, "openid").await?)?);

    for (client_id, is_named) in [("other", true), ("bank", false)] {
        put(&realm, &path, json!({ "clientId": client_id })).await?;
        assert_eq!(names_bank(&password_grant(&blog, &alice, "openid").await?)?, is_named, "{client_id}");
    }
    Ok(())
}

#[tokio::test]
async fn guarded_client_is_not_added_by_a_mapper_for_the_users_of_its_requirement() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[], json!({ "groups": [{ "name": "staff" }] })).await?;
    let attributes = json!({ REQUIRED: "listed", "keyraft.second-factor.groups": "/staff", GUARD: "true" });
    realm.client("bank", json!({ "attributes": attributes })).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"] })).await?;
    let bob = realm.person("bob").await?;

    for (name, kind, config) in [
        ("client", "oidc-audience-mapper", json!({ "included.client.audience": "bank" })),
        ("custom", "oidc-audience-mapper", json!({ "included.custom.audience": "bank" })),
        ("claim", "oidc-hardcoded-claim-mapper", json!({ "claim.name": "aud", "claim.value": "bank" })),
        ("role", "oidc-hardcoded-role-mapper", json!({ "role": "bank.teller" })),
        (
            "rename",
            "oidc-role-name-mapper",
            json!({ "role": "offline_access", "new.role.name": "bank.teller" }),
        ),
    ] {
        let shop = Shop::open_with(&realm, name, mapper(kind, config)).await?;
        assert!(!names_bank(&password_grant(&shop, &alice, "openid").await?)?, "{name}");
        assert!(names_bank(&password_grant(&shop, &bob, "openid").await?)?, "{name}");
    }
    Ok(())
}
