//! `UPDATE_EMAIL`.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Mailbox};
use serde_json::json;

use super::{enable, events, status, stored, submit};
use crate::{
    keyraft,
    login::required_actions::enter,
    support::shop::{Shop, parameter},
};

const ASK: [(&str, &str); 1] = [("kc_action", "UPDATE_EMAIL")];

#[crate::ci_test]
async fn update_email_validates_and_changes_the_address_and_username() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("new-address", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.person("bob").await?;
    let mut agent = Agent::new(&keyraft);
    assert_eq!(status(&enter(&mut agent, &shop, &alice, &ASK).await?)?, "error", "it is disabled by default");
    enable(&realm, "UPDATE_EMAIL", json!({})).await?;
    let elsewhere = shop.sign_in(&alice).await?;
    realm.change(json!({ "registrationEmailAsUsername": true })).await?;

    let page = agent.open(&shop.authorize(&ASK)?).await?;
    assert_eq!(status(&submit(&mut agent, &page, &[("cancel-aia", "true")]).await?)?, "cancelled");
    let mut page = agent.open(&shop.authorize(&ASK)?).await?;
    for wrong in ["", "nope", "BOB@example.com", &format!("{}@example.com", "a".repeat(300))] {
        page = submit(&mut agent, &page, &[("email", wrong)]).await?;
        assert!(page.body.contains("input-error-email"), "{wrong}: {}", page.body);
    }
    let back = submit(&mut agent, &page, &[("email", "New@example.com"), ("logout-sessions", "on")]).await?;

    assert_eq!(status(&back)?, "success");
    let user = stored(&realm, &alice, "").await?;
    let new = "new@example.com";
    assert_eq!(json!([user["email"], user["username"], user["emailVerified"]]), json!([new, new, false]));
    assert_eq!(shop.refresh(elsewhere.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    let event = &events(&realm, "UPDATE_EMAIL").await?[0];
    assert_eq!(json!([event["previous_email"], event["updated_email"]]), json!(["alice@example.com", new]));

    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["attributes"][1]["permissions"]["edit"] = json!(["admin"]);
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    assert_eq!(status(&agent.open(&shop.authorize(&ASK)?).await?)?, "error", "the address is read-only");
    Ok(())
}

#[tokio::test]
async fn update_email_link_changes_the_pending_address_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's link needs no confirmation and does not continue the login
    }
    let texts = json!({ "en": {
        "emailUpdateConfirmationSubject": "New address", "emailUpdateConfirmationBody": "For {1}, {3}:\n\n{0}\n",
    }});
    let settings = json!({ "smtpServer": mailbox.settings(), "localizationTexts": texts });
    let realm = keyraft.realm("confirmed-address", settings).await?;
    enable(&realm, "UPDATE_EMAIL", json!({ "verifyEmail": "true", "emailResendCooldownSeconds": "600" }))
        .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut other = Agent::new(&keyraft);

    let page = enter(&mut agent, &shop, &alice, &ASK).await?;
    submit(&mut agent, &page, &[("email", "new@example.com")]).await?;
    let mail = mailbox.get(0).await?;
    assert_eq!(mail.to, ["new@example.com"]);
    assert_eq!(mail.header("Subject").as_deref(), Some("New address"));
    for media_type in ["text/plain", "text/html"] {
        assert!(mail.body(media_type)?.contains("For new@example.com, 5 minutes:"), "{media_type}");
    }
    // The pending address keeps the action due, and the cooldown holds in another browser.
    let due = enter(&mut other, &shop, &alice, &[]).await?;
    let early = submit(&mut other, &due, &[("email", "third@example.com")]).await?;
    assert!(early.body.contains("Wait 600 seconds") && mailbox.all().len() == 1, "{}", early.body);

    let scanned = Agent::new(&keyraft).open(&mail.link()?).await?;
    Agent::new(&keyraft).open(&scanned.link("action-token")?).await?;
    assert_eq!(stored(&realm, &alice, "").await?["email"], "alice@example.com");

    let done = agent.open(&mail.link()?).await?;
    assert_eq!(status(&agent.open(&done.link("required-action")?).await?)?, "success");
    let user = stored(&realm, &alice, "").await?;
    assert_eq!(json!([user["email"], user["emailVerified"]]), json!(["new@example.com", true]));
    assert!(user["attributes"]["kc.email.pending"].is_null(), "{user}");
    assert_eq!(agent.open(&mail.link()?).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn update_email_link_is_void_after_a_cancellation_or_another_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's users cannot cancel a pending change
    }
    let settings = json!({ "smtpServer": mailbox.settings(), "verifyEmail": true });
    let realm = keyraft.realm("void-address", settings).await?;
    enable(&realm, "UPDATE_EMAIL", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    for (number, case) in ["discarded", "removed", "moved", "taken"].into_iter().enumerate() {
        let person = realm.person(case).await?;
        let mut agent = Agent::new(&keyraft);
        let new = format!("new-{case}@example.com");
        let page = enter(&mut agent, &shop, &person, &ASK).await?;
        let sent = submit(&mut agent, &page, &[("email", &new)]).await?;
        let mut user = stored(&realm, &person, "").await?;
        assert_eq!(user["attributes"]["kc.email.pending"], json!([new]));
        match case {
            "discarded" => {
                assert_eq!(status(&submit(&mut agent, &sent, &[("discard", "true")]).await?)?, "cancelled");
            }
            "removed" => user["attributes"] = json!({}),
            "moved" => user["email"] = json!("elsewhere@example.com"),
            _ => drop(realm.person_with("rival", json!({ "email": new })).await?),
        }
        if matches!(case, "removed" | "moved") {
            keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}", person.id)), Some(user)).await?;
        }

        assert_eq!(agent.open(&mailbox.get(number).await?.link()?).await?.status, 400, "{case}");
        assert_ne!(stored(&realm, &person, "").await?["email"], json!(new), "{case}");
    }

    // A required change replaces the verification of an unreachable address, and any browser can confirm it.
    let more = json!({ "requiredActions": ["UPDATE_EMAIL"], "emailVerified": false });
    let dora = realm.person_with("dora", more).await?;
    let mut agent = Agent::new(&keyraft);
    let mut phone = Agent::new(&keyraft);
    let page = enter(&mut agent, &shop, &dora, &[]).await?;
    let sent = submit(&mut agent, &page, &[("email", "reachable@example.com")]).await?;
    assert!(!sent.form()?.has("discard") && !sent.form()?.has("cancel-aia"), "{}", sent.body);
    let asked = phone.open(&mailbox.get(4).await?.link()?).await?;
    assert!(phone.open(&asked.link("action-token")?).await?.body.contains("Email updated"));
    parameter(&enter(&mut Agent::new(&keyraft), &shop, &dora, &[]).await?.url, "code")?;
    Ok(())
}
