//! The side column and the tabs are short, and still lead to every page.

use anyhow::Result;
use serde_json::json;

use super::Console;
use crate::keyraft;

#[crate::ci_test]
async fn rare_page_is_listed_within_its_area_or_once_the_realm_uses_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("side-column", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let below = "#nav li li a";

    let home = console.open("home").await?;
    assert!(home.texts(below).is_empty(), "{:?}", home.texts(below));
    assert!(home.texts("main a").contains(&"SCIM".to_owned()));
    assert_eq!(console.open("user-federation").await?.texts(below), ["User federation", "SCIM"]);

    realm.change(json!({"scimApiEnabled": true})).await?;
    assert_eq!(console.open("home").await?.texts(below), ["SCIM"]);
    Ok(())
}

#[crate::ci_test]
async fn realm_client_and_user_have_at_most_seven_tabs() -> Result<()> {
    let keyraft = keyraft().await?;
    let clients = json!([{"id": "tabbed", "clientId": "shop", "serviceAccountsEnabled": true}]);
    let realm = keyraft.realm("tabs", json!({"organizationsEnabled": true, "clients": clients})).await?;
    let alice = realm.person("alice").await?;
    let mut console = Console::of(&realm).await?;

    for path in ["settings", "clients/tabbed", &format!("users/{}/agent-access", alice.id), "authentication"]
    {
        let tabs = console.open(path).await?.texts(".tabs a");
        assert!((1..=7).contains(&tabs.len()), "{path}: {tabs:?}");
    }
    let keys = console.open("settings/keys").await?;
    assert_eq!(keys.texts(".tabs [aria-current], .pages [aria-current]"), ["Sessions and tokens", "Keys"]);
    Ok(())
}

#[tokio::test]
async fn built_in_clients_and_scopes_are_folded_unless_they_are_searched_for() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("folded", json!({"clients": [{"clientId": "shop"}]})).await?;
    realm.create("/client-scopes", json!({"name": "orders", "protocol": "openid-connect"})).await?;
    let mut console = Console::of(&realm).await?;

    for (list, own, built_in) in [("clients", "shop", "admin-cli"), ("client-scopes", "orders", "phone")] {
        let page = console.open(list).await?;
        let folded = page.texts("details tbody th a");
        let mut shown = page.texts("tbody th a");
        shown.retain(|name| !folded.contains(name));
        assert_eq!(shown, [own]);
        assert!(folded.contains(&built_in.to_owned()), "{folded:?}");

        let found = console.open(&format!("{list}?q={built_in}")).await?;
        assert!(found.texts("tbody th a") == [built_in] && !found.has("details table"));
    }
    Ok(())
}
