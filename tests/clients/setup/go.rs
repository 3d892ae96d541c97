//! go-oidc, as a web application, a native application and an API.

use std::{path::PathBuf, process::Command};

use anyhow::{Context as _, Result};
use keyraft_harness::Agent;
use serde_json::json;

use super::{server, site::Site, source, token_for};
use crate::{admin_tools::run, script::Script};

/// Builds a program in which the console's `N` blocks replace the marks of a template.
async fn build<const N: usize>(site: &Site<'_>, template: &str) -> Result<PathBuf> {
    let blocks = site.tab.code::<N>("Go go-oidc").await?;
    site.write(
        "main.go",
        &blocks.iter().fold(template.to_owned(), |text, block| text.replacen("{block}", block, 1)),
    )?;
    for file in ["go.mod", "go.sum"] {
        std::fs::copy(source("go").join(file), site.folder.join(file))?;
    }
    run(Command::new("go").args(["build", "-buildvcs=false", "-o", "program"]).current_dir(&site.folder))?;
    Ok(site.folder.join("program"))
}

#[tokio::test]
async fn go_oidc_signs_in_with_and_without_a_secret() -> Result<()> {
    let Some(keyraft) = server(&["go"]).await? else { return Ok(()) };
    for kind in ["web", "native"] {
        let site = Site::register(&keyraft, kind, "/callback").await?;
        let program = build::<2>(&site, include_str!("go/login.go.in")).await?;
        let mut application = Script::start(&mut site.command(program))?;
        let callback = Agent::new(&keyraft).sign_in(&application.hear_url()?, &site.alice).await?;
        let (_, code) = callback.query_pairs().find(|(name, _)| name == "code").context("no code")?;
        application.say(&json!(code))?;
        assert_eq!(application.hear()?, site.alice.id, "{kind}");
    }
    Ok(())
}

#[tokio::test]
async fn go_oidc_accepts_only_tokens_for_its_api() -> Result<()> {
    let Some(keyraft) = server(&["go"]).await? else { return Ok(()) };
    let site = Site::register(&keyraft, "api", "").await?;
    let program = build::<1>(&site, include_str!("go/api.go.in")).await?;
    let verify = |token: String| run(site.command(&program).arg(token));
    assert_eq!(verify(token_for(&site.realm, "api").await?)?, site.realm.issuer());
    assert!(verify(token_for(&site.realm, "other").await?)?.contains("expected audience"));
    Ok(())
}
