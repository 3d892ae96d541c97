//! `update_user_locale` and the language of the pages of a login.

use anyhow::Result;
use keyraft_harness::{Agent, Answer};
use serde_json::json;

use super::{events, stored};
use crate::{
    keyraft,
    login::{page::try_password, required_actions::enter},
    support::shop::{Shop, parameter},
};

fn is_in(page: &Answer, language: &str) -> bool {
    page.body.contains(&format!("<html lang=\"{language}\""))
}

#[tokio::test]
async fn chosen_language_becomes_the_locale_and_applies_once_authenticated() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's markup differs
    }
    let settings = json!({
        "internationalizationEnabled": true, "supportedLocales": ["en", "de", "ar"], "defaultLocale": "en",
        "eventsEnabled": true,
    });
    let realm = keyraft.realm("languages", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut other = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[("ui_locales", "ar")])?).await?;
    let german = agent.open(&page.link("kc_locale=de")?).await?;
    let wrong = try_password(&mut agent, &german, "alice", "wrong").await?;
    assert!(is_in(&page, "ar") && is_in(&wrong, "de"), "{}", wrong.body);
    assert!(stored(&realm, &alice, "").await?["attributes"]["locale"].is_null());
    parameter(&try_password(&mut agent, &wrong, "alice", &alice.password).await?.url, "code")?;
    assert_eq!(stored(&realm, &alice, "").await?["attributes"]["locale"], json!(["de"]));

    let page = other.open(&shop.authorize(&[("ui_locales", "ar"), ("kc_action", "UPDATE_PROFILE")])?).await?;
    let wrong = try_password(&mut other, &page, "alice", "wrong").await?;
    let action = try_password(&mut other, &wrong, "alice", &alice.password).await?;
    assert!(is_in(&wrong, "ar") && is_in(&action, "de"), "{}", action.body);
    assert!(other.cookies().contains(&("KEYCLOAK_LOCALE".into(), "de".into())));

    // Neither a client nor an ordinary login changes the locale.
    parameter(&agent.open(&shop.authorize(&[("kc_locale", "ar")])?).await?.url, "code")?;
    let changes = events(&realm, "UPDATE_PROFILE").await?;
    assert_eq!(changes.iter().map(|event| &event["updated_locale"]).collect::<Vec<_>>(), ["de"]);

    let bob = realm.person_with("bob", json!({ "requiredActions": ["update_user_locale"] })).await?;
    parameter(&enter(&mut Agent::new(&keyraft), &shop, &bob, &[]).await?.url, "code")?;
    Ok(())
}
