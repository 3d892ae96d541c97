//! Checks that no operation is missing from the permission tests.

#![expect(clippy::disallowed_methods, reason = "a synchronous test has no runtime to block")]

use std::{collections::BTreeSet, path::Path};

/// The public operations of `core::admin` that take no actor. None of them changes anything for an administrator.
const WITHOUT_ACTOR: [&str; 25] = [
    // These build an actor.
    "administrator",
    "privileges",
    "read_registration_token",
    // Lookups that login, the account pages or representations need.
    "always_shown_clients",
    "check_new_email",
    "client_ids",
    "flows_of_clients",
    "invitation",
    "is_free",
    "is_management",
    "list_clients",
    "list_realm_names",
    "management_clients",
    "mappers",
    "may_delete_own_account",
    // Fine-grained admin permissions: lookups for operations that have checked their actor, and for token exchange.
    "explain_admin_permission",
    "may_exchange_to_client",
    "may_exchange_with_provider",
    "may_impersonate_by_exchange",
    "resolve_targets",
    "target_name",
    // Completes what a stored setting of the realm asks for.
    "load_client_document",
    "with_admin_permissions_client",
    // Steps of a login, which the authentication flow authorizes.
    "accept_invitation",
    "add_credential",
];

/// The contents of all Rust files below a folder of this crate.
fn sources(folder: &Path) -> String {
    let entries = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)).expect("lists");
    let paths = entries.map(|entry| entry.expect("lists").path());
    let read = |path: std::path::PathBuf| {
        if path.is_dir() {
            sources(&path)
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            std::fs::read_to_string(path).expect("reads")
        } else {
            String::new()
        }
    };
    paths.map(read).collect()
}

/// The names of the public asynchronous methods of `Core` in a source text that do or do not take an actor.
fn operations(source: &str, with_actor: bool) -> BTreeSet<&str> {
    let blocks = source.split("\nimpl Core {").skip(1).filter_map(|rest| rest.split("\n}\n").next());
    let methods = blocks.flat_map(|block| block.split("pub async fn ").skip(1));
    let signatures = methods.filter_map(|method| method.split("{\n").next());
    let selected = signatures.filter(|signature| signature.contains("&Actor") == with_actor);
    selected.filter_map(|signature| signature.split(['(', '<']).next()).collect()
}

#[test]
fn every_operation_with_an_actor_has_a_permission_test() {
    let (source, tests) = (sources(Path::new("src")), sources(Path::new("tests/integration/permissions")));
    let operations = operations(&source, true);
    let is_called =
        |name: &str| ["read ", "write ", "."].iter().any(|start| tests.contains(&format!("{start}{name}(")));

    assert!(operations.len() > 100, "found only {}", operations.len());
    assert_eq!(operations.into_iter().filter(|name| !is_called(name)).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn administrative_operations_take_an_actor() {
    assert_eq!(operations(&sources(Path::new("src/admin")), false), BTreeSet::from(WITHOUT_ACTOR));
}
