//! The pages that count sessions, in a realm that has more of them than a page may wait for.

use std::path::Path;

use anyhow::{Context as _, Result};
use keyraft_cluster::{
    SmallMap, handle,
    row::{BackingRow, LogVersion},
    session::{ClientSession, SessionKind, SessionTimeouts, UserSession},
};
use keyraft_core::storage::{database_backing, seal};
use keyraft_crypto::seal::MasterKeys;
use keyraft_model::{DurationMs, RealmId, UnixMs, UserId};
use keyraft_store::{DbSettings, sessions};
use serde_json::json;

use super::Console;
use crate::{operations::start_and_stop::Folder, support::server::in_process_on};

fn session(realm: &RealmId, client: &str, now: UnixMs) -> UserSession {
    let user = UserId::from("ann");
    let expires = now.plus(DurationMs::from_secs(1_800));
    let client_session = ClientSession {
        started: now,
        last_use: now,
        expires,
        limits: SessionTimeouts::default(),
        scope: String::new(),
        redirect_uri: None,
        notes: SmallMap::default(),
        chains: SmallMap::default(),
    };
    UserSession {
        sid: handle::new_sid(realm, &user).into(),
        kind: SessionKind::Online,
        realm: realm.clone(),
        user,
        started: now,
        last_use: now,
        expires,
        limits: SessionTimeouts::default(),
        remember_me: false,
        ip_address: "192.0.2.1".to_owned(),
        notes: SmallMap::default(),
        clients: [(client.into(), client_session)].into_iter().collect(),
    }
}

/// Stores this many sessions for each client, and removes the log, so that the next server has none of them in memory.
async fn store_sessions(
    data: &Path,
    realm: &RealmId,
    now: UnixMs,
    numbers: [(&str, usize); 2],
) -> Result<()> {
    let mut batch = sessions::FlushBatch::default();
    for (client, number) in numbers {
        for _ in 0..number {
            let row = BackingRow::of_session(&session(realm, client, now), LogVersion::default(), now);
            database_backing::put(&mut batch, row);
        }
    }

    let settings = DbSettings::new(format!("sqlite:{}", data.join("keyraft.db").display()));
    let key = tokio::fs::read_to_string(data.join("master.key")).await?;
    let (db, _) = seal::open_store(&settings, &MasterKeys::parse([key.trim()])?, "run").await?;
    sessions::flush(&db, &batch).await?;
    db.close().await;
    Ok(tokio::fs::remove_dir_all(data.join("cluster")).await?)
}

#[tokio::test]
async fn large_counts_are_lower_bounds_until_all_are_asked_for_and_the_api_stays_exact() -> Result<()> {
    let data = Folder::new()?;
    let keyraft = in_process_on(data.path(), &[]).await?;
    let crowd = json!({
        "id": "crowd", "realm": "crowd", "enabled": true, "users": [{"id": "ann", "username": "ann"}],
        "clients": [{"id": "shop", "clientId": "shop"}, {"id": "blog", "clientId": "blog"}],
    });
    keyraft.admin(http::Method::POST, "/admin/realms", Some(crowd)).await?;
    let issued = crate::support::shop::claims(&keyraft.token().await?)?["iat"].as_i64().context("no iat")?;
    drop(keyraft);
    store_sessions(data.path(), &"crowd".into(), UnixMs::from_secs(issued), [("shop", 50_001), ("blog", 3)])
        .await?;

    let keyraft = in_process_on(data.path(), &[]).await?;
    let realm = keyraft.realm_to_be("crowd");
    let mut console = Console::of(&realm).await?;

    let of_shop = console.open("clients/shop/sessions").await?;
    of_shop.href("Online (at least 1,000)")?;
    of_shop.href("Offline (0)")?;
    console.open("clients/blog/sessions").await?.href("Online (3)")?;
    assert!(console.open("clients/shop/delete").await?.0.body.contains("At least 1,000 sessions end"));

    let recent = console.open("sessions/clients").await?;
    assert!(!recent.0.body.contains("50,001"));
    let all = console.follow(&recent, "Count all").await?;
    assert_eq!(all.texts("tbody th")[..2], ["shop", "blog"]);
    assert!(all.0.body.contains("50,001") && all.href("Count all").is_err());

    assert_eq!(keyraft.read(&realm.path("/clients/shop/session-count")).await?["count"], 50_001);
    Ok(())
}
