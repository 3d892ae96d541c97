//! A realm that a migration has closed, as clients and operators see it.

use anyhow::{Context as _, Result};
use keyraft_core::storage::{migration, seal};
use keyraft_crypto::seal::MasterKeys;
use keyraft_store::{DbSettings, realms};
use serde_json::{Value, json};

use crate::{
    operations::start_and_stop::{Folder, binary},
    support::server::in_process_on,
};

#[tokio::test]
async fn closed_master_gets_503_spares_other_realms_and_opens_with_the_next_start() -> Result<()> {
    let data = Folder::new()?;
    let keyraft = in_process_on(data.path(), &[]).await?;
    let shop = json!({ "realm": "shop", "enabled": true });
    keyraft.admin(http::Method::POST, "/admin/realms", Some(shop)).await?.error_for_status()?;
    drop(keyraft);
    let settings = DbSettings::new(format!("sqlite:{}", data.path().join("keyraft.db").display()));
    let key = tokio::fs::read_to_string(data.path().join("master.key")).await?;
    let (db, _) = seal::open_store(&settings, &MasterKeys::parse([key.trim()])?, "run").await?;
    let master = realms::find_by_name(&db, "master").await?.context("master exists")?.value.id;
    let doctor = || -> Result<String> {
        let report = binary().args(["doctor", "--dev"]).env("KEYRAFT_DATA_DIR", data.path()).output()?;
        Ok(String::from_utf8(report.stdout)?)
    };

    let run = migration::begin(&db, &master, "master", true).await?;

    assert!(doctor()?.contains("realm master is closed: its migration from Keycloak is unfinished"));
    let keyraft = in_process_on(data.path(), &[]).await?;
    let get = async |path: &str| keyraft.http().get(format!("{}{path}", keyraft.url())).send().await;
    for path in [
        "/realms/master",
        "/realms/master/protocol/openid-connect/auth",
        "/realms/master/account/",
        "/admin/master/console/",
    ] {
        let response = get(path).await?;
        assert_eq!(response.status(), 503, "{path}");
        assert_eq!(response.headers()["retry-after"], "2");
        let body: Value = response.json().await?;
        assert_eq!(body["error_description"], "This realm is closed until its migration has finished");
    }
    assert_eq!(get("/realms/shop").await?.status(), 200);
    drop(keyraft);

    migration::finish(&db, &run).await?;

    assert!(doctor()?.contains("realm master is closed: it was migrated, but no node has opened it yet"));
    in_process_on(data.path(), &[]).await?.token().await?;
    assert!(!doctor()?.contains("is closed"));
    Ok(())
}
