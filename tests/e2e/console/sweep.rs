//! Requests every route of the console without a session, with each admin role, and as another realm's administrator.

use std::collections::HashMap;

use anyhow::{Result, ensure};
use keyraft_console::admin::{Route, routes};
use keyraft_harness::{Agent, Form};
use keyraft_realm::admin_roles::{AdminRole, AdminRoles, Permission};
use serde_json::json;

use super::{
    Console, administrator,
    agent::Screen,
    tour::{Tour, furnished_realm},
};
use crate::{keyraft, security::unauthorized::picture};

/// Follows one link to each route. Every link must open, and no page may show data that `roles` may not read.
///
/// Returns the path that led to each route.
async fn walk(
    console: &mut Console,
    roles: AdminRoles,
    wrong: &mut Vec<String>,
) -> Result<HashMap<&'static str, String>> {
    let mut tour = Tour::new(&console.base);
    let mut paths = HashMap::new();
    let hidden = [
        ("smtp-canary", false),
        ("provider-canary", false),
        ("ldap-canary", false),
        ("password-canary", false),
        ("digest-canary", false),
        ("client-canary", Permission::ViewClients.allows(roles)),
        ("private@example.test", Permission::ViewUsers.allows(roles)),
    ];
    while let Some((route, path)) = tour.next_page() {
        let screen = console.get(&path).await?;
        let mut problems = tour.add(screen.attributes("a", "href"));
        problems.extend(tour.add(screen.attributes("button", "formaction")));
        problems.extend(
            (screen.status() != 200).then(|| format!("{}: {:?}", screen.status(), screen.texts(".lede"))),
        );
        let leaked = hidden.iter().filter(|(text, is_allowed)| !is_allowed && screen.0.body.contains(text));
        problems.extend(leaked.map(|(text, _)| format!("shows {text}")));
        let roles: Vec<_> = roles.iter().take(2).collect();
        wrong.extend(problems.iter().map(|problem| format!("{roles:?} at {path}: {problem}")));
        paths.insert(route.path.as_str(), path);
    }
    Ok(paths)
}

/// A path for every route: the one that a link led to, or else one with made-up ids.
fn every_path(linked: &HashMap<&str, String>) -> Vec<(&'static Route, String)> {
    let path = |route: &Route| {
        linked.get(route.path.as_str()).cloned().unwrap_or_else(|| route.path.replace(['{', '}'], ""))
    };
    routes().iter().map(|route| (route, path(route))).collect()
}

/// Submits an empty form with the session's CSRF token, and returns the status.
async fn post(console: &mut Console, path: &str, token: &str) -> Result<u16> {
    let action = format!("{}{path}", console.base).parse()?;
    Ok(console
        .agent
        .send(&Form { action, fields: vec![("stateChecker".into(), token.into())] })
        .await?
        .status)
}

fn csrf_token(screen: &Screen) -> String {
    screen.attributes("#post input", "value").concat()
}

#[crate::ci_test]
async fn each_admin_role_sees_and_does_only_what_it_may() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = furnished_realm(&keyraft).await?;
    let mut wrong = Vec::new();
    let linked =
        walk(&mut Console::of(&realm).await?, AdminRole::ALL.into_iter().collect(), &mut wrong).await?;
    ensure!(
        linked.len() * 4 > routes().len() * 3,
        "links reach {} of {} routes",
        linked.len(),
        routes().len()
    );
    // From here on, roles alone decide. The routes of admin permissions still refuse a caller without the role.
    realm.change(json!({"adminPermissionsEnabled": false})).await?;
    let mut users = Vec::new();
    for role in AdminRole::ALL
        .into_iter()
        .filter(|role| !matches!(role, AdminRole::RealmAdmin | AdminRole::Impersonation))
    {
        users.push((role, administrator(&realm, role.name(), &[role.name()]).await?));
    }
    let before = picture(&realm).await?;

    for (role, person) in users {
        // Some roles include others: `view-users` has `query-users`.
        let effective =
            keyraft.read(&realm.path(&format!("/ui-ext/effective-roles/users/{}", person.id))).await?;
        let names = effective.as_array().into_iter().flatten().filter_map(|role| role["role"].as_str());
        let roles: AdminRoles = names.filter_map(AdminRole::from_name).collect();
        let mut console = Console::as_user(&realm, &person).await?;
        let token = csrf_token(&console.open("home").await?);
        walk(&mut console, roles, &mut wrong).await?;
        for (route, path) in every_path(&linked) {
            let may_open = route.view.allows(roles);
            let status = if !may_open && route.write.is_none_or(|write| write != route.view) {
                console.get(&path).await?.status()
            } else if route.write.is_some_and(|write| !may_open || !write.allows(roles)) {
                post(&mut console, &path, &token).await?
            } else {
                continue;
            };
            wrong.extend((status != 403).then(|| format!("{role:?} gets {status} at {path}")));
        }
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(picture(&realm).await?, before);
    Ok(())
}

#[crate::ci_test]
async fn every_route_rejects_outsiders_and_forged_forms() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = furnished_realm(&keyraft).await?;
    let other = keyraft.realm("other", json!({})).await?;
    let mut root = Console::of(&realm).await?;
    let linked = walk(&mut root, AdminRole::ALL.into_iter().collect(), &mut Vec::new()).await?;
    let mut anonymous = Console { agent: Agent::new(&keyraft), base: root.base.clone() };
    let mut user = Console::as_user(&realm, &realm.person("plain").await?).await?;
    let mut foreign = Console::of(&other).await?;
    let foreign_token = csrf_token(&foreign.open("home").await?);
    foreign.base = foreign.base.replace("/console/other/", "/console/tour/");
    let before = picture(&realm).await?;

    let mut wrong = Vec::new();
    for (_, path) in every_path(&linked) {
        let redirect = keyraft.http().get(format!("{}{path}", root.base)).send().await?;
        let statuses = [
            redirect.status().as_u16(),
            post(&mut anonymous, &path, "").await?,
            user.get(&path).await?.status(),
            foreign.get(&path).await?.status(),
            post(&mut foreign, &path, &foreign_token).await?,
            post(&mut root, &path, &foreign_token).await?,
        ];
        wrong.extend((statuses != [302, 401, 403, 403, 403, 403]).then(|| format!("{path}: {statuses:?}")));
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(picture(&realm).await?, before);
    Ok(())
}
