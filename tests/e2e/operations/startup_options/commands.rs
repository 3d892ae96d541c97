//! The output and the questions of commands that people and test tools run.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Child, Keyraft, eventually, free_port, ready_if, skip_without};
use regex_lite::Regex;
use serde_json::json;

use super::{BINARY, PRODUCTION};
use crate::{
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::Shop,
};

#[crate::ci_test]
fn help_of_a_command_has_the_settings_only_on_request() -> Result<()> {
    for command in ["export", "doctor", "db plan", "bootstrap-admin user"] {
        let help = |flag: &str| anyhow::Ok(ended(binary().args(command.split(' ')).arg(flag))?.1);
        let short = help("--help")?;

        assert!(short.lines().count() < 80 && short.contains("--help-all"), "{short}");
        assert!(short.contains("--config-file") && !short.contains("--db-url"), "{short}");
        assert!(help("--help-all")?.contains("--db-url"), "{command}");
    }
    assert!(!ended(binary().args(["help", "export"]))?.1.contains("--db-url"));
    assert!(ended(binary().args(["start", "--help"]))?.1.contains("--db-url"));
    Ok(())
}

#[crate::ci_test]
async fn start_dev_prints_the_lines_that_test_tools_wait_for() -> Result<()> {
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &[]).await?;
    let starts = async |count: usize| {
        eventually(async || {
            ready_if!(keyraft.whole_log().matches("  Data: ").count() == count, "no greeting")
        })
        .await
    };
    starts(1).await?;

    for (tool, pattern) in [
        ("Testcontainers for Python", r"started in \d+\.\d+s"),
        ("Testcontainers for .NET and Python", "Created temporary admin user with username admin\n"),
        (
            "Testcontainers for Go and Java",
            r"Running the server in development mode\. DO NOT use this configuration in production",
        ),
        ("Testcontainers for Node", r"Listening on: http://127\.0\.0\.1:\d+"),
        (
            "Testcontainers for Java",
            r"Listening on: http://[\d.:]+\. Management interface listening on http://[\d.:]+\.",
        ),
        ("Quarkus Dev Services", "Keycloak.*started"),
    ] {
        assert!(Regex::new(pattern)?.is_match(&keyraft.whole_log()), "{tool}: {}", keyraft.whole_log());
    }
    Ok(())
}

#[crate::ci_test]
async fn user_profile_file_applies_to_realms_without_a_profile() -> Result<()> {
    const OPTION: &str = "--spi-user-profile-declarative-user-profile-config-file";
    let folder = Folder::new()?;
    let file = folder.path().join("upconfig.json");
    let option = format!("{OPTION}={}", file.display());
    for contents in ["{", r#"{"realm": "shop"}"#] {
        std::fs::write(&file, contents)?;
        let (code, said) =
            ended(binary().args(["start-dev", "--dry-run", &option]).current_dir(folder.path()))?;
        assert!(code == Some(2) && said.contains("is no user profile"), "{said}");
    }
    let profile = json!({ "attributes": [{ "name": "username" }, { "name": "email" }], "unmanagedAttributePolicy": "ENABLED" });
    std::fs::write(&file, profile.to_string())?;
    let keyraft = Keyraft::start_with(BINARY, &["start-dev", &option], &[]).await?;
    let user = json!({ "username": "bare", "enabled": true, "credentials": [{ "type": "password", "value": "bare" }] });
    let realm = keyraft.realm("shop", json!({ "users": [user] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let sign_in = [("grant_type", "password"), ("username", "bare"), ("password", "bare")];

    assert_eq!(shop.token(&sign_in).await?.status, 200);
    let mut own = keyraft.read(&realm.path("/users/profile")).await?;
    assert_eq!(own["unmanagedAttributePolicy"], "ENABLED");
    own["attributes"][1] =
        json!({ "name": "email", "required": {}, "permissions": { "view": ["user"], "edit": ["user"] } });
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(own)).await?;
    assert_eq!(shop.token(&sign_in).await?.status, 400, "a realm's own profile wins");
    Ok(())
}

#[crate::ci_test]
async fn apply_waits_for_a_server_that_is_still_starting() -> Result<()> {
    let folder = Folder::new()?;
    std::fs::write(folder.path().join("shop.json"), r#"{"realm": "shop"}"#)?;
    let port = free_port()?.to_string();
    let mut apply = binary();
    apply.args([
        "apply",
        "--file=shop.json",
        "--password:env=PASSWORD",
        &format!("--server=http://127.0.0.1:{port}"),
    ]);
    apply.env("PASSWORD", "admin").current_dir(folder.path());
    assert_eq!(ended(&mut apply)?.0, Some(1));

    let mut waiting = apply.arg("--wait=120").stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let mut said = BufReader::new(waiting.stderr.take().context("no output")?).lines();
    assert!(said.next().context("no line")??.starts_with("waiting for http://127.0.0.1"));
    let mut start = binary();
    start.args(["start-dev", "--http-host=127.0.0.1", "--http-management-port=0", "--http-port", &port]);
    start.env("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin").current_dir(folder.path());
    let _server = Child::start("keyraft", Child::folder("late")?, &mut start)?;

    assert!(waiting.wait()?.success(), "{:?}", said.collect::<Vec<_>>());
    Ok(())
}

#[tokio::test]
async fn admin_api_client_needs_no_ca_for_a_plain_url() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let folder = Folder::new()?;
    std::fs::write(folder.path().join("realm.json"), r#"{"realm": "master", "enabled": true}"#)?;
    std::fs::write(folder.path().join("empty.pem"), "")?;
    let mut apply = binary();
    apply.args([
        "apply",
        "--dry-run",
        "--file=realm.json",
        "--password:env=PASSWORD",
        "--server",
        keyraft.url(),
    ]);
    apply
        .env("SSL_CERT_FILE", "empty.pem")
        .env_remove("SSL_CERT_DIR")
        .env("PASSWORD", "admin")
        .current_dir(folder.path());

    let (code, said) = tokio::task::spawn_blocking(move || ended(&mut apply)).await??;

    assert_eq!(code, Some(0), "{said}");
    Ok(())
}

#[crate::ci_test]
fn bootstrap_admin_names_its_database_and_says_when_it_is_new() -> Result<()> {
    let folder = Folder::new()?;
    let create = |name: &str| {
        let line =
            ["bootstrap-admin", "user", "--password:env=KC_BOOTSTRAP_ADMIN_PASSWORD", "--username", name];
        ended(binary().args(line).envs(PRODUCTION).current_dir(folder.path()))
    };
    let database = folder.path().canonicalize()?.join("data/keyraft.db").display().to_string();

    for (name, is_new) in [("first", true), ("second", false)] {
        let (code, said) = create(name)?;
        assert!(code == Some(0) && said.contains(&database), "{said}");
        assert_eq!(said.contains("had no realm"), is_new, "{said}");
    }
    let (code, said) = create("first")?;
    assert!(code == Some(1) && said.contains("another name"), "{said}");
    Ok(())
}

#[crate::ci_test]
fn import_asks_before_replacing_a_realm_only_at_a_terminal() -> Result<()> {
    if skip_without(&["script"]) || !cfg!(target_os = "linux") {
        return Ok(());
    }
    let folder = Folder::new()?;
    let write = |title: &str| {
        std::fs::write(
            folder.path().join("shop.json"),
            format!(r#"{{"realm": "shop", "displayName": "{title}"}}"#),
        )
    };
    let run = |line: &str| ended(binary().args(line.split(' ')).envs(PRODUCTION).current_dir(folder.path()));
    let at_terminal = |options: &str, typed: &str| {
        let mut script = Command::new("script");
        script.args(["-qec", &format!("'{BINARY}' import --file shop.json {options}"), "/dev/null"]);
        script.env_clear().envs(PRODUCTION).current_dir(folder.path());
        let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        child.stdin.take().context("no input")?.write_all(typed.as_bytes())?;
        let output = child.wait_with_output()?;
        anyhow::Ok((output.status.success(), String::from_utf8(output.stdout)?.contains("[y/N]")))
    };
    let is_stored = |title: &str| {
        run("export --realm shop --file stored.json")?;
        anyhow::Ok(
            std::fs::read_to_string(folder.path().join("stored.json"))?.contains(&format!("\"{title}\"")),
        )
    };

    write("First")?;
    assert_eq!(at_terminal("", "\n")?, (true, false), "a new realm replaces nothing");
    write("Second")?;
    assert_eq!((at_terminal("", "\n")?, is_stored("First")?), ((false, true), true));
    assert_eq!((at_terminal("", "y\n")?, is_stored("Second")?), ((true, true), true));
    write("Third")?;
    assert_eq!((at_terminal("--override=true", "\n")?, is_stored("Third")?), ((true, false), true));
    write("Fourth")?;
    assert_eq!((run("import --file shop.json")?.0, is_stored("Fourth")?), (Some(0), true));
    Ok(())
}
