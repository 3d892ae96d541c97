//! Tokens in exports, imports and realm updates.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::provider::overridden;
use serde_json::{Value, json};

use super::{Directory, organizations::tenants, scim_realm};
use crate::{
    admin::webhooks::call,
    in_process,
    operations::start_and_stop::{Folder, binary, ended},
    support::server::in_process_on,
};

#[tokio::test]
async fn token_moves_with_a_backup_and_in_no_other_way() -> Result<()> {
    let folder = Folder::new()?;
    let data = folder.path().join("data");
    let file = folder.path().join("export.json");
    let source = in_process_on(&data, &[]).await?;
    let target = in_process(&[]).await?;
    let realm = scim_realm(&source, "moving", tenants()).await?;
    let acme = Directory::connect(&realm, json!({"organizationId": "acme", "expiration": 3_600})).await?;
    let mut export = binary();
    export.args(["export", "--realm", realm.name(), "--file"]).arg(&file);
    let (code, said) = ended(export.env("KEYRAFT_DATA_DIR", &data))?;
    ensure!(code == Some(0), "{said}");
    let backup: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    assert!(!backup.to_string().contains(&acme.token));

    let moved = target.realm_to_be("moving");
    let key = format!("keyraft.scim-token.{}", acme.id);
    let mut restored = overridden(backup.clone(), &json!({"realm": moved.name()}));
    target.admin(Method::POST, "/admin/realms", Some(restored.clone())).await?;
    assert_eq!(
        target.read(&moved.path("/scim-tokens")).await?,
        source.read(&realm.path("/scim-tokens")).await?
    );
    assert_eq!(acme.at(&moved).ids("Users").await?, ["ann"]);
    let partial = call(&moved, Method::POST, "/partial-export", &Value::Null).await?;
    assert!(partial.status == 200 && partial.body["attributes"][&key].is_null(), "{partial:?}");

    target.admin(Method::DELETE, &moved.path(""), None).await?;
    let stored = backup["attributes"][&key].as_str().context("no token in the backup")?;
    restored["attributes"][&key] = stored.replace("organizationId", "organization").into();
    let refused = target.admin(Method::POST, "/admin/realms", Some(restored)).await.err();
    assert!(format!("{refused:?}").contains("expected a SCIM token"), "{refused:?}");

    let successor =
        scim_realm(&target, "successor", overridden(tenants(), &json!({"id": backup["id"]}))).await?;
    for (method, path) in [(Method::PUT, ""), (Method::POST, "/partialImport")] {
        call(&successor, method, path, &json!({"attributes": backup["attributes"]})).await?;
        assert_eq!(acme.at(&successor).get("Users").await?.status, 401);
        assert!(target.read(&successor.path("")).await?["attributes"][&key].is_null());
    }
    Ok(())
}
