//! Checks that no operation is missing from the permission tests.

use std::collections::BTreeSet;

/// The public operations of `core::admin` that take no actor. None of them changes anything for an administrator.
const WITHOUT_ACTOR: [&str; 17] = [
    // Builds an actor.
    "read_registration_token",
    "scim_token_actor",
    // Lookups that login, the account pages or representations need.
    "always_shown_clients",
    "check_new_email",
    "client_ids",
    "flows_of_clients",
    "invitation",
    "list_clients",
    "list_realm_names",
    "mappers",
    "may_delete_own_account",
    // Completes what a stored setting of the realm asks for.
    "load_client_document",
    "start_secret_lifespan",
    "with_admin_permissions_client",
    // Steps of a login, which the authentication flow authorizes.
    "accept_invitation",
    "add_credential",
    "replace_credential",
];

fn sources(folder: &str) -> String {
    crate::support::sources(folder).into_iter().map(|(_, text)| text).collect()
}

/// The names of the public asynchronous methods of `Core` and its handles in a source text that do or do not take an actor.
fn operations(source: &str, with_actor: bool) -> BTreeSet<&str> {
    let handles = ["\nimpl Core {", "\nimpl Administration<'_> {", "\nimpl Transfer<'_> {"];
    let blocks = handles
        .into_iter()
        .flat_map(|start| source.split(start).skip(1))
        .filter_map(|rest| rest.split("\n}\n").next());
    let methods = blocks.flat_map(|block| block.split("pub async fn ").skip(1));
    let signatures = methods.filter_map(|method| method.split("{\n").next());
    let selected = signatures.filter(|signature| signature.contains("&Actor") == with_actor);
    selected.filter_map(|signature| signature.split(['(', '<']).next()).collect()
}

#[test]
fn every_operation_with_an_actor_has_a_permission_test() {
    let (source, tests) = (sources("src"), sources("tests/integration/permissions"));
    let operations = operations(&source, true);
    let is_called =
        |name: &str| ["read ", "write ", "."].iter().any(|start| tests.contains(&format!("{start}{name}(")));

    assert!(operations.len() > 100, "found only {}", operations.len());
    assert_eq!(operations.into_iter().filter(|name| !is_called(name)).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn administrative_operations_take_an_actor() {
    assert_eq!(operations(&sources("src/admin"), false), BTreeSet::from(WITHOUT_ACTOR));
}
