//! Signing in by email through Mailpit, an independent SMTP server and MIME parser.

use std::process::Command;

use anyhow::{Context as _, Result};
use keyraft_harness::{Child, conda_program, free_port, skip};
use serde_json::{Value, json};

use super::{email_code::begin, has_code, realm_with, submit};
use crate::{keyraft, support::shop::Shop};

#[tokio::test]
async fn mailpit_receives_the_code_and_the_link_that_complete_a_login() -> Result<()> {
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("installs Mailpit; `cargo xtask test --full` runs it");
        return Ok(());
    }
    let Some(program) = conda_program("mailpit", "1.30.1")? else {
        skip("neither Mailpit nor micromamba is installed");
        return Ok(());
    };
    let keyraft = keyraft().await?;
    let web = free_port()?;
    let smtp = free_port()?;
    let mut command = Command::new(program);
    command.args(["--listen", &format!("127.0.0.1:{web}"), "--smtp", &format!("127.0.0.1:{smtp}")]);
    command.args(["--disable-version-check", "--smtp-disable-rdns"]);
    let folder = Child::folder("mailpit")?;
    command.arg("--database").arg(folder.join("mailpit.db"));
    let mut mailpit = Child::start("mailpit", folder, &mut command)?;
    let read = async |path: &str| {
        let response = keyraft.http().get(format!("http://127.0.0.1:{web}/api/v1/{path}")).send().await?;
        anyhow::Ok(response.json::<Value>().await?)
    };
    let has = async |count: u64| read("messages").await.is_ok_and(|list| list["total"] == count);
    mailpit.wait_until(async || has(0).await).await?;
    let server = json!({ "host": "127.0.0.1", "port": smtp.to_string(), "from": "id@keyraft.example" });
    let flow = [("browserFlow", "R user, R keyraft-email-code, R keyraft-email-link")];
    let realm = realm_with(&keyraft, &flow, json!({ "smtpServer": server, "displayName": "Café" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let word = |mail: &Value, is_wanted: fn(&&str) -> bool| {
        let found = mail["Text"].as_str().unwrap_or_default().split_whitespace().find(is_wanted);
        found.map(str::to_owned).with_context(|| format!("not in {mail}"))
    };

    let (mut agent, page) = begin(&shop, "alice").await?;
    mailpit.wait_until(async || has(1).await).await?;
    let mail = read("message/latest").await?;
    assert_eq!(mail["Subject"], "Sign in to Café");
    assert_eq!(mail["To"][0]["Address"], "alice@example.com");
    let code = word(&mail, |word| word.len() == 6 && word.parse::<u32>().is_ok())?;
    submit(&mut agent, &page, &[("code", &code)]).await?;
    mailpit.wait_until(async || has(2).await).await?;
    let link = word(&read("message/latest").await?, |word| word.starts_with("http"))?;

    assert!(has_code(&agent.open(&link).await?));
    Ok(())
}
