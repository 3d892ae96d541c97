//! Import and export of realm files.

mod backups;
mod cut_off;
mod files;
mod releases;
mod remote_export;
mod secrets;
pub(crate) mod site;

use anyhow::Result;
use serde_json::{Value, json};

use crate::{
    operations::start_and_stop::{Folder, RESCUE, Server, binary, client, ended, rescue},
    support::shop::reply,
};

/// An exported realm with a client and a user whose password has a Keycloak hash.
fn file() -> Value {
    json!({
        "realm": "shop", "enabled": true, "sslRequired": "none",
        "clients": [{ "clientId": "till", "enabled": true, "secret": "till-secret", "directAccessGrantsEnabled": true }],
        "users": [{
            "username": "alice", "enabled": true, "email": "alice@example.com", "firstName": "Alice",
            "lastName": "Example", "credentials": [{ "type": "password", "value": "alice likes long walks" }],
        }],
    })
}

/// Whether Alice can sign in at the till.
async fn alice_signs_in(server: &Server) -> Result<u16> {
    let form = [("grant_type", "password"), ("username", "alice"), ("password", "alice likes long walks")];
    let token = format!("{}/realms/shop/protocol/openid-connect/token", server.base);
    Ok(reply(client()?.post(token).basic_auth("till", Some("till-secret")).form(&form)).await?.status)
}

#[crate::ci_test]
async fn a_realm_in_the_import_folder_is_there_after_the_first_start() -> Result<()> {
    let folder = Folder::new()?;
    let import = folder.path().join("data/import");
    std::fs::create_dir_all(&import)?;
    std::fs::write(import.join("shop-realm.json"), file().to_string())?;

    let server = Server::start_with(&folder, &["--import-realm"], &[]).await?;

    assert_eq!(alice_signs_in(&server).await?, 200, "{}", server.child.log());
    Ok(())
}

#[crate::ci_test]
async fn an_import_reports_what_it_did_and_a_broken_file_changes_nothing() -> Result<()> {
    let folder = Folder::new()?;
    let good = folder.path().join("good.json");
    let bad = folder.path().join("bad.json");
    std::fs::write(&good, file().to_string())?;
    std::fs::write(&bad, r#"{"realm": "other", "users": [{"username": [7]}]}"#)?;
    let data = folder.path().join("data");
    Server::start(&folder, &[]).await?;

    let import = |file| {
        let mut command = binary();
        ended(command.arg("import").arg("--file").arg(file).env("KEYRAFT_DATA_DIR", &data))
    };
    let (code, said) = import(&good)?;
    let (refused, why) = import(&bad)?;

    assert_eq!((code, refused), (Some(0), Some(1)), "{said} {why}");
    assert!(said.contains("shop") && why.contains("users"), "{said} {why}");
    let server = Server::start(&folder, &[]).await?;
    assert_eq!(alice_signs_in(&server).await?, 200);
    assert_eq!(reply(client()?.get(format!("{}/realms/other", server.base))).await?.status, 404);
    Ok(())
}

#[crate::ci_test]
async fn an_administrator_made_by_command_can_sign_in() -> Result<()> {
    let folder = Folder::new()?;
    Server::start(&folder, &[]).await?;

    let (code, said) = rescue(&folder, &[])?;

    assert_eq!(code, Some(0), "{said}");
    let server = Server::start(&folder, &[]).await?;
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", "rescue"),
        ("password", RESCUE),
    ];
    let token = format!("{}/realms/master/protocol/openid-connect/token", server.base);
    assert_eq!(reply(client()?.post(token).form(&form)).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
fn a_plan_names_every_step_and_a_migration_leaves_none() -> Result<()> {
    let folder = Folder::new()?;
    let run = |verb: &str| {
        let mut command = binary();
        ended(command.args(["db", verb]).env("KEYRAFT_DATA_DIR", folder.path()))
    };

    let (before, plan) = run("plan")?;
    let (migrated, _) = run("migrate")?;
    let (after, rest) = run("plan")?;

    assert_eq!((before, migrated, after), (Some(0), Some(0), Some(0)), "{plan} {rest}");
    assert!(plan.contains("CREATE TABLE") && rest.contains("0 steps would be run"), "{plan} {rest}");
    Ok(())
}

#[crate::ci_test]
async fn an_export_holds_what_an_import_needs() -> Result<()> {
    let folder = Folder::new()?;
    let other = Folder::new()?;
    let import = folder.path().join("data/import");
    std::fs::create_dir_all(&import)?;
    std::fs::write(import.join("shop-realm.json"), file().to_string())?;
    Server::start_with(&folder, &["--import-realm"], &[]).await?;

    let mut command = binary();
    command.args(["export", "--realm", "shop", "--dir"]).arg(other.path().join("data/import"));
    let (code, said) = ended(command.env("KEYRAFT_DATA_DIR", folder.path().join("data")))?;
    let moved = Server::start_with(&other, &["--import-realm"], &[]).await?;

    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains("shop-realm.json") && said.contains("shop-users-0.json"), "{said}");
    assert_eq!(alice_signs_in(&moved).await?, 200, "{}", moved.child.log());
    Ok(())
}

/// Runs the binary on the data of a folder whose server does not run.
fn on_data(folder: &Folder, arguments: &[&str]) -> Result<(Option<i32>, String)> {
    ended(binary().args(arguments).env("KEYRAFT_DATA_DIR", folder.path().join("data")))
}

#[crate::ci_test]
async fn users_are_exported_to_several_files_and_reimported() -> Result<()> {
    let folder = Folder::new()?;
    let other = Folder::new()?;
    let files = folder.path().join("files");
    std::fs::create_dir_all(&files)?;
    let people = |names: &[&str]| {
        let one = |name: &&str| json!({ "username": name, "enabled": true, "email": format!("{name}@example.com") });
        json!({ "realm": "shop", "users": names.iter().map(one).collect::<Vec<_>>() }).to_string()
    };
    std::fs::write(files.join("shop-realm.json"), file().to_string())?;
    std::fs::write(files.join("shop-users-0.json"), people(&["bob", "carol"]))?;
    std::fs::write(files.join("shop-users-1.json"), people(&["dave", "eve"]))?;
    for folder in [&folder, &other] {
        Server::start(folder, &[]).await?;
    }
    let files = files.display().to_string();
    let out = folder.path().join("out").display().to_string();

    let (read, report) = on_data(&folder, &["import", "--dir", &files])?;
    let (written, listed) =
        on_data(&folder, &["export", "--realm", "shop", "--dir", &out, "--users-per-file", "2"])?;
    let (again, moved) = on_data(&other, &["import", "--dir", &out])?;

    assert_eq!((read, written, again), (Some(0), Some(0), Some(0)), "{report} {listed} {moved}");
    assert!(listed.contains("shop-users-2.json") && !listed.contains("shop-users-3.json"), "{listed}");
    assert!(report.contains("5 users") && moved.contains("5 users"), "{report} {moved}");
    let server = Server::start(&other, &[]).await?;
    assert_eq!(alice_signs_in(&server).await?, 200, "{}", server.child.log());
    Ok(())
}

#[crate::ci_test]
async fn a_placeholder_is_replaced_where_it_is_set_and_never_becomes_a_secret() -> Result<()> {
    let folder = Folder::new()?;
    Server::start(&folder, &[]).await?;
    let mut realm = file();
    let path = folder.path().join("shop.json");
    realm["clients"][0]["secret"] = json!("${TILL_SECRET}");
    std::fs::write(&path, realm.to_string())?;
    let import = |secret: Option<&str>| {
        let mut command = binary();
        command.arg("import").arg("--file").arg(&path).env("KEYRAFT_DATA_DIR", folder.path().join("data"));
        ended(command.envs(secret.map(|secret| ("TILL_SECRET", secret))))
    };

    let (refused, why) = import(None)?;
    let (taken, report) = import(Some("till-secret"))?;

    assert_eq!((refused, taken), (Some(1), Some(0)), "{why} {report}");
    assert!(why.contains("$.clients[0].secret: the variable TILL_SECRET is not set"), "{why}");
    assert_eq!(alice_signs_in(&Server::start(&folder, &[]).await?).await?, 200);
    Ok(())
}

#[crate::ci_test]
async fn an_import_into_an_empty_database_makes_the_administrator_or_says_how() -> Result<()> {
    let named = Folder::new()?;
    let nobody = Folder::new()?;
    let key = [("KEYRAFT_MASTER_KEY", "5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed")];
    let import = |folder: &Folder, password: Option<&str>| {
        let path = folder.path().join("shop.json");
        std::fs::write(&path, file().to_string())?;
        let mut command = binary();
        command.arg("import").arg("--file").arg(path).env("KEYRAFT_DATA_DIR", folder.path().join("data"));
        ended(command.envs(key).envs(password.map(|password| ("KEYRAFT_BOOTSTRAP_ADMIN_PASSWORD", password))))
    };

    let (made, report) = import(&named, Some(RESCUE))?;
    let (alone, hint) = import(&nobody, None)?;

    assert_eq!((made, alone), (Some(0), Some(0)), "{report} {hint}");
    assert!(
        !report.contains("bootstrap-admin") && hint.contains("keyraft bootstrap-admin user"),
        "{report} {hint}"
    );
    let server = Server::start(&named, &key).await?;
    let token = format!("{}/realms/master/protocol/openid-connect/token", server.base);
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", "admin"), ("password", RESCUE)];
    assert_eq!(reply(client()?.post(token).form(&form)).await?.status, 200);
    Ok(())
}

/// Returns the response of `master` to a client credentials grant.
async fn service_token(server: &Server, client_id: &str, secret: &str) -> Result<u16> {
    let token = format!("{}/realms/master/protocol/openid-connect/token", server.base);
    let form = [("grant_type", "client_credentials")];
    Ok(reply(client()?.post(token).basic_auth(client_id, Some(secret)).form(&form)).await?.status)
}

#[crate::ci_test]
async fn admin_service_account_is_created_at_first_start_or_by_command() -> Result<()> {
    let folder = Folder::new()?;
    let first = [
        ("KC_BOOTSTRAP_ADMIN_CLIENT_ID", "robot"),
        ("KC_BOOTSTRAP_ADMIN_CLIENT_SECRET", "b0lts-and-nuts-4-all"),
    ];
    let started = service_token(&Server::start(&folder, &first).await?, "robot", first[1].1).await?;

    let mut command = binary();
    command.args(["bootstrap-admin", "service", "--client-id", "rescue", "--client-secret:env", "RESCUE"]);
    command.env("KEYRAFT_DATA_DIR", folder.path().join("data")).env("RESCUE", RESCUE);
    let (code, said) = ended(command.arg("--no-prompt"))?;
    let server = Server::start(&folder, &[]).await?;

    assert_eq!((started, code), (200, Some(0)), "{said}");
    assert_eq!(service_token(&server, "rescue", RESCUE).await?, 200, "{}", server.child.log());
    assert_eq!(service_token(&server, "rescue", "another-very-long-walk").await?, 401);
    Ok(())
}

#[tokio::test]
async fn a_backup_in_a_folder_holds_all_that_one_in_a_file_does() -> Result<()> {
    let folder = Folder::new()?;
    Server::start(&folder, &[]).await?;
    let path = |name: &str| folder.path().join(name).display().to_string();
    let run = |words: &[&str]| {
        let (status, said) = on_data(&folder, words)?;
        anyhow::ensure!(status == Some(0), "{words:?}: {said}");
        Ok(())
    };
    let whole = || -> Result<serde_json::Value> {
        run(&["export", "--realm", "shop", "--file", &path("whole.json")])?;
        Ok(serde_json::from_slice(&std::fs::read(path("whole.json"))?)?)
    };
    let mut realm = file();
    realm["clients"][0]["serviceAccountsEnabled"] = json!(true);
    realm["organizationsEnabled"] = json!(true);
    let members = json!([{ "username": "alice", "membershipType": "UNMANAGED" }]);
    realm["organizations"] = json!([{ "name": "acme", "alias": "acme", "domains": [{ "name": "acme.example" }], "members": members }]);
    std::fs::write(path("shop.json"), realm.to_string())?;
    run(&["import", "--file", &path("shop.json")])?;
    let before = whole()?;
    assert_eq!(before["users"].as_array().map(Vec::len), Some(2));
    assert_eq!(before["organizations"][0]["members"][0]["username"], "alice");

    for users in ["different_files", "same_file", "realm_file"] {
        run(&["export", "--realm", "shop", "--dir", &path(users), "--users", users])?;
        run(&["import", "--dir", &path(users), "--override", "true"])?;

        assert_eq!(whole()?, before, "{users}");
    }
    run(&["export", "--realm", "shop", "--dir", &path("skip"), "--users", "skip"])?;
    run(&["import", "--dir", &path("skip"), "--override", "true"])?;
    assert_eq!(whole()?["organizations"][0]["alias"], "acme");
    Ok(())
}
