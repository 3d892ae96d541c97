//! The hook that a realm asks at every login. `tokens::admission` drives it through every path.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Mailbox, provider};
use serde_json::{Value, json};

use super::{BROWSER, DIRECT, direct_grant, hooked, last_error};
use crate::{
    admin::{regular_expressions::doctor, webhooks::call},
    console::Console,
    federation::brokering::Broker,
    keyraft,
    login::flow_engine::{assert_page, has_code, registration::register, reset, sign_in},
    support::shop::Shop,
    transfer::import_export::site::Site,
};

const FIELD: &str = "attributes/keyraft.login.hook";

fn asking(hook: &str) -> Value {
    json!({ "attributes": { "keyraft.login.hook": hook } })
}

#[crate::ci_test]
async fn realm_login_hook_is_one_setting_that_keeps_the_otp_and_covers_admin_cli() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mock) = hooked(&keyraft, &[]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;
    assert!(console.try_submit("settings/login", &[(FIELD, "risky")]).await?.has("input[aria-invalid]"));
    console.submit("settings/login", &[(FIELD, "risk")]).await?;

    assert_eq!(direct_grant(&shop, &alice).await?.status, 400);
    assert!(mock.calls().is_empty(), "without her OTP, she is not authenticated");
    assert!(has_code(&sign_in(&realm, &shop, &alice, &[]).await?));
    assert!(mock.calls()[0]["data"]["login"]["credentials"].to_string().contains("otp"));

    let cli = Shop { realm: &realm, client_id: "admin-cli".into(), uuid: String::new() };
    assert_eq!(direct_grant(&cli, &bob).await?.status, 200);
    mock.answer(200, json!({ "allow": false, "message": "Suspended" }));
    assert_eq!(direct_grant(&cli, &bob).await?.text("error_description")?, "Suspended");
    assert_eq!(last_error(&realm).await?["error"], "hook_denied");
    assert_eq!(call(&realm, Method::DELETE, "/hooks/risk", &Value::Null).await?.status, 400);

    mock.register(&realm, "texts", "sms").await?;
    for name in ["gone", "texts", " "] {
        assert_eq!(call(&realm, Method::PUT, "", &asking(name)).await?.status, 400, "{name:?}");
    }
    Ok(())
}

#[test]
fn import_and_doctor_name_a_missing_realm_login_hook() -> Result<()> {
    let site = Site::new()?;
    let mut file = asking("gone");
    file["realm"] = "shop".into();

    let report = site.import(&file)?;

    assert!(report.contains(r#"there is no login hook "gone""#), "{report}");
    assert!(doctor(&site)?.contains("login hook gone, which does not exist"));
    Ok(())
}

#[crate::ci_test]
async fn missing_realm_login_hook_refuses_logins_and_can_be_saved_again() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("missing-hook", asking("gone")).await?;
    let bob = realm.person("bob").await?;
    let cli = Shop { realm: &realm, client_id: "admin-cli".into(), uuid: String::new() };
    let mut console = Console::sign_in(&realm, "master", &keyraft.administrator()).await?;

    let stored = keyraft.read(&realm.path("")).await?;
    assert_eq!(call(&realm, Method::PUT, "", &stored).await?.status, 204);
    assert_eq!(direct_grant(&cli, &bob).await?.status, 503);
    assert!(console.open("home").await?.text().contains("login hook gone, which does not exist"));
    console.submit("settings/login", &[(FIELD, "")]).await?;
    assert_eq!(direct_grant(&cli, &bob).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn realm_login_hook_refuses_a_reset_a_registration_and_a_first_broker_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let (realm, mock) = hooked(&keyraft, &[]).await?;
    realm.change(json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() })).await?;
    realm.change(asking("risk")).await?;
    realm.person("alice").await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let mut agent = Agent::new(&keyraft);
    broker.provider.sign_in_as(provider::person("carol"));
    mock.answer(200, json!({ "allow": false }));

    let link = reset::link(&mut agent, &broker.shop.authorize(&[])?, &mailbox).await?;
    assert_page(&agent.open(&link).await?, 403, "Access denied");
    assert_page(&register(&mut agent, &broker.shop).await?, 403, "Access denied");
    assert_page(&broker.sign_in(&mut broker.agent(), &[]).await?, 403, "Access denied");
    assert_eq!(keyraft.read(&realm.path("/users/count?username=carol")).await?, 0);
    Ok(())
}

#[crate::ci_test]
async fn realm_login_hook_that_is_also_a_step_is_asked_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mock) = hooked(&keyraft, &[BROWSER, DIRECT]).await?;
    realm.change(asking("risk")).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    assert!(has_code(&sign_in(&realm, &shop, &alice, &[]).await?));
    assert_eq!(direct_grant(&shop, &alice).await?.status, 200);
    assert_eq!(mock.calls().len(), 2);
    Ok(())
}
