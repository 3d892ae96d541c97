//! Compares the console's routes with the admin API's.

use std::collections::{BTreeMap, BTreeSet};

use keyraft_console::admin::routes;
use keyraft_realm::admin_roles::{AdminRole, AdminRoles, Permission};

/// An operation without the realm's prefix and without the names of its parameters.
fn normalized(operation: &str) -> String {
    let operation = operation.replace("~/", "").replace('~', "");
    let segments = operation.trim().split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
    segments.collect::<Vec<_>>().join("/")
}

fn operations() -> BTreeMap<String, Permission> {
    let operations = keyraft_admin::operations();
    operations
        .map(|(method, path, permission)| (normalized(&format!("{method} {path}")), permission))
        .collect()
}

#[test]
fn every_admin_operation_has_a_page_or_a_stated_reason() {
    let operations: BTreeSet<_> = operations().into_keys().collect();
    let with_page: BTreeSet<_> =
        routes().iter().flat_map(|route| &route.api).map(|line| normalized(line)).collect();
    let lines = include_str!("operations-without-a-page.txt").lines();
    let excused: BTreeSet<_> = lines
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| normalized(line.split_once(": ").expect("has a reason").0))
        .collect();
    let listed = &with_page | &excused;

    assert!(operations.len() > 250, "{} operations", operations.len());
    let problems = [
        ("neither a page nor a reason", &operations - &listed),
        ("not an implemented operation", &listed - &operations),
        ("both a page and a reason", &with_page & &excused),
    ];
    assert!(problems.iter().all(|(_, operations)| operations.is_empty()), "{problems:#?}");
}

#[crate::ci_test]
fn no_role_opens_or_submits_a_page_whose_operations_the_api_denies() {
    let operations = operations();
    let pairs = AdminRole::ALL.into_iter().flat_map(|one| AdminRole::ALL.map(|other| [one, other]));
    let role_sets: Vec<_> = pairs.collect();
    let mut wider = BTreeSet::new();
    for route in routes() {
        let permissions = |is_read: bool| -> Vec<Permission> {
            let lines = route.api.iter().filter(|line| line.starts_with("GET") == is_read);
            lines.filter_map(|line| operations.get(&normalized(line)).copied()).collect()
        };
        for (own, theirs) in [(Some(route.view), permissions(true)), (route.write, permissions(false))] {
            let is_wider = |set: &&[AdminRole; 2]| {
                let roles: AdminRoles = set.iter().copied().collect();
                own.is_some_and(|own| own.allows(roles))
                    && !theirs.iter().any(|permission| permission.allows(roles))
            };
            if let Some(set) = role_sets.iter().find(is_wider).filter(|_| !theirs.is_empty()) {
                wider.insert(format!("{} admits {set:?}", route.path));
            }
        }
    }
    assert!(wider.is_empty(), "{wider:#?}");
}

#[crate::ci_test]
fn every_form_needs_a_fresh_sign_in_unless_it_is_listed() {
    let lines = include_str!("forms-without-a-fresh-sign-in.txt").lines();
    let listed: BTreeSet<_> = lines.filter(|line| !line.starts_with('#')).collect();
    let forms = routes().iter().filter(|route| route.write.is_some() && !route.needs_fresh_sign_in);
    let forms: BTreeSet<_> = forms.map(|route| route.path.as_str()).collect();
    assert!(forms == listed, "not listed: {:#?}; not such forms: {:#?}", &forms - &listed, &listed - &forms);
}
