//! `keyraft backup` beside a running server, and `keyraft restore`.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Database, Keyraft, skip};
use serde_json::json;

use crate::{
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::{SECRET, Shop},
};

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");
const MASTER_KEY: (&str, &str) = ("KEYRAFT_MASTER_KEY", "a master key that is long enough to pass");
const HOSTNAME: (&str, &str) = ("KC_HOSTNAME", "http://sso.test");

async fn server(more: &[(&str, &str)]) -> Result<Keyraft> {
    Keyraft::start_with(BINARY, &["start-dev"], &[&[MASTER_KEY, HOSTNAME], more].concat()).await
}

fn backup(keyraft: &Keyraft, file: &Path) -> Result<Command> {
    let mut command = keyraft.command().context("a server of this test's own")?;
    command.args(["backup", "--file"]).arg(file);
    Ok(command)
}

fn restore(data: &Path, file: &Path) -> Command {
    let mut command = binary();
    command.envs([MASTER_KEY]).env("KEYRAFT_DATA_DIR", data).args(["restore", "--file"]).arg(file);
    command
}

#[track_caller]
fn assert_ends(command: &mut Command, code: i32, text: &str) -> Result<()> {
    let (ended_with, said) = ended(command)?;
    assert!(ended_with == Some(code) && said.contains(text), "{ended_with:?}, expected {text:?}: {said}");
    Ok(())
}

/// On PostgreSQL, the data goes from there to SQLite and back.
#[tokio::test]
async fn backup_of_a_running_server_restores_users_sessions_and_logouts() -> Result<()> {
    let folder = Folder::new()?;
    let file = folder.path().join("keyraft.backup");
    let source = server(&[]).await?;
    let realm = source.realm("shop", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let kept = shop.sign_in(&alice).await?;
    let logged_out = shop.sign_in(&alice).await?;
    shop.post("logout", &[("refresh_token", logged_out.text("refresh_token")?)]).await?;

    assert_ends(&mut backup(&source, &file)?, 0, "Backed up")?;
    realm.person("later").await?;
    let between = folder.path().join("between");
    assert_ends(&mut restore(&between, &file), 0, "Restored")?;
    let data = folder.path().join("data");
    let database = Database::of_this_test()?;
    let url = database
        .as_ref()
        .map_or_else(|| format!("sqlite:{}", data.join("keyraft.db").display()), Database::url);
    let mut piped = binary();
    piped.envs([MASTER_KEY]).env("KEYRAFT_DATA_DIR", &between).args(["backup", "--file=-"]);
    let mut piped = piped.stdout(Stdio::piped()).spawn()?;
    let input = piped.stdout.take().context("no output")?;
    assert!(restore(&data, Path::new("-")).env("KEYRAFT_DB_URL", &url).stdin(input).status()?.success());
    assert!(piped.wait()?.success());

    let restored = server(&[("KEYRAFT_DB_URL", &url)]).await?;
    let copy = restored.realm_to_be("shop");
    let client = Shop { realm: &copy, client_id: shop.client_id.clone(), uuid: shop.uuid.clone() };
    assert_eq!(client.refresh(kept.text("refresh_token")?).await?.status, 200);
    assert_eq!(client.refresh(logged_out.text("refresh_token")?).await?.status, 400);
    assert_eq!(client.sign_in(&alice).await?.status, 200);
    assert_eq!(restored.read("/admin/realms/shop/users?username=later").await?, json!([]));
    restored.admin(Method::POST, "/admin/realms/shop/users", Some(json!({ "username": "new" }))).await?;

    let text = String::from_utf8(Command::new("gzip").arg("-dc").arg(&file).output()?.stdout)?;
    assert!(
        text.contains("\"alice\"") && !text.contains(SECRET) && !text.contains("MIIE"),
        "secrets stay sealed"
    );
    assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o077, 0);
    Ok(())
}

#[crate::ci_test]
async fn restore_refuses_a_damaged_file_a_wrong_key_and_a_used_database_without_a_change() -> Result<()> {
    let folder = Folder::new()?;
    let [file, bad, data] = ["good", "bad", "data"].map(|name| folder.path().join(name));
    let source = server(&[]).await?;
    assert_ends(&mut backup(&source, &file)?, 0, "Backed up")?;
    let bytes = fs::read(&file)?;
    let mut flipped = bytes.clone();
    flipped[bytes.len() / 2] ^= 1;

    for (contents, reason) in [
        (&bytes[..bytes.len() - 1], "incomplete or damaged"),
        (&bytes[..bytes.len() / 2], "incomplete or damaged"),
        (&flipped, "incomplete or damaged"),
        (b"", "not written by `keyraft backup`"),
        (br#"{"realm": "shop"}"#, "keyraft import"),
    ] {
        fs::write(&bad, contents)?;
        assert_ends(&mut restore(&data, &bad), 1, reason)?;
    }
    let other_key = (MASTER_KEY.0, "another master key that is long enough");
    assert_ends(restore(&data, &file).envs([other_key]), 1, "none of the master keys")?;
    assert_ends(backup(&source, &file)?.envs([other_key]), 1, "none of the master keys")?;
    assert_ends(restore(&data, &file).arg("--dry-run"), 0, "is complete")?;
    assert!(!data.exists() && fs::read(&file)? == bytes);

    let mut into_source = source.command().context("a server of this test's own")?;
    assert_ends(into_source.args(["restore", "--file"]).arg(&file), 1, "already holds data")?;
    source.read("/admin/realms/master").await?;
    let both_keys = format!("{},{}", other_key.1, MASTER_KEY.1);
    assert_ends(restore(&data, &file).env(MASTER_KEY.0, both_keys), 0, "Restored")?;
    assert_ends(&mut restore(&data, &file), 1, "already holds data")?;
    let mut onto_itself = binary();
    onto_itself.envs([MASTER_KEY]).env("KEYRAFT_DATA_DIR", &data).args(["backup", "--file"]);
    assert_ends(onto_itself.arg(data.join("keyraft.db")), 1, "is the database itself")
}

#[crate::ci_test]
async fn restore_reports_and_skips_rows_whose_parent_is_missing() -> Result<()> {
    let Some(database) = Database::on_postgres()? else {
        skip("it needs PostgreSQL: KEYRAFT_TEST_PG_URL");
        return Ok(());
    };
    let folder = Folder::new()?;
    let [file, data] = ["backup", "data"].map(|name| folder.path().join(name));
    let source = server(&[("KEYRAFT_DB_URL", &database.url())]).await?;
    // This role of a session checks no foreign keys.
    database.rows(
        "SET session_replication_role = replica; INSERT INTO usr_role VALUES ('r', 'gone', 'a'), ('r', 'gone', 'b')",
    )?;
    assert_ends(&mut backup(&source, &file)?, 0, "Backed up")?;

    let warning = "skips rows of usr_role that belong to a missing row: 2";
    assert_ends(restore(&data, &file).arg("--dry-run"), 0, warning)?;
    assert_ends(&mut restore(&data, &file), 0, warning)?;

    // The administrator's own rows of that table are back.
    let restored =
        server(&[("KEYRAFT_DB_URL", &format!("sqlite:{}", data.join("keyraft.db").display()))]).await?;
    restored.realm("shop", json!({})).await.map(drop)
}

#[crate::ci_test]
async fn backup_from_cockroachdb_reads_the_short_lived_tables_before_it_scans_the_users() -> Result<()> {
    let Some(database) = Database::on_postgres()? else {
        skip("it needs PostgreSQL: KEYRAFT_TEST_PG_URL");
        return Ok(());
    };
    let database = database.behind_cockroach_proxy()?;
    let folder = Folder::new()?;
    let [file, data] = ["backup", "data"].map(|name| folder.path().join(name));
    let source = server(&[("KEYRAFT_DB_URL", &database.url())]).await?;

    assert_ends(&mut backup(&source, &file)?, 0, "Backed up")?;

    assert_ends(&mut restore(&data, &file), 0, "Restored")
}

#[crate::ci_test]
async fn export_from_cockroachdb_is_a_historical_read_of_no_short_lived_table() -> Result<()> {
    let Some(database) = Database::on_postgres()? else {
        skip("it needs PostgreSQL: KEYRAFT_TEST_PG_URL");
        return Ok(());
    };
    let database = database.behind_cockroach_proxy()?;
    let folder = Folder::new()?;
    let file = folder.path().join("realms.json");
    let source = server(&[("KEYRAFT_DB_URL", &database.url())]).await?;
    // Each service account takes three statements, which makes the read a long one.
    let client = |number| json!({"clientId": format!("service-{number}"), "serviceAccountsEnabled": true});
    let realm = json!({"realm": "shop", "clients": (0..40).map(client).collect::<Vec<_>>()});
    source.admin(Method::POST, "/admin/realms", Some(realm)).await?;

    let mut export = source.command().context("a server of this test's own")?;
    assert_ends(export.args(["export", "--file"]).arg(&file), 0, "realms.json")?;

    assert!(fs::read_to_string(&file)?.contains("service-account-service-39"));
    Ok(())
}
