//! A level of authentication that requires an email step is not reached with the password alone.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Mailbox};
use serde_json::json;

use super::{
    email_code::{begin, change_user, realm},
    has_code, realm_with, sign_in, submit,
};
use crate::{keyraft, support::shop::Shop};

const STEP_UP: &str = "A cookie, A { C { R loa1, R up }, C { R loa2, R { A keyraft-email-code, A otp } } }";
const REFUSED: &str = "Authentication requirements not fulfilled";

#[crate::ci_test]
async fn password_alone_enrols_no_credential_in_place_of_the_email_step() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        "attributes": { "keyraft.offerPasskey": "true" },
    });
    let flows = [("browserFlow", STEP_UP), ("firstBrokerLoginFlow", "R up")];
    let realm = realm_with(&keyraft, &flows, settings).await?;
    let flows = keyraft.read(&realm.path("/authentication/flows")).await?;
    let plain =
        flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "firstBrokerLoginFlow-top");
    let overrides = json!({ "browser": plain.context("no such flow")?["id"] });
    let blog =
        Shop::open_with(&realm, "blog", json!({ "authenticationFlowBindingOverrides": overrides })).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person_with("bob", json!({ "emailVerified": false })).await?;

    for (person, is_guarded) in [(alice, true), (bob, false)] {
        let page = sign_in(&realm, &blog, &person, &[("kc_action", "CONFIGURE_TOTP")]).await?;
        assert_eq!(page.status, if is_guarded { 403 } else { 200 }, "{}", page.body);

        let mut agent = Agent::new(&keyraft);
        let mut form = agent.open(&blog.authorize(&[])?).await?.form()?;
        form.fill("username", &person.name);
        form.fill("password", &person.password);
        form.fields.push(("webauthnAvailable".into(), "on".into()));
        assert_eq!(has_code(&agent.send(&form).await?), is_guarded, "the passkey offer to {}", person.name);
    }
    Ok(())
}

#[tokio::test]
async fn first_address_needs_a_step_up_only_from_a_user_with_a_second_factor() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, STEP_UP, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person_with_otp("bob").await?;

    for (person, is_accepted) in [(alice, true), (bob, false)] {
        change_user(&realm, &person.id, json!({ "email": "", "emailVerified": false })).await?;
        let (mut agent, page) = begin(&shop, &person.name).await?;
        let answer = submit(&mut agent, &page, &[("email", &format!("{}@example.org", person.name))]).await?;

        assert_eq!([has_code(&answer), !answer.body.contains(REFUSED)], [is_accepted; 2], "{}", answer.body);
    }
    Ok(())
}
