//! Importing a file and applying it give the same realm.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{realms::generate, tool::Tool};
use crate::operations::start_and_stop::{Folder, Server, binary, ended};

const SEEDS: u64 = 4;
const MASTER_KEY: (&str, &str) =
    ("KEYRAFT_MASTER_KEY", "5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed");

/// Fields whose values a server generates.
const GENERATED: [&str; 8] = [
    // Only an update records who disabled a user.
    "keyraft.disabled-by",
    "id",
    "internalId",
    "containerId",
    "parentId",
    "createdTimestamp",
    "client.secret.creation.time",
    "org.keycloak.keys.KeyProvider",
];

/// Attributes that the clients endpoint adds and an import does not. They have their default values.
const CLIENT_DEFAULTS: [&str; 2] =
    ["backchannel.logout.session.required", "backchannel.logout.revoke.offline.tokens"];

fn command(folder: &Folder, line: &str) -> Result<()> {
    let (code, output) =
        ended(binary().args(line.split(' ')).current_dir(folder.path()).env(MASTER_KEY.0, MASTER_KEY.1))?;
    ensure!(code == Some(0), "{line}: {output}");
    Ok(())
}

/// The realms of a data folder in a form that does not depend on generated values or on the order of creation.
fn export(folder: &Folder) -> Result<Vec<Value>> {
    command(folder, "export --file out.json")?;
    let mut realms: Vec<Value> = serde_json::from_slice(&std::fs::read(folder.path().join("out.json"))?)?;
    realms.retain(|realm| realm["realm"] != "master");
    realms.sort_by_key(|realm| realm["realm"].to_string());
    for realm in &mut realms {
        let flows = realm["authenticationFlows"].as_array().cloned().unwrap_or_default();
        for client in realm["clients"].as_array_mut().into_iter().flatten() {
            let reference = &mut client["authenticationFlowBindingOverrides"]["browser"];
            if let Some(flow) = flows.iter().find(|flow| flow["id"] == *reference) {
                *reference = flow["alias"].clone();
            }
            if client["name"].as_str().is_some_and(|name| name.starts_with("${")) {
                client["secret"].take();
            }
        }
        normalize(realm);
    }
    Ok(realms)
}

fn normalize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.values_mut().for_each(normalize);
            fields.retain(|name, value| {
                let is_empty = [json!(null), json!(""), json!([]), json!({})].contains(value);
                !is_empty && !GENERATED.contains(&name.as_str()) && !CLIENT_DEFAULTS.contains(&name.as_str())
            });
            fields.sort_keys();
        }
        Value::Array(items) => {
            items.iter_mut().for_each(normalize);
            items.sort_by_cached_key(|item| {
                let keys = ["priority", "clientId", "alias", "name", "username", "subType"];
                (keys.map(|key| item[key].to_string()), item.to_string())
            });
        }
        _ => {}
    }
}

fn differences(path: &str, imported: &Value, applied: &Value, found: &mut Vec<String>) {
    match (imported, applied) {
        (Value::Object(one), Value::Object(other)) => {
            for name in one.keys().chain(other.keys().filter(|name| !one.contains_key(*name))) {
                differences(&format!("{path}.{name}"), &imported[name], &applied[name], found);
            }
        }
        (Value::Array(one), Value::Array(other)) if one.len() == other.len() => {
            for (index, (one, other)) in one.iter().zip(other).enumerate() {
                differences(&format!("{path}[{index}]"), one, other, found);
            }
        }
        _ if imported != applied => found.push(format!("{path}: imported {imported}, applied {applied}")),
        _ => {}
    }
}

#[crate::ci_test]
async fn import_and_apply_export_the_same_realm() -> Result<()> {
    let imported = Folder::new()?;
    let applied = Folder::new()?;
    let admin =
        [("KC_BOOTSTRAP_ADMIN_USERNAME", "admin"), ("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin"), MASTER_KEY];
    let server = Server::start(&applied, &admin).await?;
    let tool = Tool::start(&server.base).await?;
    let mut files = Vec::new();
    let mut before = Vec::new();
    for seed in 0..SEEDS {
        let name = format!("seed-{seed}");
        files.push(generate(&name, seed));
        match seed {
            0 => {}
            1 => before.push(json!({ "realm": name })),
            _ => before.push(generate(&name, seed + SEEDS)),
        }
    }
    let files = Value::from(files);
    tool.settle(&before.into(), &[]).await?;

    tool.settle(&files, &["--prune"]).await?;

    std::fs::write(imported.path().join("in.json"), files.to_string())?;
    command(&imported, "import --file in.json")?;
    let mut found = Vec::new();
    differences("", &export(&imported)?.into(), &export(&applied)?.into(), &mut found);
    assert!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}
