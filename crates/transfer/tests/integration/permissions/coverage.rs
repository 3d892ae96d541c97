//! Checks that no operation is missing from the permission tests.

use std::collections::BTreeSet;

/// The public operations of `management` and `core::account` that take no actor.
///
/// None of them changes anything for an administrator.
const WITHOUT_ACTOR: &[&str] = &[
    // Builds an actor.
    "read_registration_token",
    "scim_token_actor",
    // Lookups that login, the account pages or representations need.
    "check_new_email",
    "invitation",
    "list_clients",
    "list_realm_names",
    "mappers",
    "may_delete_own_account",
    // Completes what a stored setting of the realm asks for.
    "prepare_admin_permissions",
    "with_admin_permissions_client",
    // Steps of a login, which the authentication flow authorizes.
    "accept_invitation",
    "add_credential",
    "put_recovery_codes_last",
    "replace_credential",
    "set_pending_email",
    // Steps of an emailed link, which its token authorizes.
    "hand_over",
    "handover_of",
    "verify_address",
];

/// The Clippy configuration of the interfaces, which lists the functions that they may not call.
const INTERFACE_RULES: &str = include_str!("../../../../interfaces.clippy.toml");

fn sources(folders: &[&str]) -> String {
    folders.iter().copied().flat_map(crate::sources::sources).map(|(_, text)| text).collect()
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
    let source = sources(&["../core/src", "../management/src", "src"]);
    let tests = sources(&["tests/integration/permissions"]);
    let operations = operations(&source, true);
    let is_called =
        |name: &str| ["read ", "write ", "."].iter().any(|start| tests.contains(&format!("{start}{name}(")));

    assert!(operations.len() > 100, "found only {}", operations.len());
    let is_forbidden = |name: &str| INTERFACE_RULES.contains(&format!("::{name}\""));
    let untested: Vec<_> =
        operations.into_iter().filter(|name| !is_called(name) && !is_forbidden(name)).collect();
    assert_eq!(untested, [""; 0]);
}

#[test]
fn interfaces_keep_the_clippy_rules_of_the_workspace() {
    for rule in include_str!("../../../../../.clippy.toml").lines().filter(|line| !line.starts_with('#')) {
        assert!(INTERFACE_RULES.contains(rule), "{rule}");
    }
}

#[test]
fn administrative_operations_take_an_actor() {
    let source = sources(&["../core/src/account", "../management/src"]);

    assert_eq!(operations(&source, false), WITHOUT_ACTOR.iter().copied().collect::<BTreeSet<_>>());
}
