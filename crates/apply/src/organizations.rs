//! Organizations with their members, identity providers and groups.

use std::collections::HashMap;

use http::Method;
use keyraft_realm::representation::organization::{LinkedProvider, MemberRepresentation, RELATIONS};
use serde_json::json;

use super::{
    catalog::path_of,
    desired::without,
    groups::Tree,
    objects::{Group, IdentityProvider, Object as _, OrEmpty as _, Organization, Realm, User, find},
    pass::Pass,
    providers, settings, users,
};

/// Returns the fields that the server sets, or that have endpoints of their own.
fn separate_fields() -> Vec<&'static str> {
    [RELATIONS, &["id"]].concat()
}

pub(crate) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let wanted = &pass.realm.full.organizations;
    if wanted.is_empty() && !(pass.prunes && pass.realm.file.organizations.is_present()) {
        return Ok(());
    }
    if !settings::effective(pass).await?.organizations_enabled {
        if !wanted.is_empty() {
            pass.skip("organizations", "organizationsEnabled is off");
        }
        return Ok(());
    }
    let is_readable = pass.read::<Realm>("").await?.organizations_enabled;
    let has: Vec<Organization> =
        if is_readable { pass.list("organizations?briefRepresentation=false").await? } else { Vec::new() };
    // The alias never changes, so it identifies a renamed organization.
    let is_same = |one: &Organization, has: &Organization| one.name == has.name || one.alias == has.alias;
    let prunes = pass.prunes;
    // Pruning comes first, because it may free a domain.
    for other in has.iter().filter(|has| prunes && !wanted.iter().any(|wanted| is_same(wanted, has))) {
        pass.delete(&format!("organization {}", other.key()), &path_of("organizations", other.id())).await?;
    }
    for organization in wanted.iter() {
        let title = format!("organization {}", organization.key());
        let changes = without(&organization.json, &separate_fields());
        let path = if let Some(has) = has.iter().find(|has| is_same(organization, has)) {
            let path = path_of("organizations", has.id());
            if let Some(body) = pass.changed(&title, &changes, &has.json) {
                pass.put(&path, "OrganizationRepresentation", body).await?;
            }
            path
        } else {
            path_of("organizations", &pass.create(&title, "organizations", &changes).await?)
        };
        let base = format!("{path}/groups");
        let suffix = format!(" of {title}");
        let mut tree = Tree { base: &base, suffix: &suffix, ids: HashMap::new() };
        if let Some(groups) = organization.groups.as_option() {
            tree.level(pass, "", &base, groups).await?;
        }
        if let Some(members) = &organization.members {
            self::members(pass, &title, &path, members, &tree).await?;
        }
        if let Some(providers) = &organization.identity_providers {
            self::providers(pass, &title, &path, providers).await?;
        }
    }
    Ok(())
}

async fn members(
    pass: &mut Pass<'_>,
    title: &str,
    organization: &str,
    wanted: &[MemberRepresentation],
    tree: &Tree<'_>,
) -> anyhow::Result<()> {
    let path = format!("{organization}/members");
    let has: Vec<User> = pass.list(&path).await?;
    let mut kept = Vec::new();
    let prunes = pass.prunes;
    for member in wanted {
        let name = member.username.or_empty().to_lowercase();
        let title = format!("{title}: member {name}");
        let id = match pass.catalog.users.get(&name).cloned() {
            Some(id) => Some(id),
            None => users::search(pass, "username", &name).await?.map(|user| user.id().to_owned()),
        };
        let Some(id) = id else {
            pass.skip(&title, "the user is neither in the file nor in the realm");
            continue;
        };
        let mut groups: Vec<Group> = Vec::new();
        if has.iter().all(|has| has.id() != id) {
            pass.create(&title, &path, &json!(id)).await?;
        } else if member.groups.is_some() {
            groups = pass.list(&format!("{}/groups", path_of(&path, &id))).await?;
        }
        let wanted: Vec<&str> = member
            .groups
            .or_empty()
            .iter()
            .filter_map(|group| tree.ids.get(group))
            .map(String::as_str)
            .collect();
        let membership = |group: &str| path_of(&format!("{}/members", path_of(tree.base, group)), &id);
        for group in wanted.iter().filter(|group| groups.iter().all(|has| has.id() != **group)) {
            pass.announce(&format!("{title}: group membership"));
            pass.write(Method::PUT, &membership(group), &json!({})).await?;
        }
        for other in groups.iter().filter(|has| prunes && !wanted.contains(&has.id())) {
            pass.delete(&format!("{title}: group {}", other.path.or_empty()), &membership(other.id()))
                .await?;
        }
        kept.push(id);
    }
    for other in has.iter().filter(|has| prunes && kept.iter().all(|id| id != has.id())) {
        pass.delete(&format!("{title}: member {}", other.key()), &path_of(&path, other.id())).await?;
    }
    Ok(())
}

async fn providers(
    pass: &mut Pass<'_>,
    title: &str,
    organization: &str,
    wanted: &[LinkedProvider],
) -> anyhow::Result<()> {
    let path = format!("{organization}/identity-providers");
    let has: Vec<IdentityProvider> = pass.list(&path).await?;
    let wanted: Vec<&str> = wanted.iter().map(|provider| provider.alias.or_empty()).collect();
    for alias in wanted.iter().filter(|alias| find(&has, alias).is_none()) {
        providers::link(pass, &format!("{title}: provider {alias}"), alias, &path, &json!(alias)).await?;
    }
    for IdentityProvider { alias, .. } in &has {
        if pass.prunes && !wanted.contains(&alias.as_str()) {
            pass.delete(&format!("{title}: provider {alias}"), &path_of(&path, alias)).await?;
        }
    }
    Ok(())
}
