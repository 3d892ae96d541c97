//! `keyraft migrate run` with sessions from the admin API.

use std::time::Duration;

use anyhow::Result;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use super::{PASSWORD, command, exported};
use crate::{
    in_process,
    operations::start_and_stop::{Folder, Server, client},
    support::shop::{SECRET, Shop, claims, reply},
};

pub(super) const SETTINGS: [(&str, &str); 5] = [
    ("KC_HOSTNAME", "https://sso.example.test"),
    ("KC_BOOTSTRAP_ADMIN_USERNAME", "admin"),
    ("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin"),
    ("KEYRAFT_MASTER_KEY", "3q2+796tvu/erb7v3q2+796tvu/erb7v3q2+796tvu8="),
    PASSWORD,
];

#[crate::ci_test]
async fn listed_sessions_move_and_ended_ones_and_the_commands_own_do_not() -> Result<()> {
    let old = Folder::new()?;
    let new = Folder::new()?;
    let source = Server::start(&old, &SETTINGS).await?;
    let keycloak = Keyraft::at(&source.base, "admin", "admin")?;
    let realm = keycloak.realm("shop", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let sign_in = async |scope: &str| -> Result<String> {
        let form = [
            ("grant_type", "password"),
            ("username", "alice"),
            ("password", &alice.password),
            ("scope", scope),
        ];
        Ok(shop.token(&form).await?.text("refresh_token")?.to_owned())
    };
    let online = sign_in("openid").await?;
    let offline = sign_in("offline_access").await?;
    let ended = sign_in("openid").await?;
    assert_eq!(shop.post("logout", &[("refresh_token", &ended)]).await?.status, 204);
    let exported = command(&old, "export --file all.json", &SETTINGS).await?;
    assert_eq!(exported.code, Some(0), "{exported:#?}");
    let export = std::fs::read_to_string(old.path().join("all.json"))?;
    let id = keycloak.read(&realm.path("")).await?["id"].to_string();
    let counts = keycloak.read("/admin/realms/master/client-session-stats").await?;
    std::fs::write(new.path().join("other.json"), export.replace(&id, "\"other\""))?;
    std::fs::write(new.path().join("all.json"), export)?;
    let run = async |more: &str| {
        let line = format!("migrate run --keycloak-url {} --final --format json {more}", source.base);
        command(&new, &line, &SETTINGS).await
    };
    run("--export other.json").await?.assert_refused(1, "another id than the export's");
    run("--export all.json --hostname https://sso.example.test/auth")
        .await?
        .assert_refused(1, "/auth/realms/");

    let report = run("--export all.json").await?.report(0)?;

    let of_master = &report["realms"][1]["steps"]["sessions"]["written"];
    assert_eq!(Value::from(of_master.to_string()), counts[0]["active"], "{report:#}");
    let mut target = Server::start(&new, &SETTINGS).await?;
    let http = client()?;
    let url = format!("{}/realms/{}", target.base, realm.name());
    target.child.wait_until(async || reply(http.get(&url)).await.is_ok_and(|one| one.status == 200)).await?;
    let refresh = async |token: &str| {
        let request =
            http.post(format!("{url}/protocol/openid-connect/token")).basic_auth("shop", Some(SECRET));
        reply(request.form(&[("grant_type", "refresh_token"), ("refresh_token", token)])).await
    };
    for token in [&online, &offline] {
        let access = claims(refresh(token).await?.text("access_token")?)?;
        assert_eq!((&access["sid"], &access["acr"]), (&claims(token)?["sid"], &json!("0")));
    }
    assert_eq!(refresh(&ended).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[tokio::test]
async fn a_final_run_fails_while_sessions_are_used_and_can_be_repeated() -> Result<()> {
    let folder = Folder::new()?;
    let keycloak = in_process(&[]).await?;
    let realm = keycloak.realm("shop", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut export = exported(realm.name());
    export["id"] = keycloak.read(&realm.path("")).await?["id"].take();
    export["users"] = json!([{"id": alice.id, "username": "alice", "enabled": true}]);
    std::fs::write(folder.path().join("shop.json"), export.to_string())?;
    // The session's last use then follows the start of the run.
    keycloak.advance(Duration::from_hours(1)).await?;
    let tokens = shop.sign_in(&alice).await?;
    let line =
        format!("migrate run --export shop.json --keycloak-url {} --final --format json", keycloak.url());

    let failed = command(&folder, &line, &SETTINGS).await?;

    failed.assert_refused(1, r#"still takes traffic: a session of the clients ["shop"]"#);
    failed.assert_refused(1, "answers 503 until a run finishes");
    shop.post("logout", &[("refresh_token", tokens.text("refresh_token")?)]).await?;
    assert_eq!(command(&folder, &line, &SETTINGS).await?.report(0)?["final"], true);
    Ok(())
}

#[crate::ci_test]
async fn incomplete_export_blocks_the_check_and_the_final_run_and_removes_nobody() -> Result<()> {
    let folder = Folder::new()?;
    let keycloak = in_process(&[]).await?;
    let realm = keycloak.realm("shop", json!({})).await?;
    let name = realm.name();
    let mut export = exported(name);
    export["id"] = keycloak.read(&realm.path("")).await?["id"].take();
    let files = folder.path().join("export");
    std::fs::create_dir(&files)?;
    std::fs::write(files.join(format!("{name}-realm.json")), export.to_string())?;
    let file = |number: usize| files.join(format!("{name}-users-{number}.json"));
    for (number, username) in ["ann", "bob", "eve"].into_iter().enumerate() {
        let user = json!({"id": realm.person(username).await?.id, "username": username});
        std::fs::write(file(number), json!({"realm": name, "users": [user]}).to_string())?;
    }
    let migrate = async |verb: &str| {
        let line = format!("migrate {verb} --export export --keycloak-url {} --format json", keycloak.url());
        command(&folder, &line, &SETTINGS).await
    };
    assert_eq!(migrate("run").await?.report(0)?["realms"][0]["steps"]["users"]["written"], 3);

    for (number, problem) in
        [(1, "-users-1.json is missing"), (2, "the export has 1 users, and Keycloak has 3")]
    {
        std::fs::remove_file(file(number))?;
        assert!(migrate("check").await?.report(3)?["realms"][0]["blocks"].to_string().contains(problem));
        migrate("run --final").await?.assert_refused(1, problem);
    }

    let users = migrate("run").await?.report(0)?["realms"][0]["steps"]["users"].take();
    assert_eq!([&users["unchanged"], &users["removed"]], [1, 0], "{users}");
    Ok(())
}
