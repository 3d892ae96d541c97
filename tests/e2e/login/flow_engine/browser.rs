//! Browser flows.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Form, agent_access};
use serde_json::json;

use super::{STEP_UP, acr, answer_all, assert_page, has_code, realm_with, sign_in, submit};
use crate::{
    keyraft,
    support::shop::{Shop, parameter},
};

#[crate::ci_test]
async fn flow_refusals_end_the_login_with_their_own_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let cases = [
        ("R up, R { A { C { R !role, R deny } }, A { R allow } }", 401, "Access denied"),
        ("R up, R deny(denyErrorMessage=Staff_<b>only)", 401, "Staff &#60;b&#62;only"),
        ("A cookie, A { R user, R pw }, C { R !role, R otp }", 400, "Invalid username or password"),
        ("R up, C { R outside-office-condition, R otp }", 400, "outside-office-condition"),
    ];
    for (tree, status, text) in cases {
        let settings = json!({ "roles": { "realm": [{ "name": "staff" }] } });
        let realm = realm_with(&keyraft, &[("browserFlow", tree)], settings).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;

        assert_page(&sign_in(&realm, &shop, &alice, &[]).await?, status, text);
        keyraft.admin(Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn flow_does_not_let_a_password_replace_a_step_that_is_not_built() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "R up, R { A passkeys-authenticator, A otp, A { R otp } }";
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bob = realm.person("bob").await?;
    let credentials = json!([
        { "type": "password", "value": "alice likes long walks" },
        { "type": "webauthn-passwordless", "secretData": "{}", "credentialData": "{}" },
    ]);
    let alice = realm.person_with("alice", json!({ "credentials": credentials })).await?;

    assert_page(&sign_in(&realm, &shop, &alice, &[]).await?, 400, "passkeys-authenticator");
    assert!(sign_in(&realm, &shop, &bob, &[]).await?.form()?.has("totpSecret"));
    Ok(())
}

#[crate::ci_test]
async fn flow_without_a_password_does_not_enrol_and_does_not_reveal_the_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R user, R otp")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;

    for name in ["alice", "nobody"] {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[])?).await?;
        let asked = submit(&mut agent, &page, &[("username", name)]).await?;
        let again = submit(&mut agent, &asked, &[("otp", "123456")]).await?;

        assert!(asked.form()?.has("otp") && again.form()?.has("otp"), "{name}: {}", again.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn try_another_way_switches_only_to_an_offered_step() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R user, R { A otp, A pw }")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;
    let mut agent = Agent::new(&keyraft);
    let first = agent.open(&shop.authorize(&[])?).await?;
    let post =
        |form: Form, name: &str, value: &str| Form { fields: vec![(name.into(), value.into())], ..form };

    let mut other = agent.clone();
    let only_password = submit(&mut other, &first, &[("username", &bob.name)]).await?;
    let password = submit(&mut agent, &first, &[("username", &alice.name)]).await?;
    let list = agent.send(&post(password.form()?, "tryAnotherWay", "on")).await?;
    let (_, otp_step) = list.form()?.fields.pop().context("no alternatives")?;
    let username_step = parameter(&first.form()?.action, "execution")?;
    let forged = agent.send(&post(list.form()?, "authenticationExecution", &username_step)).await?;
    let otp = agent.send(&post(list.form()?, "authenticationExecution", &otp_step)).await?;

    assert!(!only_password.body.contains("tryAnotherWay") && password.body.contains("tryAnotherWay"));
    assert!(password.form()?.has("password"), "the user's first credential comes first");
    assert_eq!((list.form()?.fields.len(), forged.status), (2, 400));
    assert!(otp.form()?.has("otp"), "{}", otp.body);
    assert!(has_code(&answer_all(&mut agent, otp, &alice).await?));
    Ok(())
}

#[crate::ci_test]
async fn unsupported_default_identity_provider_is_not_replaced_by_the_password_form() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "A cookie, A redirector(defaultProvider=corp), A { R up }";
    let providers = json!([{ "alias": "corp", "providerId": "twitter", "enabled": true, "config": {} }]);
    let realm =
        realm_with(&keyraft, &[("browserFlow", tree)], json!({ "identityProviders": providers })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    assert_page(&sign_in(&realm, &shop, &alice, &[]).await?, 400, "identity-provider-redirector (corp)");
    assert!(has_code(&sign_in(&realm, &shop, &alice, &[("kc_idp_hint", "")]).await?), "as in Keycloak");
    Ok(())
}

#[tokio::test]
async fn api_key_ends_with_a_membership_that_the_flow_requires() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let tree = "A cookie, A { C { R configured, A organization(requiresUserMembership=true) } }, A { R up }";
    let realm =
        realm_with(&keyraft, &[("browserFlow", tree)], json!({ "organizationsEnabled": true })).await?;
    let shop =
        Shop::open_with(&realm, "shop", json!({ "attributes": { agent_access::API_KEYS: "true" } })).await?;
    let alice = realm.person("alice").await?;
    let key = agent_access::create_key(&realm, &alice, "shop", &[]).await?;
    let acme = realm.create("/organizations", json!({ "name": "Acme", "alias": "acme" })).await?;
    let members = realm.path(&format!("/organizations/{acme}/members"));
    keyraft.admin(Method::POST, &members, Some(json!(alice.id))).await?;
    assert!(shop.is_active(&key).await?);

    keyraft.admin(Method::DELETE, &format!("{members}/{}", alice.id), None).await?;

    assert!(!shop.is_active(&key).await?);
    Ok(())
}

#[crate::ci_test]
async fn organization_step_requires_membership() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "A cookie, A { C { R configured, A organization(requiresUserMembership=true) } }, A { R up }";
    let realm =
        realm_with(&keyraft, &[("browserFlow", tree)], json!({ "organizationsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    assert!(has_code(&sign_in(&realm, &shop, &bob, &[]).await?), "there is no organization yet");
    let acme = realm.create("/organizations", json!({ "name": "Acme", "alias": "acme" })).await?;
    realm.create("/organizations", json!({ "name": "Globex", "alias": "globex" })).await?;
    keyraft
        .admin(Method::POST, &realm.path(&format!("/organizations/{acme}/members")), Some(json!(alice.id)))
        .await?;
    let own = [("scope", "openid organization:acme")];
    let other = [("scope", "openid organization:globex")];

    assert_page(&sign_in(&realm, &shop, &bob, &[]).await?, 403, "not a member of any organization");
    assert!(has_code(&sign_in(&realm, &shop, &alice, &own).await?));
    assert_page(
        &sign_in(&realm, &shop, &alice, &other).await?,
        403,
        "not a member of the organization Globex",
    );
    let mut signed_in = Agent::new(&keyraft);
    shop.code(&mut signed_in, &alice).await?;
    assert_page(&signed_in.open(&shop.authorize(&other)?).await?, 403, "Globex");
    Ok(())
}

#[crate::ci_test]
async fn minimum_acr_refuses_a_login_that_stays_below_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let browser = STEP_UP.replace("R loa2,", "R loa2, R configured,");
    let direct = "C { R loa1, R dg-user, R dg-pw }, C { R loa2, R configured, R dg-otp }";
    let realm =
        realm_with(&keyraft, &[("browserFlow", &browser), ("directGrantFlow", direct)], json!({})).await?;
    let bank = Shop::open_with(&realm, "bank", json!({ "attributes": { "minimum.acr.value": "2" } })).await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;

    assert_eq!(acr(&bank, &sign_in(&realm, &bank, &alice, &[]).await?).await?, "2");
    assert_page(&sign_in(&realm, &bank, &bob, &[]).await?, 400, "requirements not fulfilled");
    let grant =
        bank.token(&[("grant_type", "password"), ("username", "bob"), ("password", &bob.password)]).await?;
    assert_eq!(grant.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn essential_acr_is_refused_before_a_required_action() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "C { R loa1, R up }")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "requiredActions": ["UPDATE_PASSWORD"] })).await?;
    let essential = json!({ "id_token": { "acr": { "essential": true, "values": ["2"] } } }).to_string();

    assert_page(
        &sign_in(&realm, &shop, &alice, &[("claims", &essential)]).await?,
        400,
        "requirements not fulfilled",
    );
    Ok(())
}

#[crate::ci_test]
async fn flow_prefers_the_credential_that_an_import_lists_first() -> Result<()> {
    let keyraft = keyraft().await?;
    let data = json!({ "subType": "totp", "digits": 6, "period": 30, "algorithm": "HmacSHA1" });
    let otp =
        json!({ "type": "otp", "secretData": r#"{"value":"secret"}"#, "credentialData": data.to_string() });
    let credentials = json!([otp, { "type": "password", "value": "in clear text" }]);
    let users = json!({ "users": [{ "username": "alice", "enabled": true, "credentials": credentials }] });
    let realm = realm_with(&keyraft, &[("browserFlow", "R user, R { A pw, A otp }")], users).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[])?).await?;

    assert!(submit(&mut agent, &page, &[("username", "alice")]).await?.form()?.has("otp"));
    Ok(())
}
