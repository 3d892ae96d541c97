//! Realms that use the email address as the username.

use anyhow::Result;
use http::Method;
use serde_json::json;

use crate::{account::rest_api::AccountClient, keyraft, support::shop::Shop};

const OLD: &str = "alice@example.com";
const NEW: &str = "new@example.com";

#[tokio::test]
async fn email_as_username_follows_an_admin_email_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("addresses", json!({ "registrationEmailAsUsername": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let path = realm.path(&format!("/users/{}", alice.id));

    let moved = json!({ "email": NEW, "firstName": "Alice", "lastName": "Example" });
    keyraft.admin(Method::PUT, &path, Some(moved)).await?;

    assert_eq!(keyraft.read(&path).await?["username"], NEW);
    for (name, status) in [(OLD, 400), (NEW, 200)] {
        let form = [("grant_type", "password"), ("username", name), ("password", &alice.password)];
        assert_eq!(shop.token(&form).await?.status, status, "{name}");
    }
    realm.create("/users", json!({ "email": OLD })).await?;
    Ok(())
}

#[crate::ci_test]
async fn email_as_username_is_editable_only_if_the_username_is() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("addresses", json!({ "registrationEmailAsUsername": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = realm.person("alice").await?;
    OLD.clone_into(&mut alice.name);
    let asker = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let moved = json!({ "username": OLD, "email": NEW, "firstName": "Alice", "lastName": "Example" });

    for (may, stays) in [(false, OLD), (true, NEW)] {
        realm.change(json!({ "editUsernameAllowed": may })).await?;
        asker.ask(Method::POST, "", Some(moved.clone())).await?;

        let user = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
        assert_eq!([&user["username"], &user["email"]], [stays; 2]);
    }
    Ok(())
}
