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

/// The public methods that have no permission of their own to test.
const NOT_OPERATIONS: &[&str] = &[
    // They build or describe a `CheckedOperations`.
    "actor",
    "guard_against_lockout",
    "new",
    "with_realm",
    // Steps of an import's checks. The actor is not their first parameter, so `CheckedOperations` does not offer them.
    "check_identity_provider_mapper_grants",
    "check_mapper",
    "has_all_permissions_of_client",
];

/// The starts of the blocks whose methods take their actor as a parameter.
const HANDLES: [&str; 3] = ["\nimpl Core {", "\nimpl Administration<'_> {", "\nimpl Transfer<'_> {"];

/// A public method in a source text.
struct Method<'a> {
    name: &'a str,
    is_async: bool,
    takes_actor: bool,
}

fn sources(folders: &[&str]) -> String {
    folders.iter().copied().flat_map(crate::sources::sources).map(|(_, text)| text).collect()
}

/// Returns the public methods of the blocks that begin with one of `starts`.
fn methods<'a>(source: &'a str, starts: &[&str]) -> Vec<Method<'a>> {
    let blocks = starts.iter().flat_map(|start| source.split(start).skip(1));
    let blocks = blocks.filter_map(|rest| rest.split("\n}\n").next());
    let texts = blocks.flat_map(|block| block.split("\n    pub ").skip(1));

    let method = |text: &'a str| {
        let signature = text.split("{\n").next()?;
        let (qualifiers, from_name) = signature.split_once("fn ")?;
        Some(Method {
            name: from_name.split(['(', '<']).next()?,
            is_async: qualifiers.contains("async"),
            takes_actor: signature.contains("&Actor") || signature.contains("&'a Actor"),
        })
    };
    texts.filter_map(method).collect()
}

#[test]
fn every_operation_with_an_actor_has_a_permission_test() {
    let source = sources(&["../core/src/account", "../management/src", "src"]);
    let tests = sources(&["tests/integration/permissions"]);
    let with_actor = methods(&source, &HANDLES).into_iter().filter(|method| method.takes_actor);
    let of_interfaces = methods(&source, &["\nimpl CheckedOperations {"]);
    let mut operations: BTreeSet<_> = with_actor.chain(of_interfaces).map(|method| method.name).collect();
    assert!(operations.len() > 300, "found only {}", operations.len());

    let is_called =
        |name: &str| ["read ", "write ", "."].iter().any(|start| tests.contains(&format!("{start}{name}(")));
    operations.retain(|name| !is_called(name));

    assert_eq!(operations, NOT_OPERATIONS.iter().copied().collect::<BTreeSet<_>>());
}

#[test]
fn administrative_operations_take_an_actor() {
    let source = sources(&["../core/src/account", "../management/src"]);
    let without_actor =
        methods(&source, &HANDLES).into_iter().filter(|method| method.is_async && !method.takes_actor);
    let names: BTreeSet<_> = without_actor.map(|method| method.name).collect();

    assert_eq!(names, WITHOUT_ACTOR.iter().copied().collect::<BTreeSet<_>>());
}
