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
    "replace_credential",
];

/// Steps of operations, which are public only for `management` and `transfer`.
///
/// They take an actor, but may rely on their caller for the permission check, so no interface may call them.
const STEPS: &[&str] = &[
    "change_directory_group",
    "change_directory_roles",
    "check_identity_provider_mapper_grants",
    "check_mapper",
    "delete_entry_as",
    "directory_steps",
    "end_all_sessions",
    "end_client_at_user",
    "end_for",
    "end_user",
    "has_all_permissions_of_client",
    "log_out_disabled_user",
    "notifications_of_realm",
    "remove_user",
    "require_deletable",
    "require_group_stays_mapped",
    "require_role_stays_mapped",
    "require_user",
    "require_user_or_self",
    "visible_referrers",
];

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
    let untested: Vec<_> = operations.into_iter().filter(|name| !is_called(name)).collect();
    assert_eq!(untested, STEPS);
}

#[test]
fn no_interface_calls_a_step_of_an_operation() {
    for name in ["account", "admin", "console", "keyraft", "login", "oidc", "saml", "scim"] {
        let source = sources(&[&format!("../{name}/src")]);
        for step in STEPS {
            assert!(!source.contains(&format!(".{step}(")), "{name} calls {step}");
        }
    }
}

#[test]
fn administrative_operations_take_an_actor() {
    let source = sources(&["../core/src/account", "../management/src"]);

    assert_eq!(operations(&source, false), WITHOUT_ACTOR.iter().copied().collect::<BTreeSet<_>>());
}
