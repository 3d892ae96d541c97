//! `keyraft-email-link`.

use std::time::Duration;

use anyhow::Result;
use keyraft_harness::{Agent, Mailbox};
use serde_json::json;

use super::{
    assert_page,
    email_code::{begin, change_user, post, realm},
    has_code, submit,
};
use crate::{keyraft, support::shop::Shop};

const ELSEWHERE: &str = "only in the browser that asked for it";
const VOID: &str = "That link is no longer valid";

#[crate::ci_test]
async fn email_link_signs_in_only_the_browser_that_requested_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, "A cookie, A { R user, R keyraft-email-link }", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let (mut agent, page) = begin(&shop, "alice").await?;
    let link = mailbox.get(0).await?.link()?;
    let (mut victim, _) = begin(&shop, "nobody").await?;

    for other in [&mut Agent::new(&keyraft), &mut victim] {
        let before = other.cookies();
        let refused = other.open(&link).await?;

        assert_page(&refused, 400, ELSEWHERE);
        assert!(other.cookies() == before && !refused.body.contains("client_data"), "{}", refused.body);
    }
    assert_page(&agent.open(page.form()?.action.as_str()).await?, 200, "kc-email-link-sent");
    assert_page(&agent.open(&link.replace("key=", "key=A")).await?, 200, VOID);
    assert!(has_code(&agent.open(&link).await?));
    assert_page(&agent.open(&link).await?, 400, ELSEWHERE);
    assert_eq!(mailbox.all().len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn email_link_is_void_after_its_use_a_resend_or_a_change_of_the_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let tree = "R user, R keyraft-email-link(keyraft.email.resendCooldown=0), R pw";
    let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let (mut agent, page) = begin(&shop, "alice").await?;
    let first = mailbox.get(0).await?.link()?;
    post(&mut agent, &page, "send", "on").await?;
    let link = mailbox.get(1).await?.link()?;
    assert_page(&agent.open(&first).await?, 200, VOID);

    for change in [
        json!({ "enabled": false }),
        json!({ "enabled": true, "email": "new@example.com", "emailVerified": true }),
    ] {
        change_user(&realm, &alice.id, change).await?;
        assert_page(&agent.open(&link).await?, 200, VOID);
    }

    post(&mut agent, &page, "send", "on").await?;
    let link = mailbox.get(2).await?.link()?;
    let mut replay = agent.clone();
    let password = agent.open(&link).await?;
    assert_page(&replay.open(&link).await?, 200, VOID);
    let password = agent.open(password.url.as_str()).await?;
    assert!(has_code(&submit(&mut agent, &password, &[("password", &alice.password)]).await?));
    Ok(())
}

#[tokio::test]
async fn email_code_and_link_expire() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let tree = "R user, R keyraft-email-code(keyraft.email.lifespan=30), R keyraft-email-link(keyraft.email.lifespan=30)";
    let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let (mut at_link, page) = begin(&shop, "alice").await?;
    submit(&mut at_link, &page, &[("code", &mailbox.get(0).await?.code()?)]).await?;
    let link = mailbox.get(1).await?.link()?;
    let (mut at_code, page) = begin(&shop, "alice").await?;
    let code = mailbox.get(2).await?.code()?;

    keyraft.advance(Duration::from_secs(31)).await?;

    assert_page(&at_link.open(&link).await?, 200, VOID);
    assert_page(&submit(&mut at_code, &page, &[("code", &code)]).await?, 200, "no longer valid");
    Ok(())
}
