//! The UMA clients: `python-keycloak`, `keycloak-connect`'s enforcer and Java's `keycloak-authz-client`.

use std::process::Command;

use anyhow::Result;
use keyraft_harness::{Keyraft, find_program, folder, node_modules, python_with, skip};
use serde_json::{Value, json};

use crate::{
    KEYRAFT,
    admin_tools::{run, tool_folder},
};

/// Runs a program against a new realm and returns the JSON that it prints.
async fn outcome(name: &str, program: &mut Command) -> Result<Value> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm(name, serde_json::from_str(include_str!("uma/realm.json"))?).await?;
    Ok(serde_json::from_str(&run(program.args([keyraft.url(), realm.name()]))?)?)
}

#[tokio::test]
async fn python_keycloak_registers_resources_and_asks_for_decisions() -> Result<()> {
    if find_program("python3").is_none() {
        skip("python3 is not installed");
        return Ok(());
    }
    let source = folder().join("clients/python");
    let mut python = Command::new(python_with("clients", &source.join("requirements.txt"))?);

    let found = outcome("uma-python", python.arg(source.join("keycloak_uma.py"))).await?;

    let expected = json!({
        "everything": ["report#view", "status#"], "one": ["report#view"], "checks": [true, false, false],
        "access": [true, false], "renamed": "memo", "listed": true, "ticket": [true, false], "deleted": true,
    });
    assert_eq!(found, expected);
    Ok(())
}

#[tokio::test]
async fn keycloak_connect_enforces_permissions() -> Result<()> {
    let Some(node) = find_program("node").filter(|_| find_program("npm").is_some()) else {
        skip("node and npm are not installed");
        return Ok(());
    };
    let source = folder().join("clients/node");
    let program = node_modules("clients", &source)?.join("keycloak_connect.js");
    std::fs::copy(source.join("keycloak_connect.js"), &program)?;

    let found = outcome("uma-node", Command::new(node).arg(program)).await?;

    assert_eq!(found, json!({ "alice": ["/view", "/both", "/rpt", "/acme"], "bob": ["/acme"] }));
    Ok(())
}

#[tokio::test]
async fn keycloak_authz_client_upgrades_an_rpt_and_shares_a_resource() -> Result<()> {
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("slow; `cargo xtask test --full` runs it");
        return Ok(());
    }
    if ["mvn", "java", "javac"].into_iter().any(|program| find_program(program).is_none()) {
        skip("a JDK and Maven are not installed");
        return Ok(());
    }
    let source = folder().join("clients/uma");
    let tools = tool_folder("authz-client")?;
    std::fs::copy(source.join("pom.xml"), tools.join("pom.xml"))?;
    let jars = tools.join("lib");
    if jars.exists() {
        std::fs::remove_dir_all(&jars)?;
    }
    let fetch = ["-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib"];
    run(Command::new("mvn").args(fetch).current_dir(&tools))?;
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-cp"]).arg(jars.join("*")).arg(source.join("Authz.java"));

    let found = outcome("uma-java", &mut java).await?;

    let expected = json!({
        "everything": ["report#view", "status#"], "nothing": [], "upgraded": [true, ["report#view", "status#"]],
        "pushed": ["ledger#"], "asked": [], "approved": ["album#view"], "shared": ["album#edit"],
        "created": "note", "deleted": true,
    });
    assert_eq!(found, expected);
    Ok(())
}
