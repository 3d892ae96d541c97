//! Confirming the email address, and what emails say before and after that.

use anyhow::Result;
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::json;

use super::{Visitor, assert_page, own_keyraft};
use crate::login::themes::branding::upload;

const CONFIRM: &str = "Confirm this address";

#[tokio::test]
async fn address_is_confirmed_from_the_profile_and_only_then_greeted_by_name() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("confirming", json!({})).await?;
    let mailbox = Mailbox::start().await?;
    let more = json!({ "emailVerified": false, "firstName": "Chosen Name" });
    let alice = realm.person_with("alice.chosen", more).await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    assert_page(&visitor.open("/").await?, 200, &["Not confirmed"], &[CONFIRM]);
    let logo = upload(&realm, r#"<svg xmlns="http://www.w3.org/2000/svg"/>"#).await?;
    realm
        .change(json!({ "smtpServer": mailbox.settings(), "attributes": { "keyraft.branding.logo": logo } }))
        .await?;

    let profile = visitor.open("/").await?;
    assert_page(&profile, 200, &[CONFIRM, "name=\"email\""], &[]);
    let question = visitor.follow(&profile, "VERIFY_EMAIL").await?;
    let sent = visitor.submit(&question, &[]).await?;
    assert!(visitor.submit(&sent, &[]).await?.body.contains("before it is sent again"));
    let mail = mailbox.get(0).await?;
    for body in [mail.body("text/plain")?, mail.body("text/html")?] {
        assert!(
            body.contains("Hello,") && !body.contains("Chosen Name") && !body.contains("alice.chosen"),
            "{body}"
        );
    }
    visitor.agent.open(&mail.link()?).await?;
    assert_page(&visitor.open("/").await?, 200, &["Confirmed"], &[CONFIRM]);

    keyraft
        .admin(Method::PUT, &realm.path(&format!("/users/{}/reset-password-email", alice.id)), None)
        .await?;
    let html = mailbox.get(1).await?.body("text/html")?;
    let source = format!("src=\"{}/resources/branding/", keyraft.url());
    for part in ["Hello Chosen Name,", "alice.chosen", "width=device-width", &source, &logo] {
        assert!(html.contains(part), "{part} {html}");
    }
    Ok(())
}
