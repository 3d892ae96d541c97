//! Rotating refresh tokens after a backup is restored without the Raft log, and a database without `master`.

use std::{fs, path::Path};

use anyhow::Result;
use futures::future::join_all;
use keyraft::in_process::Server;
use keyraft_harness::{Agent, Keyraft, eventually, ready_if};
use serde_json::json;

use crate::{
    operations::start_and_stop::{Folder, binary},
    support::{
        server::in_process_on,
        shop::{Reply, Shop, parameter},
    },
};

/// Each has two online and two offline chains in one browser session.
const CLIENTS: [&str; 4] = ["newest", "spent", "lost", "raced"];

/// The refresh tokens of a chain, oldest first.
struct Chain {
    client: &'static str,
    tokens: Vec<String>,
}

impl Chain {
    async fn post(&self, keyraft: &Keyraft, endpoint: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let realm = keyraft.realm_to_be("shop");
        Shop { realm: &realm, client_id: self.client.to_owned(), uuid: String::new() }
            .post(endpoint, form)
            .await
    }

    async fn refresh(&self, keyraft: &Keyraft, index: usize) -> Result<Reply> {
        self.post(
            keyraft,
            "token",
            &[("grant_type", "refresh_token"), ("refresh_token", &self.tokens[index])],
        )
        .await
    }

    async fn rotate(&mut self, keyraft: &Keyraft, times: usize) -> Result<()> {
        for _ in 0..times {
            let reply = self.refresh(keyraft, self.tokens.len() - 1).await?;
            self.tokens.push(reply.text("refresh_token")?.to_owned());
        }
        Ok(())
    }

    /// Returns the indexes of the tokens that introspection reports as active.
    async fn active(&self, keyraft: &Keyraft) -> Result<Vec<usize>> {
        let mut active = Vec::new();
        for (index, token) in self.tokens.iter().enumerate() {
            let form = [("token", token.as_str()), ("token_type_hint", "refresh_token")];
            if self.post(keyraft, "token/introspect", &form).await?.body["active"] == true {
                active.push(index);
            }
        }
        Ok(active)
    }
}

async fn sign_in(keyraft: &Keyraft) -> Result<Vec<Chain>> {
    let realm = keyraft.realm("shop", json!({ "revokeRefreshToken": true })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(keyraft);
    let mut chains = Vec::new();
    for client in CLIENTS {
        let shop = Shop::open(&realm, client).await?;
        for scope in ["openid", "offline_access", "openid", "offline_access"] {
            let back = agent.sign_in(&shop.authorize(&[("scope", scope)])?, &alice).await?;
            let reply = shop.redeem(&parameter(&back, "code")?).await?;
            chains.push(Chain { client, tokens: vec![reply.text("refresh_token")?.to_owned()] });
        }
    }
    Ok(chains)
}

/// Writes the changes that only the Raft log has to the database. A shutdown does not wait for that.
async fn flush(data: &Path) -> Result<()> {
    let server =
        Server::start(env!("CARGO_BIN_EXE_keyraft"), data, &["--bootstrap-admin-password=admin"]).await?;
    eventually(async || ready_if!(server.dirty_count() == 0, "the sessions were not written")).await
}

/// Copies the database and the master key, but not the folder of the Raft log.
fn back_up(data: &Path) -> Result<Folder> {
    let backup = Folder::new()?;
    for entry in fs::read_dir(data)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            fs::copy(entry.path(), backup.path().join(entry.file_name()))?;
        }
    }
    Ok(backup)
}

#[crate::ci_test]
async fn restore_accepts_the_newest_refresh_token_and_no_replay() -> Result<()> {
    let data = Folder::new()?;
    let keyraft = in_process_on(data.path(), &[]).await?;
    let hostname = format!("--hostname={}", keyraft.url());
    let mut chains = sign_in(&keyraft).await?;
    for chain in &mut chains {
        chain.rotate(&keyraft, 3).await?;
    }
    drop(keyraft);
    flush(data.path()).await?;
    let backup = back_up(data.path())?;
    let keyraft = in_process_on(data.path(), &[&hostname]).await?;
    for chain in &mut chains {
        chain.rotate(&keyraft, 2).await?;
    }
    drop(keyraft);

    let keyraft = in_process_on(backup.path(), &[&hostname]).await?;

    // Introspection loads the sessions before any refresh does.
    for chain in &mut chains[..4] {
        assert_eq!(chain.active(&keyraft).await?, [3, 4, 5]);
        chain.rotate(&keyraft, 1).await?;
        assert_eq!(chain.active(&keyraft).await?, [6]);
    }
    // A replay ends the client session, so these use one chain of each kind.
    for chain in &chains[4..6] {
        assert_eq!(chain.refresh(&keyraft, 1).await?.text("error_description")?, "Stale token");
    }
    for chain in &chains[8..10] {
        assert_eq!(chain.refresh(&keyraft, 4).await?.status, 200);
        assert_eq!(chain.refresh(&keyraft, 5).await?.text("error_description")?, "Stale token");
    }
    for chain in &chains[12..14] {
        assert_eq!(chain.active(&keyraft).await?, [3, 4, 5]);
        let replies = join_all([5, 4, 5, 3, 5, 4].map(|index| chain.refresh(&keyraft, index))).await;
        let replies = replies.into_iter().collect::<Result<Vec<_>>>()?;
        let (accepted, refused): (Vec<_>, Vec<_>) = replies.iter().partition(|reply| reply.status == 200);
        assert!(accepted.len() <= 1, "{replies:?}");
        assert!(refused.iter().all(|reply| reply.refusal() == (400, "invalid_grant")), "{replies:?}");
        assert!(chain.active(&keyraft).await?.is_empty());
    }

    // A second loss of the log revives nothing.
    drop(keyraft);
    flush(backup.path()).await?;
    let backup = back_up(backup.path())?;
    let keyraft = in_process_on(backup.path(), &[&hostname]).await?;
    for chain in &mut chains[..4] {
        assert_eq!(chain.active(&keyraft).await?, [6]);
        chain.rotate(&keyraft, 1).await?;
    }
    Ok(())
}

#[test]
fn doctor_reports_a_missing_master_realm() -> Result<()> {
    let data = Folder::new()?;
    fs::create_dir(data.path().join("import"))?;
    fs::write(data.path().join("import/shop.json"), "{")?;
    let run = |arguments: &[&str]| binary().args(arguments).env("KEYRAFT_DATA_DIR", data.path()).output();
    let http = keyraft_harness::free_port()?.to_string();
    let management = keyraft_harness::free_port()?.to_string();
    let start =
        run(&["start-dev", "--import-realm", "--http-port", &http, "--http-management-port", &management])?;
    assert!(!start.status.success());

    let report = run(&["doctor", "--dev"])?;

    assert!(String::from_utf8_lossy(&report.stdout).contains("the realm master is missing"), "{report:?}");
    assert!(!report.status.success());
    Ok(())
}
