//! New users with the id of one whose deletion left sessions behind.

use std::path::Path;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_core::storage::seal;
use keyraft_crypto::seal::MasterKeys;
use keyraft_harness::{Realm, Wait, ready_if};
use keyraft_model::{RealmId, UserId};
use keyraft_store::{DbSettings, users};
use serde_json::{Value, json};

use super::{OLD_PASSWORD, PASSWORD, Sessions, add_store, admin, read, realm, table::offline_sessions, user};
use crate::{
    admin::webhooks::call,
    operations::start_and_stop::Folder,
    support::{server::in_process_on, shop::Shop},
};

/// Deletes a user but not their sessions, which no request to this release does.
async fn delete_row(data: &Path, realm: &Realm<'_>, id: &str) -> Result<()> {
    let settings = DbSettings::new(format!("sqlite:{}", data.join("keyraft.db").display()));
    let key = tokio::fs::read_to_string(data.join("master.key")).await?;
    let (db, _) = seal::open_store(&settings, &MasterKeys::parse([key.trim()])?, "run").await?;
    let realm_id = &RealmId::from(read(realm, "").await?["id"].as_str().context("no id")?);
    let id = &UserId::from(id);
    db.write(async |tx| users::delete(&tx, realm_id, id).await).await?;
    db.close().await;
    Wait::timeouts(2)
        .until(async || {
            let status = call(realm, Method::GET, &format!("/users/{id}"), &Value::Null).await?.status;
            ready_if!(status == 404, "the server did not notice the deletion of {id}")
        })
        .await
}

#[tokio::test]
async fn restored_id_revives_no_session_and_a_taken_id_loses_none() -> Result<()> {
    let data = Folder::new()?;
    let keyraft = in_process_on(data.path(), &[]).await?;
    let realm = realm(&keyraft, json!({"users": [user("ann"), user("bob"), user("kept")]})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Sessions::start(&shop, "ann", PASSWORD).await?;
    let bob = Sessions::start(&shop, "bob", PASSWORD).await?;
    let kept = Sessions::start(&shop, "kept", PASSWORD).await?;
    for id in ["ann", "bob"] {
        delete_row(data.path(), &realm, id).await?;
    }
    assert_eq!(offline_sessions(&shop).await?, 3);

    admin(
        &realm,
        Method::POST,
        "/partialImport",
        json!({"ifResourceExists": "FAIL", "users": [user("ann")]}),
    )
    .await?;
    let clash = json!({"ifResourceExists": "FAIL", "users": [{"id": "kept", "username": "other"}]});
    assert_eq!(call(&realm, Method::POST, "/partialImport", &clash).await?.status, 409);
    let _store = add_store(&realm).await?;
    let from_store = Sessions::start(&shop, "bob", OLD_PASSWORD).await?;

    assert_eq!([ann.alive(&shop).await?, bob.alive(&shop).await?], [[false; 2]; 2]);
    assert_eq!([kept.alive(&shop).await?, from_store.alive(&shop).await?], [[true; 2]; 2]);
    Ok(())
}
