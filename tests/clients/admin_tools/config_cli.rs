//! keycloak-config-cli: creates a realm, updates it, and applies the same file again.
//!
//! Its releases are not on Maven Central, so `KEYRAFT_CONFIG_CLI` names the jar. Without it the test is skipped.

use std::{path::Path, process::Command};

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Keyraft, Realm, skip};
use serde_json::{Value, json};

use super::{check_claims, run, sign_in, tool_folder};
use crate::KEYRAFT;

const FIRST: &str = include_str!("config_cli/realm.yaml");

/// The replacements that make the second version of the file.
const CHANGES: [(&str, &str); 14] = [
    ("accessTokenLifespan: 120", "accessTokenLifespan: 240"),
    ("    - { name: temporary }\n", "    - { name: permanent }\n"),
    ("composites: { realm: [buyer], client", "composites: { realm: [permanent], client"),
    ("{ name: night, realmRoles: [manager] }", "{ name: day, realmRoles: [buyer] }"),
    ("claim.name: department", "claim.name: unit"),
    ("optionalClientScopes: [email]", "optionalClientScopes: [phone]"),
    ("department: [sales]", "department: [support]"),
    ("{ length: { max: 20 } }", "{ length: { max: 30 } }"),
    ("auth-otp-form, requirement: REQUIRED", "deny-access-authenticator, requirement: REQUIRED"),
    ("login: missing", "login: \"off\""),
    ("max_auth_age: \"60\"", "max_auth_age: \"90\""),
    ("trustEmail: false", "trustEmail: true"),
    ("attribute.value: remote", "attribute.value: partner"),
    ("max-clients: [\"5\"]", "max-clients: [\"6\"]"),
];

fn apply(jar: &Path, realm: &Realm<'_>, contents: &str) -> Result<()> {
    let file = tool_folder("config-cli")?.join("realm.yaml");
    std::fs::write(&file, contents)?;
    let java = std::env::var_os("JAVA_HOME").map_or("java".into(), |home| Path::new(&home).join("bin/java"));
    let mut command = Command::new(java);
    command.args(["-XX:TieredStopAtLevel=1", "-jar"]).arg(jar).env("REALM", realm.name());
    command.arg(format!("--keycloak.url={}", realm.keyraft().url()));
    command.arg(format!("--import.files.locations={}", file.display()));
    // The tool ignores a file below a hidden folder, and `.ci/run` builds in `~/.cache`.
    command.arg("--import.files.include-hidden-files=true");
    // Without its checksum cache, the tool compares every entity on every run.
    command.args(["--keycloak.user=admin", "--keycloak.password=admin", "--import.cache.enabled=false"]);
    run(command.arg("--import.var-substitution.enabled=true")).map(drop)
}

async fn export(realm: &Realm<'_>) -> Result<Value> {
    let path = realm.path("/partial-export?exportClients=true&exportGroupsAndRoles=true");
    Ok(realm.keyraft().admin(Method::POST, &path, None).await?.json().await?)
}

/// The element of a list that has this value in a field, or `null`.
fn find<'a>(list: &'a Value, field: &str, value: &str) -> &'a Value {
    list.as_array().into_iter().flatten().find(|element| element[field] == value).unwrap_or(&Value::Null)
}

/// The parts of a realm that [`CHANGES`] changes.
async fn summary(realm: &Realm<'_>) -> Result<Value> {
    let all = export(realm).await?;
    let profile = realm.keyraft().read(&realm.path("/users/profile")).await?;
    let otp = &find(&all["authenticationFlows"], "alias", "shop otp")["authenticationExecutions"];
    let policies =
        &all["components"]["org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy"];
    Ok(json!([
        all["accessTokenLifespan"],
        find(&all["roles"]["realm"], "name", "temporary").is_object(),
        find(&all["roles"]["realm"], "name", "manager")["composites"]["realm"],
        find(&all["groups"], "name", "staff")["subGroups"][0]["path"],
        find(&all["clients"], "clientId", "shop")["optionalClientScopes"],
        find(&profile["attributes"], "name", "department")["validations"]["length"]["max"],
        [&otp[0]["authenticatorConfig"], &otp[1]["authenticator"]],
        find(&all["authenticatorConfig"], "alias", "review")["config"]["update.profile.on.first.login"],
        find(&all["requiredActions"], "alias", "UPDATE_PASSWORD")["config"]["max_auth_age"],
        all["identityProviders"][0]["trustEmail"],
        all["identityProviderMappers"][0]["config"]["attribute.value"],
        find(policies, "name", "Few clients")["config"]["max-clients"],
        all["browserFlow"],
    ]))
}

#[tokio::test]
async fn config_cli_creates_updates_and_reapplies_a_realm() -> Result<()> {
    let Some(jar) = std::env::var_os("KEYRAFT_CONFIG_CLI") else {
        skip("KEYRAFT_CONFIG_CLI names no jar of keycloak-config-cli");
        return Ok(());
    };
    let jar = Path::new(&jar);
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm_to_be("config-cli");

    apply(jar, &realm, FIRST)?;
    let created = json!([
        120,
        true,
        ["buyer"],
        "/staff/night",
        ["email"],
        20,
        ["managers", "auth-otp-form"],
        "missing",
        "60",
        false,
        "remote",
        ["5"],
        "shop browser",
    ]);
    assert_eq!(summary(&realm).await?, created);
    let claims = sign_in(&realm).await?;
    check_claims(&claims);
    assert_eq!(claims["department"], "sales");

    let mut second = FIRST.to_owned();
    for (old, new) in CHANGES {
        ensure!(second.contains(old), "the file lacks {old}");
        second = second.replace(old, new);
    }
    apply(jar, &realm, &second)?;
    let updated = json!([
        240,
        false,
        ["permanent"],
        "/staff/day",
        ["phone"],
        30,
        ["managers", "deny-access-authenticator"],
        "off",
        "90",
        true,
        "partner",
        ["6"],
        "shop browser",
    ]);
    assert_eq!(summary(&realm).await?, updated);

    let before = export(&realm).await?;
    apply(jar, &realm, &second)?;
    assert_eq!(export(&realm).await?, before);
    let claims = sign_in(&realm).await?;
    check_claims(&claims);
    assert_eq!((&claims["unit"], claims.get("department")), (&json!("support"), None));
    Ok(())
}
