//! Components: keys, client registration policies, the user profile, and user federation with its mappers.

use anyhow::ensure;
use keyraft_core::{
    admin::components::{provider, takes},
    realm::federation::USER_STORAGE,
};
use keyraft_model::component::{KEY_PROVIDER, USER_PROFILE_PROVIDER};
use serde_json::{Value, json};

use super::{
    catalog::path_of,
    desired::{fields, list, retain, text, without},
    diff,
    pass::{PLANNED, Pass},
    server::segment,
};

/// The setting that holds the user profile as JSON.
pub(super) const PROFILE_DOCUMENT: &str = "kc.user.profile.config";
const REGISTRATION_POLICY: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// The components of one type below one parent.
struct Family<'a> {
    kind: &'a str,
    parent: &'a str,
    wanted: &'a [Value],
    /// The same list in the file; `null` if a migration created it.
    in_file: &'a Value,
    /// Whether this pass has created the parent, so that its only children are the server's defaults.
    has_new_parent: bool,
}

/// Reconciles all components but those of user federation.
pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    families(pass, false).await
}

/// Reconciles the user federation providers. The groups and roles that their mappers name must exist.
pub(super) async fn federation(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    if pass.realm.full["components"][USER_STORAGE].is_null() {
        return Ok(());
    }
    families(pass, true).await
}

async fn families(pass: &mut Pass<'_>, is_federation: bool) -> anyhow::Result<()> {
    let section = pass.realm.at("components");
    let realm = pass.read("").await?;
    let parent = realm["id"].as_str().unwrap_or(PLANNED);
    for (kind, wanted) in fields(section.full) {
        if (kind == USER_STORAGE) != is_federation {
            continue;
        }
        let node = section.at(kind);
        let is_default = kind == REGISTRATION_POLICY || kind == KEY_PROVIDER || wanted == node.stock;
        if node.is_mentioned() || !is_default {
            family(
                pass,
                &Family { kind, parent, wanted: list(wanted), in_file: node.file, has_new_parent: false },
            )
            .await?;
        }
    }
    Ok(())
}

async fn family(pass: &mut Pass<'_>, family: &Family<'_>) -> anyhow::Result<()> {
    let Family { kind, parent, .. } = *family;
    let mut unmatched =
        pass.list(&format!("components?type={}&parent={}", segment(kind), segment(parent))).await?;
    // Identical components are paired first, so that several of one name never overwrite each other.
    let mut pairs: Vec<_> = family.wanted.iter().map(|wanted| (wanted, None)).collect();
    for is_exact in [true, false] {
        for (wanted, has) in pairs.iter_mut().filter(|(_, has)| has.is_none()) {
            let found = unmatched.iter().position(|has| {
                is_same(kind, wanted, has, &unmatched)
                    && (!is_exact || diff::satisfies(&comparable(kind, wanted, has), has))
            });
            *has = found.map(|index| unmatched.remove(index));
        }
    }
    for (wanted, has) in pairs {
        let has_new_parent = has.is_none();
        let id = match has {
            Some(has) => {
                // The profile that a migration supplies is a default, which must not replace the realm's own.
                let is_default = kind == USER_PROFILE_PROVIDER && family.in_file.is_null();
                let changes = if is_default { json!({}) } else { comparable(kind, wanted, &has) };
                if let Some(body) = pass.changed(&title(kind, wanted), &changes, &has) {
                    pass.put(&path_of("components", &has), "ComponentRepresentation", body).await?;
                }
                Some(text(&has, "id").to_owned())
            }
            None if kind == USER_PROFILE_PROVIDER && family.in_file.is_null() && !pass.is_new() => None,
            None => create(pass, family, wanted).await?,
        };
        let Some(id) = id else { continue };
        for (kind, children) in fields(&wanted["subComponents"]) {
            let in_file = if family.in_file.is_null() { &Value::Null } else { children };
            Box::pin(self::family(
                pass,
                &Family { kind, parent: &id, wanted: list(children), in_file, has_new_parent },
            ))
            .await?;
        }
    }
    // An import generates keys for an empty list, so that list is no reason to delete them.
    let asks_for_default_keys = kind == KEY_PROVIDER && list(family.in_file).is_empty();
    if (pass.prunes || family.has_new_parent) && family.in_file.is_array() && !asks_for_default_keys {
        for other in &unmatched {
            let users = if kind == USER_STORAGE { ", with its users" } else { "" };
            pass.delete_last(title(kind, other) + users, path_of("components", other));
        }
    }
    Ok(())
}

async fn create(pass: &mut Pass<'_>, family: &Family<'_>, wanted: &Value) -> anyhow::Result<Option<String>> {
    let (title, provider) = (title(family.kind, wanted), text(wanted, "providerId"));
    if !pass.has_provider("componentTypes", family.kind, provider).await? {
        ensure!(
            pass.is_new() || family.kind != REGISTRATION_POLICY,
            "{title}: the server has no provider {provider}"
        );
        pass.skip(&title, "the server has no such provider");
        return Ok(None);
    }
    if matches!(provider, "rsa" | "rsa-enc") && wanted["config"]["privateKey"].is_null() {
        pass.skip(&title, "the file does not have its private key");
        return Ok(None);
    }
    let mut body = without(wanted, &["id", "subComponents"]);
    body["providerType"] = family.kind.into();
    body["parentId"] = family.parent.into();
    pass.create(&title, "components", &body).await.map(Some)
}

/// Whether two components are the same one. Anonymous and authenticated registration policies share their names and
/// differ in `subType`, so a file may omit it only where the name is unambiguous.
fn is_same(kind: &str, wanted: &Value, has: &Value, all: &[Value]) -> bool {
    let is_named_alike = |other: &Value| {
        other["providerId"] == wanted["providerId"]
            && (kind == USER_PROFILE_PROVIDER || text(other, "name") == text(wanted, "name"))
    };
    let is_unambiguous = || all.iter().filter(|other| is_named_alike(other)).count() == 1;
    is_named_alike(has)
        && (text(wanted, "subType") == text(has, "subType")
            || wanted["subType"].is_null() && is_unambiguous())
}

/// Returns the settings that can be compared. Servers hide those that a provider does not declare, such as a generated
/// key.
fn comparable(kind: &str, wanted: &Value, has: &Value) -> Value {
    let mut config = wanted["config"].clone();
    if let Some(provider) = provider(kind, text(wanted, "providerId")) {
        retain(Some(&mut config), |name| takes(kind, provider, name) || has["config"].get(name).is_some());
    }
    let document = |component: &Value| -> Option<Value> {
        serde_json::from_str(component["config"][PROFILE_DOCUMENT][0].as_str()?).ok()
    };
    if document(wanted).is_some_and(|wanted| Some(wanted) == document(has)) {
        retain(Some(&mut config), |name| name != PROFILE_DOCUMENT);
    }
    json!({ "config": config })
}

fn title(kind: &str, component: &Value) -> String {
    let kind = kind.rsplit('.').next().unwrap_or(kind);
    let name = component["name"].as_str().unwrap_or(text(component, "providerId"));
    match component["subType"].as_str() {
        Some(sub_type) => format!("{kind} {name} ({sub_type})"),
        None => format!("{kind} {name}"),
    }
}
