//! The choice among many languages on a login page.

use anyhow::Result;
use keyraft_harness::Agent;
use keyraft_model::locale::LOCALES;
use reqwest::Url;
use serde_json::json;

use super::{attributes, linked};
use crate::{
    keyraft,
    login::page::try_password,
    support::shop::{Shop, parameter},
};

#[tokio::test]
async fn menu_of_many_languages_continues_the_login() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's markup differs
    }
    let settings = json!({
        "internationalizationEnabled": true, "supportedLocales": LOCALES.to_vec(), "defaultLocale": "en",
    });
    let realm = keyraft.realm("language-menu", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[])?).await?.body;
    assert_eq!(attributes(&page, "#kc-locale [name=kc_locale] option", "value").len(), LOCALES.len());
    let [names, values] = ["name", "value"].map(|name| attributes(&page, "#kc-locale input", name));
    let mut url = Url::parse(&linked(&page, "#kc-locale button", "formaction")?)?;
    url.query_pairs_mut().clear().extend_pairs(names.iter().zip(&values)).append_pair("kc_locale", "de");

    let german = agent.open(url.as_str()).await?;
    assert_eq!(attributes(&german.body, "#kc-locale option[selected]", "value"), ["de"]);
    parameter(&try_password(&mut agent, &german, "alice", &alice.password).await?.url, "code")?;
    Ok(())
}
