//! `prompt=select_account`: a user with a session continues, or signs in as another.

use anyhow::{Context as _, Result};
use keyraft_harness::Agent;
use serde_json::json;

use crate::{keyraft, login::themes::attributes, support::shop::Shop};

#[tokio::test]
async fn user_with_a_session_continues_or_switches() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("select-account", json!({"eventsEnabled": true})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let url = shop.authorize(&[("prompt", "select_account")])?;
    let sessions = async |id: &str| {
        anyhow::Ok(
            keyraft.read(&realm.path(&format!("/users/{id}/sessions"))).await?.as_array().map(Vec::len),
        )
    };
    let mut agent = Agent::new(&keyraft);
    assert!(agent.open(&url).await?.body.contains("kc-form-login"), "without a session there is no choice");
    shop.code(&mut agent, &alice).await?;

    let page = agent.open(&url).await?;
    assert!(page.status == 200 && page.body.contains("alice"), "{}", page.body);
    let next = attributes(&page.body, "#kc-continue", "href").pop().context("no link")?;
    let back = agent.open(page.url.join(&next)?.as_str()).await?;
    assert!(back.url.query_pairs().any(|(name, _)| name == "code"), "{}", back.url);
    for prompt in ["select_account login", "select_account none"] {
        let answer = agent.open(&shop.authorize(&[("prompt", prompt)])?).await?;
        assert!(!answer.body.contains("kc-continue"), "{prompt}");
    }

    let form = agent.open(&url).await?.form()?;
    let mut login = agent.send(&form).await?.form()?;
    login.fill("username", &bob.name);
    login.fill("password", &bob.password);
    let back = agent.send(&login).await?;
    assert!(back.url.query_pairs().any(|(name, _)| name == "code"), "{}", back.body);
    assert_eq!([sessions(&alice.id).await?, sessions(&bob.id).await?], [Some(0), Some(1)]);
    Ok(())
}
