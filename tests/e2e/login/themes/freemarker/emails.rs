//! The emails of themes with `FreeMarker` templates.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Mailbox};
use serde_json::json;

use super::{Themes, attributes};
use crate::{
    account::reset_links::request_reset,
    operations::start_and_stop::{binary, ended},
    support::shop::Shop,
};

/// A theme whose templates hold the link, or pass other arguments than Keycloak's.
const MAIL: [(&str, &str); 5] = [
    ("mail/email/theme.properties", "parent=base"),
    (
        "mail/email/html/password-reset.ftl",
        r#"<p>${user.firstName}: ${msg("passwordResetBody")}</p><a href="${link}">Go</a>"#,
    ),
    (
        "mail/email/html/email-verification.ftl",
        r#"${kcSanitize(msg("emailVerificationBodyHtml", user.firstName, link))?no_esc}"#,
    ),
    (
        "mail/email/text/email-verification.ftl",
        r#"${msg("emailVerificationBody", user.firstName!"reader", link)}"#,
    ),
    (
        "mail/email/messages/messages_en.properties",
        "passwordResetBody=Use the button.\nemailVerificationBodyHtml=<p>Dear {0},</p><a href=\"{1}\">Confirm</a>\n\
         emailVerificationBody=Dear {0}, open {1}",
    ),
];

/// Returns the text and HTML of a reset email to a verified address and of a verification email. Each has its link.
async fn bodies(themes: &Themes, theme: &str, texts: serde_json::Value) -> Result<Vec<String>> {
    let keyraft = themes.serve().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "emailTheme": theme, "smtpServer": mailbox.settings(), "resetPasswordAllowed": true, "localizationTexts": {"en": texts},
    });
    let realm = keyraft.realm("mail", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person_with("alice", json!({"firstName": "Alice", "emailVerified": true})).await?;
    let bob = realm.person_with("bob", json!({"firstName": "Bob", "emailVerified": false})).await?;
    request_reset(&mut Agent::new(&keyraft), &shop, "alice").await?;
    mailbox.get(0).await?;
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}/send-verify-email", bob.id)), None).await?;

    let mut bodies = Vec::new();
    for number in 0..2 {
        let mail = mailbox.get(number).await?;
        let text = mail.body("text/plain")?;
        let html = mail.body("text/html")?;
        let targets = attributes(&html, "a", "href");
        let link = targets.first().filter(|link| link.contains("action-token?key="));
        assert!(link.is_some_and(|link| text.contains(link)), "{text}\n{html}");
        bodies.extend([text, html]);
    }
    Ok(bodies)
}

#[tokio::test]
async fn email_templates_run_and_a_body_without_its_link_is_replaced() -> Result<()> {
    let [reset_text, reset_html, verify_text, verify_html] =
        &bodies(&Themes::with(&MAIL)?.and_parents()?, "mail", json!({})).await?[..]
    else {
        unreachable!("there are two emails");
    };

    assert!(reset_html.starts_with("<p>Alice: Use the button.</p>"), "{reset_html}");
    assert!(reset_text.starts_with("Hello Alice,"), "{reset_text}");
    // The name is withheld from an unverified address, whether or not the template tests for it.
    assert!(verify_text.starts_with("Dear reader, open http"), "{verify_text}");
    assert!(verify_html.starts_with("<p>Dear ,</p>"), "{verify_html}");
    Ok(())
}

#[crate::ci_test]
async fn texts_for_templates_that_do_not_run_never_cost_an_email_its_link() -> Result<()> {
    let themes = Themes::with(&MAIL)?;
    let (code, said) =
        ended(binary().args(["theme", "convert", "mail", "converted"]).current_dir(themes.0.path()))?;
    assert!(
        code == Some(0) && said.contains("left out") && said.contains("emailVerificationBodyHtml"),
        "{said}"
    );
    let of_realm = json!({
        "passwordResetBody": "No link", "passwordResetBodyHtml": "Dear {0}, <a href=\"{2}\">go</a>",
        "emailVerificationBody": "Dear {0}, for {7}",
    });

    for (theme, texts) in [("mail", json!({})), ("converted", json!({})), ("keyraft", of_realm)] {
        for body in bodies(&themes, theme, texts).await? {
            assert!(body.contains("Hello") && !body.contains("Dear"), "{theme}: {body}");
        }
    }
    Ok(())
}
