//! Gitea and oauth2-proxy.

use anyhow::{Context as _, Result};
use keyraft_harness::Agent;

use super::{server, site::Site};
use crate::{admin_tools::run, forward_auth::slow_program};

#[tokio::test]
async fn gitea_signs_in_unless_pkce_is_required() -> Result<()> {
    let Some(keyraft) = server(&["git"]).await? else { return Ok(()) };
    let Some(program) = slow_program("gitea", "1.25.5")? else { return Ok(()) };
    let site = Site::register(&keyraft, "web", "/user/oauth2/keyraft/callback").await?;
    let [add_source, registration] = site.tab.code("Gitea").await?;
    let installation = include_str!("gitea.ini").replace("{port}", &site.port.to_string());
    site.write("custom/conf/app.ini", &[installation, registration].concat())?;
    let path = format!("{}:{}", program.with_file_name("").display(), std::env::var("PATH")?);
    let shell = |script: &str| {
        let mut command = site.command("sh");
        command.args(["-c", script]).env("PATH", &path).env("GITEA_WORK_DIR", &site.folder);
        command
    };
    run(&mut shell("gitea migrate"))?;
    run(&mut shell(&add_source))?;
    let gitea = site.start(&mut shell("exec gitea web"), "/api/healthz").await?;

    let login = "/user/oauth2/keyraft";
    site.shows(login, "Signed in as <strong>alice</strong>").await.with_context(|| gitea.log())?;

    site.tab.require_pkce(&site.realm).await?;
    let request = Agent::new(&keyraft).open(&format!("{}{login}", site.url)).await?.url;
    let refusal = Agent::new(&keyraft).open(request.as_str()).await?.url;
    assert!(
        refusal.as_str().starts_with(&site.url) && refusal.as_str().contains("code_challenge_method"),
        "{refusal}"
    );
    Ok(())
}

#[tokio::test]
async fn oauth2_proxy_signs_in() -> Result<()> {
    let Some(keyraft) = server(&[]).await? else { return Ok(()) };
    let Some(program) = slow_program("oauth2-proxy", crate::oauth2_proxy::VERSION)? else { return Ok(()) };
    let site = Site::register(&keyraft, "web", "/oauth2/callback").await?;
    let [configuration] = site.tab.code("oauth2-proxy").await?;
    site.write("oauth2-proxy.cfg", &configuration)?;
    let mut command = site.command(program);
    command
        .args([
            "--config=oauth2-proxy.cfg",
            "--upstream=static://200",
            "--cookie-secret=0123456789abcdef0123456789abcdef",
        ])
        .arg(format!("--http-address=127.0.0.1:{}", site.port));
    let proxy = site.start(&mut command, "/ping").await?;

    site.shows_also_with_pkce("/oauth2/start?rd=/oauth2/userinfo", "alice@example.com")
        .await
        .with_context(|| proxy.log())
}
