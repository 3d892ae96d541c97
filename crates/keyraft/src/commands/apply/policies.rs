//! Client profiles and client policies. Both change in one request, so no policy is ever without its executors.

use anyhow::ensure;
use serde_json::{Value, json};

use super::{
    desired::{find, list, strings, text},
    diff,
    pass::{Mode, Pass},
    settings,
};

/// The field of the realm, the list in it, and the attribute that is another way to set it.
const SECTIONS: [(&str, &str, &str); 2] = [
    ("clientProfiles", "profiles", "client-policies.profiles"),
    ("clientPolicies", "policies", "client-policies.policies"),
];

/// Whether the realm has an enabled client policy.
pub(super) async fn are_enforced(pass: &mut Pass<'_>) -> anyhow::Result<bool> {
    let realm = pass.read("").await?;
    Ok(list(&realm["clientPolicies"]["policies"]).iter().any(|policy| policy["enabled"] == true))
}

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let realm = pass.read("").await?;
    let (mut changes, mut is_changed) = (json!({}), false);
    for (section, name, attribute) in SECTIONS {
        let has = list(&realm[section][name]);
        let is_mentioned =
            pass.realm.at(section).is_mentioned() || pass.realm.at("attributes").at(attribute).is_mentioned();
        let wanted = if is_mentioned { list(&pass.realm.full[section][name]) } else { &[] };
        let (all, lines) = merge(wanted, has, pass.prunes && is_mentioned);
        if !lines.is_empty() {
            is_changed = true;
            pass.plan.change(name, &lines);
        }
        changes[section] = json!({ name: all });
    }
    if !is_changed || pass.mode == Mode::Describe {
        return Ok(());
    }
    if pass.validates() {
        check_profiles(&changes, &realm)?;
    }
    settings::update(pass, &changes, &realm).await
}

/// Returns the resulting list, and a line for each difference.
fn merge(wanted: &[Value], has: &[Value], prunes: bool) -> (Vec<Value>, Vec<String>) {
    let (mut all, mut lines) = (Vec::new(), Vec::new());
    for one in wanted {
        let name = text(one, "name");
        let current = find(has, "name", name).unwrap_or(&Value::Null);
        let differences = diff::lines(one, current);
        lines.extend(differences.iter().map(|line| format!("{name}: {line}")));
        all.push(if differences.is_empty() { current.clone() } else { diff::merged(current, one) });
    }
    for other in has.iter().filter(|other| find(wanted, "name", text(other, "name")).is_none()) {
        if prunes {
            lines.push(format!("{}: deleted", text(other, "name")));
        } else {
            all.push(other.clone());
        }
    }
    (all, lines)
}

/// Refuses to delete a profile that a policy still uses.
fn check_profiles(after: &Value, before: &Value) -> anyhow::Result<()> {
    let has =
        |realm: &Value, name: &str| find(list(&realm["clientProfiles"]["profiles"]), "name", name).is_some();
    for policy in list(&after["clientPolicies"]["policies"]) {
        for profile in strings(&policy["profiles"]) {
            ensure!(
                has(after, profile) || !has(before, profile) && is_global(profile),
                "client policy {}: the profile {profile} would not exist",
                text(policy, "name")
            );
        }
    }
    Ok(())
}

/// Whether a name is in one of the families of profiles that come with the server.
fn is_global(profile: &str) -> bool {
    ["fapi-", "oauth-2-1-", "saml-"].iter().any(|prefix| profile.starts_with(prefix))
}
