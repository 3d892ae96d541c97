//! The import report, and `keyraft repair` of realms that were stored unmigrated.

use std::time::Duration;

use anyhow::{Result, ensure};
use keyraft_harness::{Wait, ready_if};
use serde_json::{Value, json};

use super::old_export;
use crate::{
    operations::start_and_stop::{RESCUE, Server, client},
    support::shop::reply,
    transfer::import_export::site::Site,
};

/// A file of this version is not migrated, so old contents under it give the realm that an earlier release stored.
const CURRENT: &str = "26.7.3";

fn old_realm(name: &str, version: &str) -> Value {
    let mut realm = old_export(version);
    (realm["realm"], realm["enabled"]) = (json!(name), json!(true));
    realm["users"] = json!([{
        "username": "ada", "enabled": true, "realmRoles": ["admin"],
        "credentials": [{"type": "password", "value": RESCUE}]
    }]);
    realm
}

/// The status with which the admin API answers an administrator of `master`.
async fn admin_status(server: &Server, username: &str) -> Result<u16> {
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", username),
        ("password", RESCUE),
    ];
    let url = format!("{}/realms/master/protocol/openid-connect/token", server.base);
    let tokens = reply(client()?.post(url).form(&form)).await?;
    let users = client()?.get(format!("{}/admin/realms/master/users", server.base));
    Ok(reply(users.bearer_auth(tokens.text("access_token")?)).await?.status)
}

fn changes(output: &str) -> Vec<&str> {
    output
        .lines()
        .map(str::trim)
        .filter(|line| line.starts_with(char::is_numeric) && line.contains(".0: "))
        .collect()
}

#[tokio::test]
async fn an_old_master_realm_is_migrated_and_admits_its_administrators() -> Result<()> {
    let site = Site::new()?;

    let report = site.import(&old_realm("master", "24.0.5"))?;

    assert!(report.contains("25.0.0: added the client scope basic"), "{report}");
    assert!(!report.contains("18.0.0"), "{report}");
    assert_eq!(admin_status(&site.start(&[]).await?, "ada").await?, 200);
    assert!(site.run("repair")?.contains("realm \"master\": nothing to migrate"));
    Ok(())
}

#[crate::ci_test]
async fn repair_ends_a_lockout_while_the_server_runs() -> Result<()> {
    let site = Site::new()?;
    site.import(&old_realm("master", CURRENT))?;
    let server = site.start(&[]).await?;
    assert_ne!(admin_status(&server, "ada").await?, 200);
    assert!(server.child.log().contains("keyraft repair"));

    site.run("repair")?;

    Wait::timeouts(2)
        .every(Duration::from_millis(100))
        .until(async || {
            let status = admin_status(&server, "ada").await?;
            ready_if!(status == 200, "the administrator is still locked out: {status}")
        })
        .await
}

#[crate::ci_test]
async fn bootstrap_admin_repairs_a_master_realm_that_would_lock_the_new_administrator_out() -> Result<()> {
    let site = Site::new()?;
    site.import(&old_realm("master", CURRENT))?;

    site.ends(0, "bootstrap-admin user --username rescue --password:env RESCUE", &[("RESCUE", RESCUE)])?;

    assert_eq!(admin_status(&site.start(&[]).await?, "rescue").await?, 200);
    Ok(())
}

#[crate::ci_test]
fn repair_makes_the_changes_of_an_import_once_and_keeps_users_and_ids() -> Result<()> {
    let site = Site::new()?;
    let imported = site.import(&old_realm("twin", "17.0.1"))?;
    site.import(&old_realm("shop", CURRENT))?;
    let before = site.export("shop")?;

    let planned = site.run("repair --realm shop --from 17.0.1 --dry-run")?;
    ensure!(site.export("shop")? == before, "a dry run changed the realm");
    let repaired = site.run("repair --realm shop --from 17.0.1")?;

    let (widening, expected): (Vec<_>, Vec<_>) =
        changes(&imported).into_iter().partition(|change| change.contains("unmanaged"));
    assert!(widening.len() == 1 && expected.len() > 4, "{imported}");
    assert_eq!(changes(&planned), expected);
    assert_eq!(changes(&repaired), expected);
    let after = site.export("shop")?;
    let twin = site.export("twin")?;
    assert_eq!(after["users"], before["users"]);
    for list in ["defaultDefaultClientScopes", "requiredActions"] {
        assert_eq!(after[list], twin[list], "{list}");
    }
    for (index, client) in after["clients"].as_array().into_iter().flatten().enumerate() {
        assert_eq!(client["id"], before["clients"][index]["id"]);
        assert_eq!(client["secret"], before["clients"][index]["secret"]);
        assert_eq!(client["defaultClientScopes"], twin["clients"][index]["defaultClientScopes"], "{client}");
    }
    assert!(site.run("repair --realm shop --from 17.0.1")?.contains("nothing to migrate"));
    assert!(site.ends(1, "repair --realm nowhere", &[])?.contains("nowhere"));
    assert!(site.ends(2, "repair --realm shop --from latest", &[])?.contains("not a Keycloak version"));
    Ok(())
}

#[crate::ci_test]
fn the_report_names_an_untranslated_locale_and_an_unsupported_key() -> Result<()> {
    let key = json!({"name": "short", "providerId": "rsa-generated", "config": {"keySize": ["1024"]}});

    let report = Site::new()?.import(&json!({
        "realm": "shop",
        "internationalizationEnabled": true,
        "supportedLocales": ["de-CH", "tlh"],
        "components": {"org.keycloak.keys.KeyProvider": [key]},
    }))?;

    assert!(report.contains("not translated into \"tlh\";"), "{report}");
    assert!(report.contains("key provider \"short\""), "{report}");
    Ok(())
}
