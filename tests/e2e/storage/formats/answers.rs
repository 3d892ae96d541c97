//! Compares the recorded admin API responses and exports with the current ones.

use anyhow::{Result, bail, ensure};
use serde_json::{Value, json};

use super::fixture::{Disk, Fixture};

/// Whether a list may have more elements than were recorded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Lists {
    /// A later release may add built-in clients, roles, scopes or flows to an existing realm.
    MayGrow,
    SameLength,
}

pub(super) async fn check_admin_answers(fixture: &Fixture) -> Result<()> {
    let mut differences = Vec::new();
    for (path, recorded) in &fixture.manifest.admin_answers {
        // Login failures are kept in the Raft log alone.
        if fixture.disk == Disk::Lost && path.contains("/attack-detection/") {
            continue;
        }
        // An upgrade must not give a user a role or credential, or bring a session back.
        let is_exact = (path.contains("/users") && !path.ends_with("/profile")) || path.contains("session");
        let lists = if is_exact { Lists::SameLength } else { Lists::MayGrow };
        let mut recorded = recorded.clone();
        let mut current = fixture.keyraft.read(path).await?;
        // The order of sessions depends on whether they come from memory or from the database.
        // The order of flows is not stored: format 1 listed them by alias, unlike Keycloak.
        if path.contains("session") || path.ends_with("/authentication/flows") {
            for list in [&mut recorded, &mut current].into_iter().filter_map(Value::as_array_mut) {
                list.sort_by_key(|item| item["id"].to_string());
            }
        }
        // Formats up to 11 sent users without a default `displayName`, so these are sent once more.
        if path.ends_with("/provisioning/preview") && fixture.number <= 11 {
            recorded["users"]["update"]["count"] = json!(1);
        }
        differences.extend(difference(&recorded, &current, lists).map(|found| format!("GET {path} {found}")));
    }
    ensure!(differences.is_empty(), "admin API responses changed:\n{}", differences.join("\n"));
    Ok(())
}

/// Exports show the sealed secrets that the admin API masks: private keys, SMTP and identity provider secrets.
pub(super) fn check_exports(fixture: &Fixture) -> Result<()> {
    for (realm, recorded) in &fixture.manifest.exports {
        let file = fixture.work.0.join(format!("{realm}.json"));
        fixture.run(&["export", "--realm", realm, "--file", &file.to_string_lossy()])?;
        let mut current: Value = serde_json::from_slice(&std::fs::read(file)?)?;
        // This field names the exporting release; it is not stored data.
        current["keycloakVersion"] = recorded["keycloakVersion"].clone();
        if let Some(found) = difference(recorded, &current, Lists::MayGrow) {
            bail!("the export of {realm} changed: {found}");
        }
    }
    Ok(())
}

/// The first part of `recorded` that `current` lacks. New fields are allowed; lists keep their order.
pub(super) fn difference(recorded: &Value, current: &Value, lists: Lists) -> Option<String> {
    match (recorded, current) {
        (Value::Object(fields), Value::Object(_)) => fields.iter().find_map(|(name, value)| {
            difference(value, &current[name], lists).map(|found| format!(".{name}{found}"))
        }),
        (Value::Array(old), Value::Array(new)) => {
            if new.len() < old.len() || (lists == Lists::SameLength && new.len() > old.len()) {
                return Some(format!(": had {} elements, has {}", old.len(), new.len()));
            }
            let mut rest = new.iter();
            let lost = old.iter().position(|item| !rest.any(|it| difference(item, it, lists).is_none()))?;
            let found = difference(&old[lost], &new[lost], lists).unwrap_or_else(|| ": moved".to_owned());
            Some(format!("[{lost}]{found}"))
        }
        _ => (recorded != current).then(|| format!(": was {recorded}, is {current}")),
    }
}

#[crate::ci_test]
fn stored_format_comparison_allows_additions_and_names_losses() {
    let recorded = json!({ "roles": [{ "name": "a" }, { "name": "b" }] });
    let longer = json!([{ "name": "a", "new": 1 }, { "name": "new" }, { "name": "b" }]);
    for (roles, lists, expected) in [
        (longer.clone(), Lists::MayGrow, None),
        (longer, Lists::SameLength, Some(".roles: had 2 elements, has 3")),
        (json!([{ "name": "a" }]), Lists::MayGrow, Some(".roles: had 2 elements, has 1")),
        (json!([{ "name": "a" }, {}]), Lists::MayGrow, Some(r#".roles[1].name: was "b", is null"#)),
    ] {
        assert_eq!(difference(&recorded, &json!({ "roles": roles }), lists).as_deref(), expected);
    }
}
