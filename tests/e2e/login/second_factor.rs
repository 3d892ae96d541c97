//! The requirement of a second factor, and the guard of the factors that flows ask for.

mod direct_grant;
mod enrolled;
mod first_enrolment;
mod guard;
mod tokens;
mod wrong_otps;

use anyhow::{Context, Result};
use http::Method;
use keyraft_harness::{Agent, Answer, Mailbox, Person, code_now};
use serde_json::{Value, json};

use crate::{
    console::{administrator, agent::Console},
    federation::brokering::{ALIAS, Broker},
    in_process,
    login::flow_engine::{assert_page, has_code, realm_with, sign_in, submit},
    oidc::legacy_exchange,
    support::shop::{Shop, parameter},
    tokens::eligibility::{admin, password_grant, put},
};

pub(crate) const REQUIRED: &str = "keyraft.second-factor.required";
const PASSWORD_ONLY: [(&str, &str); 2] = [
    ("browserFlow", "A cookie, A up"),
    ("directGrantFlow", "R direct-grant-validate-username, R direct-grant-validate-password"),
];

fn of_everybody() -> Value {
    json!({ "attributes": { REQUIRED: "everybody" } })
}

fn asks(page: &Answer, field: &str) -> bool {
    page.form().is_ok_and(|form| form.has(field))
}

async fn after_password(shop: &Shop<'_>, person: &Person, more: &[(&str, &str)]) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(more)?).await?;
    let page =
        submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;
    Ok((agent, page))
}

/// Signs in at the provider with the name of an existing account, and agrees to link it.
async fn start_linking(broker: &Broker<'_>, name: &str) -> Result<(Agent, Answer)> {
    broker.provider.sign_in_as(keyraft_harness::provider::person(name));
    let mut agent = broker.agent();
    let mut form = broker.sign_in(&mut agent, &[]).await?.form()?;
    form.fields = vec![("submitAction".to_owned(), "linkAccount".to_owned())];
    let page = agent.send(&form).await?;
    Ok((agent, page))
}

/// Opens the link of "Forgot password".
async fn start_reset(shop: &Shop<'_>, name: &str, mailbox: &Mailbox) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let sent = mailbox.all().len();
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = agent.open(&page.link("reset-credentials")?).await?;
    submit(&mut agent, &page, &[("username", name)]).await?;
    let page = agent.open(&mailbox.get(sent).await?.link()?).await?;
    Ok((agent, page))
}

/// Answers the page that sets up an OTP.
async fn enrol(agent: &mut Agent, page: &Answer) -> Result<Answer> {
    let fields = page.form()?.fields;
    let (_, secret) =
        fields.iter().find(|(name, _)| name == "totpSecret").with_context(|| page.body.clone())?;
    submit(agent, page, &[("totp", &code_now(&keyraft_crypto::encoding::base32(secret.as_bytes())))]).await
}

#[crate::ci_test]
async fn a_clients_requirement_holds_under_single_sign_on_and_in_the_password_grant() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, &PASSWORD_ONLY, json!({})).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let bank = Shop::open_with(&realm, "bank", of_everybody()).await?;
    let alice = realm.person_with_otp("alice").await?;
    let (mut agent, back) = after_password(&blog, &alice, &[]).await?;
    assert!(has_code(&back));

    let silent = bank.authorize(&[("prompt", "none")])?;
    assert_eq!(parameter(&agent.open(&silent).await?.url, "error")?, "login_required");
    let page = agent.open(&bank.authorize(&[])?).await?;
    let page = submit(&mut agent, &page, &[("otp", "wrong")]).await?;
    let back = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    let tokens = bank.redeem(&parameter(&back.url, "code")?).await?;
    assert_eq!(bank.refresh(tokens.text("refresh_token")?).await?.status, 200);
    assert!(has_code(&agent.open(&silent).await?), "the session remembers the factor");

    let refused = password_grant(&bank, &alice, "openid").await?;
    assert_eq!(refused.text("error_description")?, "A second factor is required to use client 'bank'");
    let form = [
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", &alice.password),
        ("scope", "offline_access"),
    ];
    assert_eq!(bank.token(&[&form[..], &[("otp", "wrong")]].concat()).await?.status, 400);
    let offline = bank.token(&[&form[..], &[("otp", &code_now(&alice.otp_secret))]].concat()).await?;
    assert_eq!(bank.refresh(offline.text("refresh_token")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn listed_users_enrol_a_factor_and_enrol_again_after_it_is_deleted() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "groups": [{ "name": "staff", "subGroups": [{ "name": "night" }] }],
        "attributes": { REQUIRED: "listed", "keyraft.second-factor.groups": "/staff" },
    });
    let realm = keyraft.realm("listed", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bob = realm.person("bob").await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff/night"] })).await?;
    assert!(has_code(&after_password(&shop, &bob, &[]).await?.1));
    for _ in 0..2 {
        let (mut agent, page) = after_password(&shop, &alice, &[("scope", "openid offline_access")]).await?;
        let tokens = shop.redeem(&parameter(&enrol(&mut agent, &page).await?.url, "code")?).await?;
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
        let path = format!("/users/{}/credentials", alice.id);
        let held = keyraft.read(&realm.path(&path)).await?;
        let otp =
            held.as_array().into_iter().flatten().find(|held| held["type"] == "otp").context("no OTP")?;
        admin(
            &realm,
            Method::DELETE,
            &format!("{path}/{}", otp["id"].as_str().unwrap_or_default()),
            Value::Null,
        )
        .await?;
    }
    for alias in ["CONFIGURE_TOTP", "webauthn-register", "webauthn-register-passwordless"] {
        put(
            &realm,
            &format!("/authentication/required-actions/{alias}"),
            json!({ "alias": alias, "enabled": false }),
        )
        .await?;
    }
    assert_page(&after_password(&shop, &alice, &[]).await?.1, 400, "needs a second factor");

    realm
        .change(json!({ "attributes": { REQUIRED: "listed", "keyraft.second-factor.groups": "/stuff" } }))
        .await?;
    assert_eq!(password_grant(&shop, &bob, "openid").await?.status, 400, "an unknown name exempts nobody");
    for value in ["listed", "true"] {
        let change = json!({ "attributes": { REQUIRED: value } });
        assert_eq!(
            admin(&realm, Method::PUT, &format!("/clients/{}", shop.uuid), change).await?.status,
            400,
            "{value}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn neither_a_weaker_client_nor_a_password_reset_replaces_a_required_factor() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &PASSWORD_ONLY, settings).await?;
    Shop::open_with(&realm, "bank", of_everybody()).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let alice = realm.person_with_otp("alice").await?;
    for action in ["CONFIGURE_TOTP", "webauthn-register", "CONFIGURE_RECOVERY_AUTHN_CODES"] {
        assert!(asks(&after_password(&blog, &alice, &[("kc_action", action)]).await?.1, "otp"), "{action}");
    }
    assert!(asks(&sign_in(&realm, &blog, &alice, &[("kc_action", "CONFIGURE_TOTP")]).await?, "totpSecret"));

    let (mut agent, page) = start_reset(&blog, "alice", &mailbox).await?;
    assert!(asks(&page, "otp"), "{}", page.body);
    let page = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    assert!(asks(&page, "password-new"), "the device that was just used is kept: {}", page.body);
    Ok(())
}

#[tokio::test]
async fn a_brokered_login_is_one_factor_unless_the_realm_trusts_the_provider() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("brokered", of_everybody()).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;
    let mut agent = broker.agent();
    let page = broker.sign_in(&mut agent, &[]).await?;
    assert_eq!(broker.tokens(&enrol(&mut agent, &page).await?).await?.status, 200);
    assert!(asks(&broker.sign_in(&mut broker.agent(), &[]).await?, "otp"));

    realm
        .change(json!({ "attributes": { REQUIRED: "everybody", "keyraft.second-factor.providers": ALIAS } }))
        .await?;
    assert_eq!(broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn one_otp_does_not_count_twice() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm =
        realm_with(&keyraft, &[("browserFlow", "A cookie, A { R auth-username-form, R otp }")], json!({}))
            .await?;
    let blog = Shop::open(&realm, "blog").await?;
    let bank = Shop::open_with(&realm, "bank", of_everybody()).await?;
    let mut agent = Agent::new(&keyraft);
    let alice = realm.person_with_otp("alice").await?;
    blog.code(&mut agent, &alice).await?;
    let page = agent.open(&bank.authorize(&[])?).await?;
    assert!(asks(&page, "password"), "the OTP alone enrols no further factor: {}", page.body);
    assert!(!has_code(&submit(&mut agent, &page, &[("password", "wrong")]).await?));
    assert!(has_code(&submit(&mut agent, &page, &[("password", &alice.password)]).await?));

    let mut agent = Agent::new(&keyraft);
    let bob = realm.person_with_otp("bob").await?;
    let path = format!("/users/{}/credentials", bob.id);
    let held = keyraft.read(&realm.path(&path)).await?;
    let password = held.as_array().into_iter().flatten().find(|held| held["type"] == "password");
    let password = password.and_then(|held| held["id"].as_str()).context("no password")?;
    admin(&realm, Method::DELETE, &format!("{path}/{password}"), Value::Null).await?;
    blog.code(&mut agent, &bob).await?;
    let page = agent.open(&bank.authorize(&[])?).await?;
    assert_eq!(parameter(&page.url, "execution")?, "webauthn-register");
    Ok(())
}

#[crate::ci_test]
async fn the_console_shows_who_is_affected_and_refuses_unknown_roles() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("page", json!({ "groups": [{ "name": "desk" }] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;
    let helen = administrator(&realm, "helen", &["manage-users"]).await?;
    let bob = realm.person("bob").await?;
    let overview = console.open("authentication/second-factor").await?;
    let page = console.follow(&overview, "shop").await?;
    let mode = ("attributes/keyraft.second-factor.required", "listed");
    let roles = "attributes/keyraft.second-factor.client-roles";
    let fields = [mode, (roles, "realm-management.manage-users")];

    let preview = console
        .post(&page, &[&fields[..], &[("_preview", "1")]].concat())
        .await?
        .texts("#consequences")
        .concat();
    assert!(
        preview.contains("2 users are affected") && preview.contains("helen") && !preview.contains("bob"),
        "{preview}"
    );
    assert_eq!(password_grant(&shop, &helen, "openid").await?.status, 200, "a preview saves nothing");
    let path = format!("clients/{}/second-factor", shop.uuid);
    let refused = console.try_submit(&path, &[mode, (roles, "realm-management.manage-user")]).await?;
    assert!(refused.has("textarea[aria-invalid]"), "{}", refused.text());
    console.submit(&path, &fields).await?;
    assert_eq!(password_grant(&shop, &helen, "openid").await?.status, 400);
    assert_eq!(password_grant(&shop, &bob, "openid").await?.status, 200);

    console
        .submit("authentication/second-factor", &[mode, ("attributes/keyraft.second-factor.groups", "/desk")])
        .await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["attributes"]["keyraft.second-factor.groups"], "/desk");
    Ok(())
}

#[crate::ci_test]
async fn a_password_login_does_not_clear_wrong_codes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, &PASSWORD_ONLY, json!({ "bruteForceProtected": true })).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let bank = Shop::open_with(&realm, "bank", of_everybody()).await?;
    let alice = realm.person_with_otp("alice").await?;
    let failures = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    let (mut agent, page) = after_password(&bank, &alice, &[]).await?;
    submit(&mut agent, &page, &[("otp", "wrong")]).await?;

    assert!(has_code(&after_password(&blog, &alice, &[]).await?.1));
    assert_eq!(password_grant(&blog, &alice, "openid").await?.status, 200);
    assert_eq!(keyraft.read(&failures).await?["numFailures"], 1);
    assert!(has_code(&sign_in(&realm, &bank, &alice, &[]).await?));
    assert_eq!(keyraft.read(&failures).await?["numFailures"], 0);
    Ok(())
}

#[crate::ci_test]
async fn a_consoles_requirement_holds_at_its_api() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("apis", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let helen = administrator(&realm, "helen", &["view-users"]).await?;
    let tokens = password_grant(&shop, &helen, "openid").await?;
    for (console, url) in [
        ("security-admin-console", format!("{}{}", keyraft.url(), realm.path("/users"))),
        ("account-console", format!("{}/account/credentials", realm.issuer())),
    ] {
        let status = async || {
            let request = keyraft.http().get(&url).header("accept", "application/json");
            anyhow::Ok(request.bearer_auth(tokens.text("access_token")?).send().await?.status())
        };
        assert_eq!(status().await?, 200, "{console}");
        let found = keyraft.read(&realm.path(&format!("/clients?clientId={console}"))).await?;
        put(&realm, &format!("/clients/{}", found[0]["id"].as_str().context("no client")?), of_everybody())
            .await?;
        assert_eq!(status().await?, 403, "{console}");
    }
    Ok(())
}

#[crate::ci_test]
async fn the_admin_consoles_requirement_holds_for_impersonation_by_exchange() -> Result<()> {
    let keyraft = in_process(&["--features=token-exchange,admin-fine-grained-authz:v1"]).await?;
    let realm = keyraft.realm("exchange", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let helen = administrator(&realm, "helen", &["impersonation"]).await?;
    realm.person("bob").await?;
    let tokens = password_grant(&shop, &helen, "openid").await?;
    let form = [("subject_token", tokens.text("access_token")?), ("requested_subject", "bob")];
    assert_eq!(legacy_exchange::exchange(&shop, &form).await?.status, 200);

    let found = keyraft.read(&realm.path("/clients?clientId=security-admin-console")).await?;
    put(&realm, &format!("/clients/{}", found[0]["id"].as_str().context("no client")?), of_everybody())
        .await?;

    assert_eq!(legacy_exchange::exchange(&shop, &form).await?.status, 403);
    Ok(())
}

#[crate::ci_test]
async fn an_earlier_offline_session_gains_the_second_factor() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, &PASSWORD_ONLY, json!({})).await?;
    let mut agent = Agent::new(&keyraft);
    let alice = realm.person_with_otp("alice").await?;
    for shop in [Shop::open(&realm, "blog").await?, Shop::open_with(&realm, "bank", of_everybody()).await?] {
        let page = agent.open(&shop.authorize(&[("scope", "openid offline_access")])?).await?;
        let back = crate::login::flow_engine::answer_all(&mut agent, page, &alice).await?;
        let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200, "{}", shop.client_id);
    }
    Ok(())
}
