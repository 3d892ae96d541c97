//! Concurrent first logins on three nodes move a legacy store's user once.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use keyraft_harness::{Nodes, Setup, hooks::MockHook};
use serde_json::json;

use super::{shop::Shop, skipped};

#[tokio::test(flavor = "multi_thread")]
async fn user_store_moves_a_user_once_for_all_nodes() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let hook = MockHook::start().await?;
    let realm = server.realm("store", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    hook.register(&realm, "legacy", "user-store").await?;
    let store = json!({
        "name": "old", "providerId": "keyraft-user-store", "providerType": "org.keycloak.storage.UserStorageProvider",
        "config": { "keyraft.userStore.hook": ["legacy"], "MIGRATE_UNMAPPED_ROLES": ["true"] },
    });
    realm.create("/components", store).await?;
    let user = json!({
        "username": "old", "enabled": true, "email": "old@example.com", "firstName": "O", "lastName": "L", "roles": ["clerk"],
    });
    hook.answer(200, json!({ "user": user, "valid": true }));
    let form = [("grant_type", "password"), ("username", "old"), ("password", "from long ago")];

    let first = try_join_all((0..3).map(|node| shop.token(node, &form))).await?;
    let statuses: Vec<_> = first.iter().map(|reply| reply.status).collect();
    ensure!(
        statuses.contains(&200) && statuses.iter().all(|status| matches!(status, 200 | 503)),
        "{statuses:?}"
    );

    hook.answer(500, json!({}));
    for node in 0..3 {
        let claims = shop.token(node, &form).await?.claims()?;
        ensure!(claims["realm_access"].to_string().contains("clerk"), "{claims}");
    }
    ensure!(server.read(&realm.path("/users/count")).await? == 1);
    Ok(())
}
