//! An admin event names its caller, and is stored only for a change that was made.

use anyhow::Result;
use serde_json::json;

use crate::{
    console::{Console, administrator},
    keyraft,
    support::shop::{Shop, reply},
};

#[tokio::test]
async fn deleting_what_does_not_exist_stores_no_admin_event() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("audit-missing", json!({ "adminEventsEnabled": true })).await?;
    Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let before = keyraft.read(&realm.path("/admin-events")).await?;
    assert_ne!(before, json!([]));

    for missing in ["credentials/none", "consents/shop"] {
        let url = format!("{}{}/{}/{missing}", keyraft.url(), realm.path("/users"), alice.id);
        let answer = reply(keyraft.http().delete(url).bearer_auth(keyraft.token().await?)).await?;

        assert_eq!(answer.status, 404, "{missing}");
        assert_eq!(keyraft.read(&realm.path("/admin-events")).await?, before, "{missing}");
    }
    Ok(())
}

#[crate::ci_test]
async fn admin_event_names_the_caller_of_the_api_and_of_the_console() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("audit-caller", json!({ "adminEventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = administrator(&realm, "ann", &["manage-realm"]).await?;
    let bea = administrator(&realm, "bea", &["manage-realm"]).await?;
    let tokens = shop.sign_in(&ann).await?;
    let mut console = Console::as_user(&realm, &bea).await?;

    let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/roles")));
    request
        .bearer_auth(tokens.text("access_token")?)
        .json(&json!({ "name": "by-api" }))
        .send()
        .await?
        .error_for_status()?;
    console.submit("roles/new", &[("name", "by-console")]).await?;

    for (role, caller) in [("by-api", &ann), ("by-console", &bea)] {
        let events = keyraft.read(&realm.path(&format!("/admin-events?resourcePath=roles/{role}"))).await?;
        assert_eq!(events[0]["authDetails"]["userId"], caller.id, "{role}");
    }
    Ok(())
}
