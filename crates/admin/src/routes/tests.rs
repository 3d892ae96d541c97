//! Tests of the route table: no duplicates, Keycloak's responses to unmatched requests, and permissions.

use keyraft_realm::admin_roles::{AdminRole, AdminRoles};

use super::*;

fn path(text: &str) -> Vec<String> {
    let text = text.replacen('~', "/admin/realms/lab", 1);
    let text = text.split('?').next().unwrap_or_default();
    text.split('/').filter(|segment| !segment.is_empty()).map(str::to_owned).collect()
}

fn row(method: &str, text: &str) -> &'static Route {
    match find(method, &path(text)) {
        Match::Row(route, _) => route,
        Match::NotFound | Match::WrongMethod => panic!("no row for {method} {text}"),
    }
}

#[test]
fn every_keycloak_operation_has_exactly_one_route() {
    let mut seen = std::collections::HashSet::new();

    assert!(all().all(|route| seen.insert((route.method, route.path))));
    assert!(seen.len() >= 415 - 23, "{}", seen.len());
}

#[test]
fn most_specific_route_matches() {
    assert_eq!(row("GET", "~/users/count").path, "~/users/count");
    assert_eq!(row("GET", "~/users/u").path, "~/users/{user-id}");
    assert_eq!(row("GET", "~/client-templates").path, "~/client-scopes");
    let Match::Row(route, values) = find("GET", &path("~/group-by-path/a/b")) else { panic!("no row") };
    assert_eq!((route.path, values["path"].as_str()), ("~/group-by-path/{path*}", "a/b"));
}

#[test]
fn unmatched_requests_get_keycloaks_404_or_405() {
    let not_found = |method, text| matches!(find(method, &path(text)), Match::NotFound);
    let wrong_method = |method, text| matches!(find(method, &path(text)), Match::WrongMethod);

    assert!(not_found("GET", "~/nope"));
    assert!(not_found("GET", "~/users/u/nope"));
    assert!(not_found("POST", "~/users/u"));
    assert!(wrong_method("PATCH", "~/users/u/groups"));
    assert!(wrong_method("DELETE", "~/users"));
    assert!(wrong_method("GET", "/admin/nope"));
}

#[test]
fn admin_role_permissions_match_keycloak() {
    let mut checked = 0;
    for line in include_str!("matrix.txt").lines().filter(|line| !line.starts_with('#')) {
        let (request, allowed) = line.split_once(" = ").expect("a line of the matrix");
        let (method, text) = request.split_once(' ').expect("method and path");
        // The realm list and server info check permissions in their handlers.
        let permission =
            if text.starts_with("/admin/") { Permission::AnyAdmin } else { row(method, text).permission };
        for role in AdminRole::ALL {
            let expected = match allowed {
                "." => true,
                "*" => role != AdminRole::Impersonation,
                names => names.split(' ').any(|name| name == role.name()),
            };
            assert_eq!(permission.allows(held(role)), expected, "{request} by {}", role.name());
            checked += 1;
        }
        assert_eq!(permission.allows(AdminRoles::default()), allowed == ".", "{request} by nobody");
    }
    assert!(checked > 1_400, "{checked}");
}

#[test]
fn routes_that_need_two_admin_roles_require_both() {
    use AdminRole as R;
    let pairs = [
        ("GET ~/organizations/o/members", R::ViewOrganizations, R::ViewUsers),
        ("GET ~/organizations/members/u/organizations", R::QueryOrganizations, R::ViewUsers),
        ("POST ~/organizations/o/members", R::ManageOrganizations, R::ManageUsers),
        ("DELETE ~/organizations/o/members/u", R::ManageRealm, R::ManageUsers),
        ("POST ~/organizations/o/groups/g/role-mappings/realm", R::ManageOrganizations, R::ManageUsers),
        ("GET ~/organizations/o/identity-providers", R::ManageOrganizations, R::ViewIdentityProviders),
        ("POST ~/organizations/o/identity-providers", R::ManageOrganizations, R::ManageIdentityProviders),
    ];
    for (request, one, other) in pairs {
        let (method, text) = request.split_once(' ').expect("method and path");
        let permission = row(method, text).permission;
        assert!(permission.allows([one, other].into_iter().collect()), "{request}");
        assert!(!permission.allows(held(one)) && !permission.allows(held(other)), "{request}");
    }
}

/// Returns the effective roles of a user with one admin role in a new realm.
fn held(role: AdminRole) -> AdminRoles {
    use AdminRole as R;
    match role {
        R::RealmAdmin => AdminRole::ALL.into_iter().collect(),
        R::ViewUsers => [R::ViewUsers, R::QueryUsers, R::QueryGroups].into_iter().collect(),
        R::ViewClients => [R::ViewClients, R::QueryClients].into_iter().collect(),
        R::ViewOrganizations => [R::ViewOrganizations, R::QueryOrganizations].into_iter().collect(),
        other => [other].into_iter().collect(),
    }
}

#[test]
fn every_write_is_classified_for_privilege_escalation() {
    for route in all() {
        let row = format!("{} {}", route.method, route.path);
        let is_write = matches!(route.method, "POST" | "PUT" | "PATCH") && route.is_built();
        assert_eq!(route.grants.is_some(), is_write, "{row}: exactly the writes state what they grant");
        match route.grants {
            Some(Grants::RealmControl) => assert_eq!(route.permission, Permission::ManageRealm, "{row}"),
            Some(Grants::Automation) => assert_eq!(route.permission, Permission::RealmAdmin, "{row}"),
            Some(Grants::Permissions | Grants::Nothing) | None => {}
        }
    }
}
