//! Every node resolves a vault expression from its own reading of the files.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Child, Nodes, Setup, Wait, ready_if};
use serde_json::json;

use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn changed_vault_entry_takes_effect_on_every_node() -> Result<()> {
    let folder = Child::folder("vault")?;
    let setup = Setup::three().with("KC_VAULT", "file").with("KC_VAULT_DIR", &folder.to_string_lossy());
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("shop", json!({})).await?;
    realm.client("app", json!({ "secret": "${vault.app}", "serviceAccountsEnabled": true })).await?;

    for secret in ["first-of-the-vault", "second-of-the-vault"] {
        tokio::fs::write(folder.join(format!("{}_app", realm.name())), secret).await?;
        let form = [("grant_type", "client_credentials"), ("client_id", "app"), ("client_secret", secret)];
        let wait = Wait::within(Duration::from_mins(1)).every(Duration::from_secs(1));
        for place in 0..3 {
            let url = format!(
                "{}/realms/{}/protocol/openid-connect/token",
                nodes.server(place)?.url(),
                realm.name()
            );
            let accepted = wait.until(async || {
                let status = server.http().post(&url).form(&form).send().await?.status();
                ready_if!(status.is_success(), "node {place} refuses the new secret: {status}")
            });
            accepted.await.with_context(|| nodes.log(place))?;
            ensure!(!nodes.log(place).contains(secret));
        }
    }
    Ok(tokio::fs::remove_dir_all(folder).await?)
}
