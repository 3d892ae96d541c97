//! A legacy user store undoes no deletion, and ending its link undoes none of its refusals.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::{
    Directory, OLD_PASSWORD, PASSWORD, add_store, admin, is_enabled, op, read, realm, serve_accounts, server,
    set_enabled, signs_in, user,
};
use crate::{
    admin::{user_jobs::column, webhooks::call},
    console::Console,
    operations::start_and_stop::{Folder, binary, ended},
    support::{server::in_process_on, shop::Shop},
};

#[tokio::test]
async fn markers_and_blocks_move_with_a_backup() -> Result<()> {
    let folder = Folder::new()?;
    let data = folder.path().join("data");
    let file = folder.path().join("export.json");
    let keyraft = in_process_on(&data, &[]).await?;
    let realm = realm(&keyraft, json!({"users": [user("ann"), user("bob")]})).await?;
    let _store = add_store(&realm).await?;
    admin(&realm, Method::DELETE, "/users/ann", Value::Null).await?;
    set_enabled(&realm, "bob", false).await?;
    let mut export = binary();
    export.args(["export", "--realm", realm.name(), "--file"]).arg(&file);
    let (code, said) = ended(export.env("KEYRAFT_DATA_DIR", &data))?;
    assert_eq!(code, Some(0), "{said}");

    let target = server().await?;
    let moved = target.realm_to_be("moved");
    let mut backup: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    backup["realm"] = moved.name().into();
    target.admin(Method::POST, "/admin/realms", Some(backup)).await?;

    assert_eq!(column(&read(&moved, "/removed-users").await?, "/email"), ["ann@example.com"]);
    assert_eq!(Directory::connect(&moved, json!({})).await?.set_active("bob", true).await?, 200);
    assert!(!is_enabled(&moved, "bob").await?);
    let partial = call(&moved, Method::POST, "/partial-export", &Value::Null).await?;
    assert!(partial.status == 200 && !partial.body.to_string().contains("ann@example.com"));
    Ok(())
}

#[crate::ci_test]
async fn user_who_has_not_moved_is_offboarded_until_an_administrator_forgets_it() -> Result<()> {
    let keyraft = server().await?;
    let marker = json!({"id": "7", "username": "restored", "removedAt": 1}).to_string();
    let realm = realm(&keyraft, json!({"attributes": {"keyraft.removed-user.7": marker}})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let _store = add_store(&realm).await?;

    for name in ["ann", "bob", "eve"] {
        let found = directory
            .send(Method::GET, &format!(r#"Users?filter=userName eq "{name}""#), Value::Null)
            .await?;
        assert_eq!(found.body["Resources"][0]["id"], name);
        assert_eq!(directory.delete(name).await?, 204);
    }

    for name in ["ann", "bob@example.com", "restored"] {
        assert!(!signs_in(&shop, name, OLD_PASSWORD).await?, "{name}");
    }
    assert_eq!(column(&read(&realm, "/removed-users?first=1&max=2").await?, "/username"), ["bob", "eve"]);
    assert_eq!(column(&read(&realm, "/removed-users?search=ANN@example.com").await?, "/id"), ["ann"]);
    let rehired = directory.send(Method::POST, "Users", json!({"userName": "eve", "active": true})).await?;
    assert!(rehired.status == 201 && !signs_in(&shop, "eve", OLD_PASSWORD).await?, "{rehired:?}");

    assert!(console.open("users/removed").await?.text().contains("ann@example.com"));
    console.submit("users/removed/ann/forget", &[]).await?;
    admin(&realm, Method::DELETE, "/removed-users/bob", Value::Null).await?;
    assert!(signs_in(&shop, "ann", OLD_PASSWORD).await? && signs_in(&shop, "bob", OLD_PASSWORD).await?);
    Ok(())
}

#[crate::ci_test]
async fn renamed_user_leaves_during_an_outage_of_a_store_that_sends_no_id() -> Result<()> {
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    let (hook, _) = add_store(&realm).await?;
    serve_accounts(&hook, json!({"id": ""}));
    assert!(signs_in(&shop, "ann", OLD_PASSWORD).await?);
    let found = read(&realm, "/users?username=ann").await?;
    let id = found[0]["id"].as_str().context("no id")?;
    let path = format!("Users/{id}");
    let leaving = [
        op("replace", "userName", "left"),
        op("replace", "emails", "left@example.com"),
        op("replace", "active", false),
    ];

    hook.answer(500, json!({}));
    assert_eq!(directory.patch(&path, &leaving).await?.status, 503);
    assert!(!is_enabled(&realm, id).await?);
    hook.answer(200, json!({"user": null}));
    assert_eq!(directory.patch(&path, &leaving).await?.status, 200);
    serve_accounts(&hook, json!({"id": ""}));
    assert!(!signs_in(&shop, "ann", OLD_PASSWORD).await?);
    assert_eq!(directory.delete(id).await?, 204);
    assert!(!signs_in(&shop, "ann", OLD_PASSWORD).await?);
    Ok(())
}

#[crate::ci_test]
async fn neither_a_password_nor_unlinking_admits_a_user_whom_the_store_has_disabled() -> Result<()> {
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let (hook, store) = add_store(&realm).await?;
    let names = ["noticed", "unnoticed", "updated"];
    for name in names {
        signs_in(&shop, name, "wrong").await?;
    }
    serve_accounts(&hook, json!({"enabled": false}));
    signs_in(&shop, "noticed", "wrong").await?;

    let password = json!({"type": "password", "value": PASSWORD});
    for name in ["noticed", "unnoticed"] {
        admin(&realm, Method::PUT, &format!("/users/{name}/reset-password"), password.clone()).await?;
    }
    admin(&realm, Method::PUT, "/users/updated", json!({"credentials": [password]})).await?;

    for name in names {
        assert!(!signs_in(&shop, name, PASSWORD).await?, "{name}");
    }
    serve_accounts(&hook, json!({}));
    assert!(signs_in(&shop, "noticed", PASSWORD).await? && !signs_in(&shop, "noticed", OLD_PASSWORD).await?);
    admin(&realm, Method::POST, &format!("/user-storage/{store}/unlink-users"), Value::Null).await?;
    assert!(!signs_in(&shop, "unnoticed", PASSWORD).await?);
    Ok(())
}
