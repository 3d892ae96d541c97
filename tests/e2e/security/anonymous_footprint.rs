//! Anonymous requests leave no state in memory or on disk.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use keyraft_harness::{
    Agent, Keyraft, Wait, ready_if,
    saml::{IdentityProvider, Message, ServiceProvider},
    skip, skip_without_proc,
};
use serde_json::json;

use crate::{storage::raft_command_counts::Counted, support::shop::Shop};

/// The number of concurrent browsers.
const BROWSERS: usize = 8;
/// The allowed memory growth after warm-up, in KiB.
const MAX_RISE: u64 = 8 * 1024;

/// Opens the login page repeatedly, each time as a new browser.
async fn walk(keyraft: &Keyraft, url: &str, times: usize) -> Result<()> {
    let walks = (0..BROWSERS).map(async |_| {
        for _ in 0..times / BROWSERS {
            let answer = keyraft.http().get(url).send().await?;
            anyhow::ensure!(answer.status() == 200, "{}", answer.status());
            anyhow::ensure!(answer.text().await?.contains("<form"), "no form");
        }
        Ok::<_, anyhow::Error>(())
    });
    try_join_all(walks).await?;
    Ok(())
}

/// Returns a process's resident memory in KiB.
fn resident(process: u32) -> Result<u64> {
    memory(process, "VmRSS:")
}

pub(crate) fn memory(process: u32, kind: &str) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status"))?;
    let line = status.lines().find(|line| line.starts_with(kind)).context("no such memory")?;
    Ok(line.split_whitespace().nth(1).context("no number")?.parse()?)
}

/// Names and sizes of all files below a folder.
fn files(folder: &Path) -> Result<Vec<(String, u64)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        let meta = entry.metadata()?;
        if meta.is_dir() {
            found.extend(files(&path)?);
        } else {
            found.push((path.display().to_string(), meta.len()));
        }
    }
    found.sort();
    Ok(found)
}

/// The files of a data folder at one time.
struct Disk {
    files: Vec<(String, u64)>,
    /// The pages in SQLite's write-ahead log, which is not among `files`. With a database server there is none.
    log_pages: u64,
    at: Instant,
}

impl Disk {
    fn read(folder: &Path) -> Result<Self> {
        /// A page and its header.
        const FRAME: u64 = 4096 + 24;
        let at = Instant::now();
        let mut files = files(folder)?;
        if std::env::var_os("KEYRAFT_TEST_DB").is_some() {
            return Ok(Self { log_pages: 0, files, at });
        }
        let log =
            files.iter().position(|(name, _)| name.ends_with(".db-wal")).context("no write-ahead log")?;
        Ok(Self { log_pages: files.remove(log).1 / FRAME, files, at })
    }

    /// Checks that nothing was written but the daily totals of sign-ins. Every ten seconds, they rewrite one page;
    /// a new row also takes three pages of indexes.
    fn assert_unchanged(&self, folder: &Path) -> Result<()> {
        let now = Self::read(folder)?;
        assert_eq!(now.files, self.files);
        let written = now.log_pages.saturating_sub(self.log_pages);
        assert!(written <= 4 + self.at.elapsed().as_secs() / 10, "{written} pages were written");
        Ok(())
    }
}

/// Waits for the job that adds new usernames to the prefix cache, which writes some seconds later.
async fn settle(server: &Counted) -> Result<()> {
    const ROUNDS: &[&str] = &[r#"keyraft_job_rounds_total{job="shortlists",outcome="done"}"#];
    // The next round may have begun already.
    let enough = server.sum(ROUNDS).await? + 2;
    Wait::timeouts(1)
        .every(Duration::from_millis(200))
        .until(async || ready_if!(server.sum(ROUNDS).await? >= enough, "the job does not run"))
        .await
}

async fn leave_no_trace(times: usize) -> Result<()> {
    let server = Counted::start().await?;
    let keyraft = &server.keyraft;
    let (process, data) = keyraft.inside().context("a server of the test's own")?;
    if skip_without_proc() {
        return Ok(());
    }
    let realm = keyraft.realm("walks", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let url = shop.authorize(&[])?;
    tokio::try_join!(settle(&server), walk(keyraft, &url, 1_000))?;
    let memory = resident(process)?;
    let disk = Disk::read(&data)?;

    walk(keyraft, &url, times).await?;

    let after = resident(process)?;
    eprintln!("{times} walks: {memory} KiB of memory before them, {after} KiB after");
    let rise = after.saturating_sub(memory);
    assert!(rise < MAX_RISE, "{rise} KiB more after {times} walks");
    disk.assert_unchanged(&data)?;
    let sessions = keyraft.read(&realm.path("/client-session-stats")).await?;
    assert_eq!(sessions, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn three_thousand_login_page_views_leave_no_state() -> Result<()> {
    leave_no_trace(3_000).await
}

#[crate::ci_test]
async fn hundred_thousand_login_page_views_leave_no_state() -> Result<()> {
    if std::env::var_os("KEYRAFT_LONG").is_none() {
        skip("KEYRAFT_LONG is not set");
        return Ok(());
    }
    leave_no_trace(100_000).await
}

#[crate::ci_test]
async fn guesses_at_unknown_usernames_leave_nothing_on_disk() -> Result<()> {
    let server = Counted::start().await?;
    let keyraft = &server.keyraft;
    let (_, data) = keyraft.inside().context("a server of the test's own")?;
    let realm = keyraft.realm("nobody", json!({ "bruteForceProtected": true, "failureFactor": 3 })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let guess = async |number: usize| {
        let name = format!("nobody-{number}");
        shop.token(&[("grant_type", "password"), ("username", &name), ("password", "guess")]).await
    };
    guess(0).await?;
    settle(&server).await?;
    let disk = Disk::read(&data)?;

    for number in 1..40 {
        assert_eq!(guess(number).await?.refusal(), (400, "invalid_grant"));
    }

    disk.assert_unchanged(&data)?;
    for (path, _) in files(&data)? {
        assert!(!String::from_utf8_lossy(&std::fs::read(&path)?).contains("nobody-1"), "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn new_server_uses_little_anonymous_memory() -> Result<()> {
    if skip_without_proc() {
        return Ok(());
    }
    let keyraft =
        keyraft_harness::Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let (process, _) = keyraft.inside().context("a server of the test's own")?;

    // The memory of the first password hash is returned to the kernel after a while.
    Wait::within(Duration::from_mins(2))
        .every(Duration::from_secs(1))
        .until(async || {
            let kib = memory(process, "RssAnon:")?;
            ready_if!(kib < 24 * 1_024, "{kib} KiB")
        })
        .await
}

/// Runs a numbered visit 2,000 times, and checks that the last 1,500 leave the server's memory as it was.
async fn assert_flat_memory(keyraft: &Keyraft, visit: impl AsyncFn(usize) -> Result<()>) -> Result<()> {
    let (process, _) = keyraft.inside().context("a server of the test's own")?;
    if skip_without_proc() {
        return Ok(());
    }
    // The memory of a password hash is returned later, which would hide a rise.
    let mut lowest = u64::MAX;
    for number in 0..2_000 {
        visit(number).await?;
        if number >= 500 {
            lowest = lowest.min(memory(process, "RssAnon:")?);
        }
    }
    let rise = memory(process, "RssAnon:")?.saturating_sub(lowest);
    assert!(rise < MAX_RISE, "{rise} KiB more");
    Ok(())
}

#[crate::ci_test]
async fn saml_compression_leaves_no_memory_behind() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("deflate", json!({})).await?;
    IdentityProvider::create(&realm, "corp", json!({}), json!({})).await?;
    let wiki =
        ServiceProvider::create(&realm, "wiki", json!({ "saml.client.signature": "false" }), json!({}))
            .await?;
    // The client's request is inflated, and the one to the provider is deflated.
    let url = format!("{}&kc_idp_hint=corp", wiki.redirect(&wiki.authn_request("", ""), None)?);
    let agent = Agent::new(&server.keyraft);

    assert_flat_memory(&server.keyraft, async |_| {
        anyhow::ensure!(Message::of(&agent.clone().open(&url).await?)?.is_redirect, "no redirect");
        Ok(())
    })
    .await
}

#[crate::ci_test]
async fn unknown_locales_fill_no_cache() -> Result<()> {
    let server = Counted::start().await?;
    let settings = json!({ "internationalizationEnabled": true, "supportedLocales": ["en", "de"] });
    let realm = server.keyraft.realm("locales", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert_flat_memory(&server.keyraft, async |number| {
        let tag = format!("de-x-{number}");
        let url = shop.authorize(&[("ui_locales", &tag), ("kc_locale", &tag)])?;
        let page =
            server.keyraft.http().get(url).header("accept-language", &tag).send().await?.text().await?;
        anyhow::ensure!(page.contains(r#"<html lang="de""#), "{page}");
        Ok(())
    })
    .await
}
