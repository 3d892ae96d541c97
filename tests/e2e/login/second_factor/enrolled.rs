//! A factor that a user has counts in the password grant, in account linking and in a password reset.

use anyhow::Result;
use keyraft_harness::{
    Agent, Mailbox, code_now,
    sms::{self, Gateway, NUMBER},
};
use serde_json::json;

use super::{asks, start_linking, start_reset};
use crate::{
    console::Console,
    federation::brokering::Broker,
    keyraft,
    login::flow_engine::{assert_page, has_code, realm_with, submit},
    support::shop::Shop,
    tokens::eligibility::password_grant,
};

const WITH_SMS: (&str, &str) =
    ("browserFlow", "A cookie, A redirector, A { R up, C { R configured, A otp, A keyraft-sms-code } }");

#[crate::ci_test]
async fn password_grant_refuses_a_user_whom_a_flow_in_use_asks_for_an_sms() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[WITH_SMS], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let gateway = Gateway::start(&realm).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person_with_otp("bob").await?;
    assert_eq!(password_grant(&shop, &alice, "openid").await?.status, 200);
    sms::add_number(&realm, &alice.id, NUMBER).await?;
    sms::add_number(&realm, &bob.id, NUMBER).await?;

    let refused = password_grant(&shop, &alice, "openid").await?;
    assert_eq!(refused.text("error_description")?, "A second factor is required to use client 'shop'");
    let code = code_now(&bob.otp_secret);
    for (person, status) in [(&alice, 400), (&bob, 200)] {
        let form = [
            ("grant_type", "password"),
            ("username", &person.name),
            ("password", &person.password),
            ("otp", &code),
        ];
        assert_eq!(shop.token(&form).await?.status, status, "{}", person.name);
    }
    assert!(gateway.hook.calls().is_empty());

    realm.change(json!({ "browserFlow": "browser" })).await?;
    assert_eq!(password_grant(&shop, &alice, "openid").await?.status, 200, "no flow asks for the number");
    Ok(())
}

#[crate::ci_test]
async fn linking_by_password_asks_for_the_sms_that_the_browser_flow_asks_for() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[WITH_SMS], json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let gateway = Gateway::start(&realm).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    sms::add_number(&realm, &alice.id, NUMBER).await?;

    let (mut agent, page) = start_linking(&broker, "alice").await?;
    let page = submit(&mut agent, &page, &[("password", &alice.password)]).await?;
    assert_page(&page, 200, "kc-sms-code-form");
    assert_eq!(
        keyraft.read(&realm.path(&format!("/users/{}/federated-identity", alice.id))).await?,
        json!([])
    );
    assert!(has_code(&submit(&mut agent, &page, &[("code", &gateway.last("code")?)]).await?));

    let (mut agent, page) = start_linking(&broker, "bob").await?;
    assert!(has_code(&submit(&mut agent, &page, &[("password", &bob.password)]).await?));
    Ok(())
}

#[crate::ci_test]
async fn password_reset_asks_for_an_enrolled_factor_after_the_home_pages_remedy() -> Result<()> {
    const WARNING: &str = "can skip a user's second factor";
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &[], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;
    let alice = realm.person_with_otp("alice").await?;
    assert!(asks(&start_reset(&shop, "alice", &mailbox).await?.1, "totpSecret"), "as in Keycloak");
    assert!(console.open("home").await?.text().contains(WARNING));

    console.submit("settings/login/guard-reset", &[]).await?;

    assert!(!console.open("home").await?.text().contains(WARNING));
    assert!(
        asks(&Agent::new(&keyraft).open(&mailbox.get(0).await?.link()?).await?, "otp"),
        "another browser"
    );
    let (mut agent, page) = start_reset(&shop, "alice", &mailbox).await?;
    let page = submit(&mut agent, &page, &[("otp", "wrong")]).await?;
    assert!(asks(&page, "otp"), "{}", page.body);
    let page = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    let new = [("password-new", "another password"), ("password-confirm", "another password")];
    assert!(has_code(&submit(&mut agent, &page, &new).await?), "she keeps her OTP");

    let bob = realm.person("bob").await?;
    let _gateway = Gateway::start(&realm).await?;
    assert!(asks(&start_reset(&shop, "bob", &mailbox).await?.1, "password-new"));
    sms::add_number(&realm, &bob.id, NUMBER).await?;
    assert_page(&start_reset(&shop, "bob", &mailbox).await?.1, 200, "kc-sms-send-form");
    Ok(())
}

#[tokio::test]
async fn linking_by_email_asks_for_an_enrolled_factor_if_a_reset_does() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let attributes = json!({ "keyraft.second-factor.on-reset": "true" });
    let realm =
        realm_with(&keyraft, &[], json!({ "attributes": attributes, "smtpServer": mailbox.settings() }))
            .await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let (mut agent, _) = start_linking(&broker, "alice").await?;

    let page = agent.open(&mailbox.get(0).await?.link()?).await?;

    assert!(asks(&page, "otp"), "{}", page.body);
    assert!(has_code(&submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?));
    Ok(())
}
