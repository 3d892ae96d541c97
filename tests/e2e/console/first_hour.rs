//! A new installation and a new realm become safe in a few steps.

use std::time::Duration;

use anyhow::{Context as _, Result};
use keyraft_harness::{Keyraft, Person};
use serde_json::json;

use super::{Console, administrator};
use crate::{keyraft, support::server::in_process};

const RECOMMENDED: &str = "settings/recommended";
const OFFER: &str = "Apply recommended settings…";

#[crate::ci_test]
async fn new_installation_warns_only_of_its_temporary_administrator_and_offers_the_settings() -> Result<()> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let master = keyraft.realm_to_be("master");
    let mut console = Console::as_user(&master, &keyraft.administrator()).await?;

    let home = console.open("home").await?;
    assert_eq!(home.texts("h1"), ["master"]);
    assert_eq!(
        home.texts(".state.care"),
        ["admin is a temporary administrator.", "This realm lacks 9 recommended settings."]
    );
    let stored = keyraft.read(&master.path("")).await?;
    assert_eq!([&stored["eventsEnabled"], &stored["adminEventsEnabled"]], [true, true]);
    assert_eq!(stored["webAuthnPolicyPasswordlessRpEntityName"], "Keyraft");
    assert_eq!(stored["bruteForceProtected"], false);

    let mut doctor = tokio::process::Command::from(keyraft.command().context("a server of the test's own")?);
    let report = doctor.args(["doctor", "--dev"]).output().await?;
    let lines = String::from_utf8(report.stdout)?;
    assert!(report.status.success(), "{lines}");
    assert!(
        lines.contains("realm master lacks recommended settings: Refuse weak passwords; Detect brute"),
        "{lines}"
    );

    let password = "tulip-field-47";
    let home =
        console.submit("users/new-administrator", &[("username", "ada"), ("password", password)]).await?;
    assert!(home.text().contains("Check that you can sign in as ada"), "{}", home.text());

    let ada = Person { name: "ada".into(), password: password.into(), ..keyraft.administrator() };
    let mut console = Console::as_user(&master, &ada).await?;
    let home = console.open("home").await?;
    let removal = console.follow(&home, "Remove the temporary administrator…").await?;
    console.post(&removal, &[]).await?.ok()?;
    assert_eq!(console.open("users").await?.texts("tbody th a"), ["ada"]);
    assert!(!console.open("home").await?.text().contains("temporary administrator"));
    Ok(())
}

#[crate::ci_test]
async fn only_a_holder_of_every_admin_role_adds_an_administrator() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("added-administrator", json!({})).await?;
    let lesser = administrator(&realm, "lesser", &["manage-users", "manage-realm"]).await?;
    let mut lesser = Console::as_user(&realm, &lesser).await?;
    assert_eq!(lesser.get("users/new-administrator").await?.status(), 403);

    let mut console = Console::of(&realm).await?;
    let short = [("username", "ada"), ("password", "tulip")];
    assert_eq!(console.try_submit("users/new-administrator", &short).await?.status(), 400);

    let fields = [("username", "ada"), ("password", "tulip-field-47")];
    console.submit("users/new-administrator", &fields).await?;
    let id = keyraft.read(&realm.path("/users?username=ada")).await?[0]["id"].clone();
    let mappings =
        keyraft.read(&realm.path(&format!("/users/{}/role-mappings", id.as_str().context("no id")?))).await?;
    assert_eq!(mappings["clientMappings"]["realm-management"]["mappings"][0]["name"], "realm-admin");
    Ok(())
}

#[crate::ci_test]
async fn recommended_settings_keep_stricter_values_and_spare_a_tool_unless_asked() -> Result<()> {
    let keyraft = keyraft().await?;
    let robot = json!({
        "username": "service-account-robot", "enabled": true, "serviceAccountClientId": "robot",
        "clientRoles": {"realm-management": ["manage-users"]},
    });
    let settings = json!({
        "passwordPolicy": "length(20)", "eventsEnabled": true, "users": [robot],
        "clients": [{"clientId": "robot", "serviceAccountsEnabled": true}],
    });
    let realm = keyraft.realm("recommended", settings).await?;
    let mut console = Console::of(&realm).await?;

    let home = console.open("home").await?;
    let page = console.follow(&home, OFFER).await?;
    assert!(page.text().contains("such as that of robot") && !page.text().contains("Refuse weak passwords"));
    let home = console.post(&page, &[]).await?.ok()?;

    assert!(home.text().contains("This realm lacks 1 recommended setting."), "{}", home.text());
    assert!(!home.text().contains("no flow accepts them"), "{}", home.text());
    let stored = keyraft.read(&realm.path("")).await?;
    assert_eq!(stored["passwordPolicy"], "length(20)");
    assert!(stored["bruteForceProtected"] == true && stored["eventsExpiration"].is_null(), "{stored}");

    let home = console.submit(RECOMMENDED, &[("AdminProtections", "true")]).await?;
    assert!(home.href(OFFER).is_err(), "{}", home.text());
    Ok(())
}

#[tokio::test]
async fn admin_protections_are_not_ticked_in_a_realm_with_fine_grained_permissions() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("recommended-fine", json!({"adminPermissionsEnabled": true})).await?;
    let page = Console::of(&realm).await?.open(RECOMMENDED).await?;
    assert!(page.has("[name=AdminProtections]:not([checked])") && page.has("[name=StoredEvents][checked]"));
    Ok(())
}

#[crate::ci_test]
async fn period_of_a_fresh_sign_in_is_set_by_the_administrators_own_realm() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({"attributes": {"keyraft.console.fresh-sign-in": "3600"}});
    let realm = keyraft.realm("patient", settings).await?;
    let mut own = Console::as_user(&realm, &administrator(&realm, "root", &["realm-admin"]).await?).await?;
    let mut of_master = Console::sign_in(&realm, "master", &keyraft.administrator()).await?;

    let strict = json!({"attributes": {"keyraft.console.fresh-sign-in": "30"}});
    let mut of_strict = Console::of(&keyraft.realm("strict", strict).await?).await?;

    keyraft.advance(Duration::from_mins(2)).await?;
    assert!(of_strict.get("confirmed").await?.has("#kc-login"));

    keyraft.advance(Duration::from_mins(18)).await?;

    assert!(own.get("confirmed").await?.has("#confirmed"));
    assert!(of_master.get("confirmed").await?.has("#kc-login"));
    Ok(())
}

#[crate::ci_test]
async fn period_of_a_fresh_sign_in_must_be_a_number_in_its_range() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("checked-period", json!({})).await?;
    let period = |text: &str| json!({"attributes": {"keyraft.console.fresh-sign-in": text}});

    for wrong in ["5m", "0", "86401"] {
        let refusal = realm.change(period(wrong)).await.err().context(wrong)?;
        assert!(refusal.to_string().contains("a whole number from 60 to 86400"), "{refusal}");
    }
    realm.change(period("300")).await?;
    Ok(())
}

#[crate::ci_test]
async fn history_shows_the_values_that_the_recommended_settings_replaced() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("former-values", json!({"passwordPolicy": "length(6)"})).await?;
    let mut console = Console::of(&realm).await?;

    console.submit("settings/recommended", &[]).await?;

    let history = console.open("settings/history").await?.text();
    for line in [r#"passwordPolicy: "length(6)""#, r#"passwordPolicy: "length(12) and"#] {
        assert!(history.contains(line), "{history}");
    }
    Ok(())
}
