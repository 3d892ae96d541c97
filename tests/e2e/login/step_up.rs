//! Step-up authentication with the flow from Keycloak's documentation: a password for level 1 and an OTP for level 2.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Answer, Keyraft, Person, Realm, code_now};
use serde_json::{Value, json};

use crate::{
    account::rest_api::AccountClient,
    keyraft,
    login::{page::try_password, required_actions::set_up},
    support::{
        flow_builders::{config, configured, flow, part, step},
        shop::{Shop, claims, parameter},
    },
};

/// Creates a realm with that flow. Level 1 lasts `first` seconds, level 2 ten minutes.
pub(crate) async fn climbing(keyraft: &Keyraft, first: u32) -> Result<Realm<'_>> {
    let level = |name: &str| configured("conditional-level-of-authentication", "REQUIRED", name);
    let flows = [
        flow("climb", true, vec![step("auth-cookie", "ALTERNATIVE"), part("levels", "ALTERNATIVE")]),
        flow("levels", false, vec![part("first", "CONDITIONAL"), part("second", "CONDITIONAL")]),
        flow("first", false, vec![level("one"), step("auth-username-password-form", "REQUIRED")]),
        flow("second", false, vec![level("two"), step("auth-otp-form", "REQUIRED")]),
        flow("plain", true, vec![step("auth-username-password-form", "REQUIRED")]),
    ];
    let configs = [
        config("one", json!({ "loa-condition-level": "1", "loa-max-age": first.to_string() })),
        config("two", json!({ "loa-condition-level": "2", "loa-max-age": "600" })),
    ];
    let settings =
        json!({ "authenticationFlows": flows, "authenticatorConfig": configs, "browserFlow": "climb" });
    keyraft.realm("climb", settings).await
}

/// Redeems the code in a response and returns the ID token's level.
async fn acr(shop: &Shop<'_>, back: &Answer) -> Result<Value> {
    ensure!(back.status == 0, "not sent back: {} {}", back.status, back.body);
    let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
    Ok(claims(tokens.text("id_token")?)?["acr"].clone())
}

pub(crate) async fn give_code(agent: &mut Agent, page: &Answer, person: &Person) -> Result<Answer> {
    let mut form = page.form()?;
    form.fill("otp", &code_now(&person.otp_secret));
    agent.send(&form).await
}

#[crate::ci_test]
async fn step_up_requires_only_the_missing_level() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[])?).await?;
    let first = try_password(&mut agent, &page, "alice", &alice.password).await?;
    assert_eq!(acr(&shop, &first).await?, "1");
    let silent = agent.open(&shop.authorize(&[("acr_values", "2"), ("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    let page = agent.open(&shop.authorize(&[("acr_values", "2")])?).await?;
    assert!(page.form()?.has("otp") && !page.form()?.has("password"), "{}", page.body);
    let second = give_code(&mut agent, &page, &alice).await?;

    assert_eq!(acr(&shop, &second).await?, "2");
    // The level now holds for later requests.
    let again = agent.open(&shop.authorize(&[("acr_values", "2")])?).await?;
    assert_eq!(acr(&shop, &again).await?, "2");
    Ok(())
}

#[crate::ci_test]
async fn new_login_reaches_the_requested_level() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let demands =
        |level: &str| json!({ "id_token": { "acr": { "essential": true, "values": [level] } } }).to_string();

    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[("claims", &demands("2"))])?).await?;
    let asked = try_password(&mut agent, &page, "alice", &alice.password).await?;
    let there = give_code(&mut agent, &asked, &alice).await?;
    assert_eq!(acr(&shop, &there).await?, "2");

    // An essential level is never undercut, and an unknown one cannot be essential.
    let short = agent.open(&shop.authorize(&[("claims", &demands("gold"))])?).await?;
    assert_eq!(short.status, 400);
    assert!(short.body.contains("Invalid parameter: claims"), "{}", short.body);
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[("claims", &demands("3"))])?).await?;
    let bob = realm.person_with_otp("bob").await?;
    let asked = try_password(&mut agent, &page, "bob", &bob.password).await?;
    let short = give_code(&mut agent, &asked, &bob).await?;
    assert_eq!(short.status, 400, "{}", short.url);
    assert!(short.body.contains("Authentication requirements not fulfilled"), "{}", short.body);
    Ok(())
}

#[crate::ci_test]
async fn expired_level_requires_authentication_again() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = climbing(&keyraft, 30).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    let level = shop.authorize(&[("acr_values", "1")])?;
    assert_eq!(acr(&shop, &agent.open(&level).await?).await?, "1");
    keyraft.advance(Duration::from_secs(31)).await?;
    let page = agent.open(&level).await?;

    assert!(page.form()?.has("password"), "{}", page.body);
    // A request without a level reuses the session and gets level 0.
    let plain = agent.open(&shop.authorize(&[])?).await?;
    assert_eq!(acr(&shop, &plain).await?, "0");
    let mut form = page.form()?;
    form.fill("password", &alice.password);
    let renewed = agent.send(&form).await?;
    assert_eq!(acr(&shop, &renewed).await?, "1");
    Ok(())
}

#[crate::ci_test]
async fn step_up_enrols_a_missing_factor_first() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bank = Shop::open_with(&realm, "bank", json!({ "attributes": { "minimum.acr.value": "2" } })).await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    let page = agent.open(&bank.authorize(&[])?).await?;
    assert_eq!(page.status, 200, "{}", page.url);
    assert_eq!(acr(&bank, &set_up(&mut agent, &page).await?.1).await?, "2");
    assert_eq!(acr(&bank, &agent.open(&bank.authorize(&[])?).await?).await?, "2");

    let bob = realm.person("bob").await?;
    let mut agent = Agent::new(&keyraft);
    let demands = json!({ "id_token": { "acr": { "essential": true, "values": ["2"] } } }).to_string();
    let page = agent.open(&shop.authorize(&[("claims", &demands)])?).await?;
    let page = try_password(&mut agent, &page, "bob", &bob.password).await?;
    assert_eq!(acr(&shop, &set_up(&mut agent, &page).await?.1).await?, "2");
    Ok(())
}

#[tokio::test]
async fn a_password_alone_adds_no_second_device() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let adding = shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&adding).await?;
    let fresh = try_password(&mut agent, &page, "alice", &alice.password).await?;
    shop.code(&mut agent, &alice).await?;
    let signed_in = agent.open(&adding).await?;

    assert!(fresh.form()?.has("otp") && signed_in.form()?.has("otp"), "{}", signed_in.body);
    let page = give_code(&mut agent, &signed_in, &alice).await?;
    assert_eq!(acr(&shop, &set_up(&mut agent, &page).await?.1).await?, "2");
    // A first device needs no other, and reaches no level.
    let bob = realm.person("bob").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &bob).await?;
    let page = agent.open(&adding).await?;
    assert_eq!(acr(&shop, &set_up(&mut agent, &page).await?.1).await?, "1");
    Ok(())
}

#[crate::ci_test]
async fn username_with_a_cookie_is_not_fresh_authentication() -> Result<()> {
    let keyraft = keyraft().await?;
    let level = configured("conditional-level-of-authentication", "REQUIRED", "one");
    let flows = [
        flow("named", true, vec![step("auth-username-form", "REQUIRED"), part("first", "CONDITIONAL")]),
        flow("first", false, vec![level, step("auth-password-form", "REQUIRED")]),
    ];
    let configs = [config("one", json!({ "loa-condition-level": "1", "loa-max-age": "600" }))];
    let settings =
        json!({ "authenticationFlows": flows, "authenticatorConfig": configs, "browserFlow": "named" });
    let realm = keyraft.realm("named", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut thief = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    let page = thief.open(&shop.authorize(&[])?).await?;
    let next = try_password(&mut thief, &page, "alice", "").await?.form()?.action;
    for (name, value) in agent.cookies().into_iter().filter(|(name, _)| !name.contains("browser")) {
        thief.plant("localhost", &name, &value);
    }
    let back = thief.open(next.as_str()).await?;

    assert!(
        back.form()?.has("password"),
        "a flow without the cookie step ignores the session: {}",
        back.body
    );
    Ok(())
}

#[crate::ci_test]
async fn device_grant_requires_the_clients_minimum_level() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let attributes = json!({ "oauth2.device.authorization.grant.enabled": "true", "minimum.acr.value": "2" });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": attributes })).await?;
    let mut agent = Agent::new(&keyraft);
    let alice = realm.person_with_otp("alice").await?;
    let begun = shop.post("auth/device", &[("scope", "openid")]).await?;

    let page = agent.open(begun.text("verification_uri_complete")?).await?;
    let page = try_password(&mut agent, &page, "alice", &alice.password).await?;
    assert!(page.form()?.has("otp"), "{}", page.body);
    let mut consent = give_code(&mut agent, &page, &alice).await?.form()?;
    consent.fields.retain(|(name, _)| name != "cancel");
    agent.send(&consent).await?;

    let grant = ("grant_type", "urn:ietf:params:oauth:grant-type:device_code");
    let tokens = shop.token(&[grant, ("device_code", begun.text("device_code")?)]).await?;
    assert_eq!(claims(tokens.text("id_token")?)?["acr"], "2");
    Ok(())
}

#[crate::ci_test]
async fn a_password_alone_removes_no_device() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let low = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let back = Agent::new(&keyraft).sign_in(&shop.authorize(&[("acr_values", "2")])?, &alice).await?;
    let high = AccountClient::with(&shop, &shop.redeem(&parameter(&back, "code")?).await?)?;

    assert_eq!(low.remove_codes().await?, 403);
    assert_eq!(high.remove_codes().await?, 204);
    Ok(())
}

#[crate::ci_test]
async fn password_grant_requires_the_clients_minimum_level() -> Result<()> {
    let keyraft = keyraft().await?;
    let level = |name: &str| configured("conditional-level-of-authentication", "REQUIRED", name);
    let check = |what: &str| step(&format!("direct-grant-validate-{what}"), "REQUIRED");
    let flows = [
        flow("climb", true, vec![part("first", "CONDITIONAL"), part("second", "CONDITIONAL")]),
        flow("first", false, vec![level("1"), check("username"), check("password")]),
        flow("second", false, vec![level("2"), check("otp")]),
    ];
    let configs = ["1", "2"].map(|level| config(level, json!({ "loa-condition-level": level })));
    let settings =
        json!({ "authenticationFlows": flows, "authenticatorConfig": configs, "directGrantFlow": "climb" });
    let realm = keyraft.realm("direct", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let attributes = json!({ "acr.loa.map": r#"{"gold":2}"#, "minimum.acr.value": "gold" });
    let bank = Shop::open_with(&realm, "bank", json!({ "attributes": attributes })).await?;
    let code = code_now(&alice.otp_secret);
    let form =
        [("grant_type", "password"), ("username", "alice"), ("password", &alice.password), ("otp", &code)];

    assert_eq!(claims(shop.token(&form[..3]).await?.text("access_token")?)?["acr"], "1");
    assert_eq!(bank.token(&form[..3]).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(AccountClient::with(&shop, &shop.token(&form[..3]).await?)?.remove_codes().await?, 403);
    let high = bank.token(&form).await?;
    assert_eq!(claims(high.text("access_token")?)?["acr"], "gold");
    assert_eq!(AccountClient::with(&bank, &high)?.remove_codes().await?, 204);
    Ok(())
}

/// A client with a browser flow of its own.
async fn bound<'a>(realm: &'a Realm<'a>, alias: &str) -> Result<Shop<'a>> {
    let flows = realm.keyraft().read(&realm.path("/authentication/flows")).await?;
    let own =
        flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == alias).context("the flow")?;
    Shop::open_with(realm, alias, json!({ "authenticationFlowBindingOverrides": { "browser": own["id"] } }))
        .await
}

#[crate::ci_test]
async fn password_alone_changes_no_otp_device_that_another_client_requires() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    realm.change(json!({ "browserFlow": "plain" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let adding = shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&adding).await?;
    let offered = try_password(&mut agent, &page, "alice", &alice.password).await?;
    assert!(offered.form()?.has("totp"), "a flow that nobody uses guards nothing");

    bound(&realm, "climb").await?;

    assert_eq!(AccountClient::with(&shop, &shop.sign_in(&alice).await?)?.remove_codes().await?, 403);
    let mut form = offered.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    assert_eq!(agent.send(&form).await?.status, 403);
    let page = agent.open(&adding).await?;
    assert_eq!(try_password(&mut agent, &page, "alice", &alice.password).await?.status, 403);
    // The default flow requires the OTP and has no levels.
    let usual = bound(&realm, "browser").await?;
    assert_eq!(AccountClient::with(&usual, &usual.sign_in(&alice).await?)?.remove_codes().await?, 204);
    Ok(())
}

#[crate::ci_test]
async fn second_otp_device_can_be_added_right_after_the_first() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    realm.change(json!({ "browserFlow": "browser" })).await?;
    bound(&realm, "climb").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let adding = shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?;
    let mut hers = Agent::new(&keyraft);
    let mut other = Agent::new(&keyraft);
    shop.code(&mut hers, &alice).await?;
    shop.code(&mut other, &alice).await?;

    let page = hers.open(&adding).await?;
    set_up(&mut hers, &page).await?;

    assert!(hers.open(&adding).await?.form()?.has("totp"));
    assert_eq!(other.open(&adding).await?.status, 403);
    Ok(())
}
