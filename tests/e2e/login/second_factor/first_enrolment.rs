//! With `keyraft.second-factor.enrol-by-email`, a password alone enrols no first factor.

use anyhow::Result;
use keyraft_harness::{Agent, Keyraft, Mailbox, Realm};
use serde_json::json;

use super::{after_password, asks, enrol, of_everybody, start_linking, start_reset};
use crate::{
    federation::brokering::Broker,
    keyraft,
    login::flow_engine::{assert_page, has_code, realm_with, sign_in, submit},
    support::shop::{Shop, reply},
    tokens::eligibility::password_grant,
};

const CHECK_EMAIL: &str = "Check your email";

async fn realm<'a>(keyraft: &'a Keyraft, flows: &[(&str, &str)]) -> Result<(Realm<'a>, Mailbox)> {
    let mailbox = Mailbox::start().await?;
    let attributes = json!({ "keyraft.second-factor.enrol-by-email": "true" });
    let settings = json!({ "attributes": attributes, "smtpServer": mailbox.settings() });
    Ok((realm_with(keyraft, flows, settings).await?, mailbox))
}

#[crate::ci_test]
async fn first_enrolment_waits_for_the_link_in_the_same_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mailbox) = realm(&keyraft, &[]).await?;
    let bank = Shop::open_with(&realm, "bank", of_everybody()).await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false })).await?;
    let (mut agent, page) = after_password(&bank, &alice, &[]).await?;
    assert_page(&page, 200, CHECK_EMAIL);
    let link = mailbox.get(0).await?.link()?;

    assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 400);
    let action = page.form()?.action.as_str().replace("/authenticate", "/required-action");
    assert_page(&agent.open(&action).await?, 200, CHECK_EMAIL);
    let page = agent.open(&link).await?;
    assert!(has_code(&enrol(&mut agent, &page).await?));

    assert!(asks(&after_password(&bank, &alice, &[]).await?.1, "otp"));
    assert_eq!(mailbox.all().len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn first_enrolment_needs_the_link_whoever_asks_for_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mailbox) = realm(&keyraft, &[("dockerAuthenticationFlow", "R up, R otp")]).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let alice = realm.person("alice").await?;
    assert!(has_code(&after_password(&blog, &alice, &[]).await?.1));
    for action in
        ["CONFIGURE_TOTP", "webauthn-register-passwordless", "CONFIGURE_RECOVERY_AUTHN_CODES", "idp_link:any"]
    {
        assert_page(&after_password(&blog, &alice, &[("kc_action", action)]).await?.1, 200, CHECK_EMAIL);
    }
    let bob = realm.person_with("bob", json!({ "requiredActions": ["CONFIGURE_TOTP"] })).await?;
    assert_page(&after_password(&blog, &bob, &[]).await?.1, 200, CHECK_EMAIL);
    let carol = realm.person_with_otp("carol").await?;
    assert!(asks(&sign_in(&realm, &blog, &carol, &[("kc_action", "CONFIGURE_TOTP")]).await?, "totpSecret"));

    realm
        .change(json!({ "browserFlow": "dockerAuthenticationFlow-top", "resetPasswordAllowed": true }))
        .await?;
    assert_page(&after_password(&blog, &alice, &[]).await?.1, 200, CHECK_EMAIL);
    assert!(asks(&start_reset(&blog, "bob", &mailbox).await?.1, "totpSecret"), "one link is enough");
    Ok(())
}

#[tokio::test]
async fn first_enrolment_from_a_session_sends_the_link_on_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mailbox) = realm(&keyraft, &[]).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let alice = realm.person("alice").await?;
    let (mut agent, _) = after_password(&blog, &alice, &[]).await?;
    let page = agent.open(&blog.authorize(&[("kc_action", "CONFIGURE_TOTP")])?).await?;
    assert!(mailbox.all().is_empty());

    submit(&mut agent, &page, &[]).await?;
    let page = agent.open(&mailbox.get(0).await?.link()?).await?;
    assert!(has_code(&enrol(&mut agent, &page).await?));
    Ok(())
}

#[crate::ci_test]
async fn first_enrolment_link_is_not_diverted_to_a_new_address() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, _mailbox) = realm(&keyraft, &[]).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let alice = realm.person("alice").await?;
    let tokens = password_grant(&blog, &alice, "openid").await?;
    for (email, status) in [("other@example.org", 400), ("alice@example.com", 204)] {
        let profile = json!({ "username": "alice", "email": email, "firstName": "A", "lastName": "B" });
        let request = keyraft.http().post(format!("{}/account/", realm.issuer())).json(&profile);
        assert_eq!(reply(request.bearer_auth(tokens.text("access_token")?)).await?.status, status, "{email}");
    }

    let bank = Shop::open_with(&realm, "bank", of_everybody()).await?;
    let bob = realm.person_with("bob", json!({ "email": "" })).await?;
    assert_page(&after_password(&bank, &bob, &[]).await?.1, 200, "no confirmed email address");
    for person in [&alice, &bob] {
        let (mut agent, page) = after_password(&blog, person, &[("kc_action", "UPDATE_PROFILE")]).await?;
        let page = submit(&mut agent, &page, &[("email", "other@example.org")]).await?;
        assert_page(&page, 200, "requirements not fulfilled");
    }
    Ok(())
}

#[crate::ci_test]
async fn first_enrolment_link_also_precedes_linking_by_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "A idp-create-user-if-unique, A { R idp-confirm-link, R idp-username-password-form }";
    let (realm, mailbox) = realm(&keyraft, &[("firstBrokerLoginFlow", tree)]).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person("alice").await?;
    let (mut agent, page) = start_linking(&broker, "alice").await?;

    assert_page(&submit(&mut agent, &page, &[("password", &alice.password)]).await?, 200, CHECK_EMAIL);
    assert!(has_code(&agent.open(&mailbox.get(0).await?.link()?).await?));
    Ok(())
}
