//! Refusals, and the connection to Keycloak's database.

use std::fs;

use anyhow::{Context as _, Result};
use keyraft_model::User;
use keyraft_store::{
    DbSettings, clients,
    keycloak::{self, KeycloakSnapshot},
    realm_migrations, realms, users,
};
use serde_json::json;
use url::Url;

use super::Move;

async fn assert_nothing_written(it: &Move) -> Result<()> {
    assert_eq!(realms::names(&it.db).await?, []);
    assert_eq!(realm_migrations::list_closed(&it.db).await?, []);
    Ok(())
}

#[crate::ci_test]
async fn an_outdated_export_is_refused_with_its_differences_and_no_secret() -> Result<()> {
    let Some(it) = Move::from_database().await? else { return Ok(()) };
    let changes = [
        ("UPDATE realm SET not_before = 7", ": notBefore"),
        ("UPDATE client SET secret = 'r0tated' WHERE client_id = 'web'", "client \"web\": secret"),
        (
            "UPDATE client SET realm_id = 'none' WHERE client_id = 'blog'",
            "client \"blog\": only in the export",
        ),
        (
            "INSERT INTO keycloak_role (id, name, realm_id) VALUES ('r', 'new', $shop)",
            "\"new\": only in the database",
        ),
        (
            "DELETE FROM composite_role WHERE composite IN (SELECT default_role FROM realm)",
            "shop\": composites",
        ),
        ("DELETE FROM group_role_mapping", ": roles"),
        ("UPDATE component_config SET value = 'r0tated' WHERE name = 'secret'", "\"aes-generated\": secret"),
        ("UPDATE identity_provider SET enabled = false", "\"up\": enabled"),
        (
            "UPDATE authentication_execution SET requirement = 3 WHERE authenticator = 'auth-cookie'",
            "\"browser\": executions",
        ),
    ];
    it.sql(&changes.map(|(change, _)| change).join("; "))?;

    let message = it.refusal("run kc.sh export again").await?;

    for (_, difference) in changes {
        assert!(message.contains(difference), "{difference}: {message}");
    }
    assert!(!message.contains("r0tated") && !message.contains("a-client-secret"), "{message}");
    it.sql(
        "INSERT INTO realm_attribute VALUES ('clientSessionMaxLifespan', $shop, '60'); \
         DELETE FROM client_scope_client WHERE client_id IN (SELECT id FROM client WHERE client_id = 'web')",
    )?;
    let message = it.refusal("client \"web\": offline_access").await?;
    assert!(message.contains(": clientSessionMaxLifespan"), "{message}");
    it.edit_export(|realm| realm["id"] = json!("another"))?;
    it.refusal("has no realm with the id another").await?;
    assert_nothing_written(&it).await
}

#[crate::ci_test]
async fn a_masked_partial_or_handwritten_export_is_refused() -> Result<()> {
    let it = Move::from_export().await?;
    for other in ["master", "strict", "upstream"] {
        fs::remove_file(it.recording.export().join(format!("{other}-realm.json")))?;
    }
    for (pointer, value, reason) in [
        ("/identityProviders/0/config/clientSecret", json!("**********"), "masked secrets"),
        ("/components", json!({}), "keys are masked or missing"),
        ("/keycloakVersion", json!(null), "no id or no keycloakVersion"),
        ("/users", json!([]), "it has no users"),
        ("/realm", json!("other"), "the export does not have it"),
    ] {
        it.edit_export(|realm| *realm.pointer_mut(pointer).expect("is exported") = value)?;
        it.refusal(reason).await?;
    }
    assert_nothing_written(&it).await
}

#[crate::ci_test]
async fn a_final_run_needs_a_stopped_keycloak_and_is_not_repeated_without_replace() -> Result<()> {
    let Some(mut it) = Move::from_database().await? else { return Ok(()) };
    let url = format!("{}&application_name=PostgreSQL%20JDBC%20Driver", it.keycloak()?.url());
    let running = KeycloakSnapshot::open(&DbSettings::new(url)).await?;

    it.is_final = true;
    it.refusal("Keycloak is still running").await?;
    assert_nothing_written(&it).await?;
    it.is_final = false;
    it.run().await?;

    running.close().await;
    // The server ends a session a moment after its client.
    it.sql(
        "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity \
         WHERE datname = current_database() AND application_name LIKE '%JDBC%'",
    )?;
    it.is_final = true;
    it.run().await?;
    it.refusal("its final run has finished").await?;
    it.replace = true;
    assert_eq!(it.changes().await?, (0, 0));
    Ok(())
}

#[crate::ci_test]
async fn master_is_replaced_only_while_it_is_as_a_first_start_left_it() -> Result<()> {
    let mut it = Move::from_export().await?;
    it.run().await?;
    it.realm = "master";
    let first = it.realm_id().await?;
    let own = User { id: "own".into(), username: "own".into(), ..User::default() };
    it.db.write(async |tx| users::insert(&tx, &first, &own, true).await).await?;
    it.refusal("no migration created it").await?;
    it.db.write(async |tx| users::delete(&tx, &first, &own.id).await).await?;

    it.run().await?;

    assert_eq!(it.user("admin").await?.1.len(), 1);
    let shop = realms::find_by_name(&it.db, "shop").await?.context("shop stays")?.value;
    let client = clients::find(&it.db, &it.realm_id().await?, &shop.master_admin_client).await?;
    assert_eq!(client.context("shop is linked to the new master")?.value.client_id, "shop-realm");
    Ok(())
}

#[crate::ci_test]
async fn a_jdbc_url_names_the_schema_and_the_snapshot_ignores_later_changes() -> Result<()> {
    let Some(it) = Move::from_database().await? else { return Ok(()) };
    it.sql("ALTER SCHEMA public RENAME TO sso")?;
    it.refusal("currentSchema").await?;
    let url = Url::parse(&it.keycloak()?.url())?;
    let jdbc = format!(
        "jdbc:postgresql://{}&user={}&password={}&currentSchema=sso",
        &url[url::Position::BeforeHost..],
        url.username(),
        url.password().unwrap_or_default()
    );

    let snapshot = KeycloakSnapshot::open(&DbSettings::new(jdbc)).await?;
    it.sql("UPDATE sso.realm SET name = 'renamed' WHERE name = 'shop'")?;

    assert_eq!(keycloak::server::realms(&snapshot).await?, ["master", "shop", "strict", "upstream"]);
    snapshot.close().await;
    Ok(())
}
