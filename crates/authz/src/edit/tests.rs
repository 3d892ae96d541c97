use keyraft_model::{
    PolicyId, UnixMs,
    authorization::{Requirement, Rule, Ticket},
};
use proptest::prelude::*;

use super::*;

fn ids<T: for<'a> From<&'a str>>(names: &[&str]) -> Vec<T> {
    names.iter().map(|name| T::from(name)).collect()
}

fn resource(name: &str, scopes: &[&str]) -> Resource {
    let owner = Some("alice".into());
    Resource { id: name.into(), name: name.into(), owner, scopes: ids(scopes), ..Resource::default() }
}

fn policy(name: &str, applied: &[&str]) -> Policy {
    Policy { id: name.into(), name: name.into(), policies: ids(applied), ..Policy::default() }
}

fn permission(name: &str, resources: &[&str], scopes: &[&str]) -> Policy {
    Policy { rule: Rule::Scope, resources: ids(resources), scopes: ids(scopes), ..policy(name, &[]) }
}

fn ticket(resource: &str, scope: &str, is_granted: bool) -> Ticket {
    Ticket {
        id: format!("{resource}#{scope}").into(),
        resource: resource.into(),
        scope: Some(scope.into()),
        requester: "bob".into(),
        created: UnixMs(1),
        granted: is_granted.then_some(UnixMs(2)),
        policy: None,
    }
}

fn scope(name: &str) -> Scope {
    Scope { id: name.into(), name: name.into(), ..Scope::default() }
}

/// Alice's resources `r0` and `r1`, each with the scopes `s0` and `s1`.
fn sample() -> PolicySetEdit {
    let mut edit = PolicySetEdit::of(&PolicySet::default());
    for name in ["s0", "s1"] {
        edit.put_scope(scope(name)).unwrap();
    }
    for name in ["r0", "r1"] {
        edit.put_resource(resource(name, &["s0", "s1"])).unwrap();
    }
    PolicySetEdit::of(&edit.finish().0)
}

fn fault(result: Result<(), EditError>) -> &'static str {
    match result.unwrap_err() {
        EditError::Duplicate { what, .. } => what.as_str(),
        EditError::Invalid { field, .. } => field,
    }
}

fn names(set: &PolicySet) -> Vec<&str> {
    set.policies().map(|policy| policy.name.as_str()).collect()
}

#[test]
fn invalid_entities_are_refused_and_change_nothing() {
    let mut edit = sample();
    let other = || Resource { id: "other".into(), ..resource("r0", &[]) };

    assert_eq!(fault(edit.put_scope(Scope { id: "other".into(), ..scope("s0") })), "scope");
    assert_eq!(fault(edit.put_resource(other())), "resource");
    assert_eq!(fault(edit.put_resource(Resource { name: " ".into(), ..other() })), "name");
    assert_eq!(fault(edit.put_resource(Resource { name: "x".repeat(256), ..other() })), "name");
    assert_eq!(fault(edit.put_resource(Resource { owner: None, ..resource("r0", &[]) })), "owner");
    assert_eq!(fault(edit.put_resource(resource("r2", &["missing"]))), "scopes");
    assert_eq!(fault(edit.put_policy(permission("p", &["missing"], &[]))), "resources");
    assert_eq!(fault(edit.put_policy(policy("p", &["missing"]))), "policies");
    assert_eq!(fault(edit.put_ticket(ticket("missing", "s0", true))), "resource");
    edit.put_resource(resource("r0", &["s0", "s1", "s0"])).unwrap();

    let changes = edit.clone().finish().1;
    assert!(changes.put.is_empty() && changes.removed.is_empty(), "{changes:?}");
    edit.put_resource(Resource { owner: None, ..other() }).expect("another owner may use the name");
}

#[test]
fn cycles_and_long_chains_are_refused_from_either_end() {
    let mut edit = sample();
    edit.put_policy(policy("p0", &[])).unwrap();
    edit.put_policy(policy("leaf", &[])).unwrap();
    for level in 1..check::MAX_DEPTH {
        edit.put_policy(policy(&format!("p{level}"), &[&format!("p{}", level - 1)])).unwrap();
    }
    let top = format!("p{}", check::MAX_DEPTH - 1);

    for (refused, message) in [
        (policy("p0", &["p0"]), "Circular"),
        (policy("p0", &["p5"]), "Circular"),
        (policy("above", &[&top]), "nested"),
        (policy("p0", &["leaf"]), "nested"),
    ] {
        assert!(edit.put_policy(refused).unwrap_err().to_string().contains(message));
    }
    edit.put_policy(policy("p1", &["p0", "leaf"])).unwrap();
}

#[test]
fn permission_is_removed_with_its_last_resource_scope_or_policy() {
    let mut edit = sample();
    for entry in [
        policy("leaf", &[]),
        policy("aggregate", &["leaf"]),
        policy("outer", &["aggregate"]),
        permission("both", &["r0", "r1"], &["s0", "s1"]),
        permission("one resource", &["r0"], &["s1"]),
        permission("one scope", &["r1"], &["s0"]),
    ] {
        edit.put_policy(entry).unwrap();
    }

    edit.remove_resource(&"r0".into());
    edit.remove_scope(&"s0".into());
    edit.remove_policy(&"leaf".into());

    assert_eq!(names(&edit), ["both"]);
    assert_eq!(edit.policy_by_name("both"), Some(&permission("both", &["r1"], &["s1"])));
}

#[test]
fn granted_tickets_share_a_permission_that_ends_with_the_last_grant() {
    let mut edit = sample();
    let granted = |edit: &PolicySetEdit| -> Vec<_> {
        edit.permissions_on_resource(&"r0".into()).map(|permission| permission.scopes.clone()).collect()
    };
    edit.put_ticket(ticket("r0", "s0", true)).unwrap();
    edit.put_ticket(ticket("r0", "s1", true)).unwrap();
    assert_eq!(granted(&edit), [ids::<AuthzScopeId>(&["s0", "s1"])]);
    assert_eq!(fault(edit.put_ticket(Ticket { id: "other".into(), ..ticket("r0", "s0", false) })), "ticket");

    edit.put_resource(resource("r0", &["s1"])).unwrap();
    assert_eq!(granted(&edit), [ids::<AuthzScopeId>(&["s1"])]);

    edit.put_ticket(ticket("r0", "s1", false)).unwrap();
    assert_eq!((names(&edit).len(), edit.tickets().count()), (0, 1));
}

#[test]
fn deleted_user_loses_tickets_and_resources() {
    let mut edit = sample();
    edit.put_ticket(ticket("r0", "s0", true)).unwrap();

    edit.forget_user(&"bob".into());
    assert_eq!(edit.size(), 4);
    edit.forget_user(&"alice".into());
    assert_eq!(edit.size(), 2);
}

#[test]
fn deleted_client_scope_empties_a_policy_that_required_it() {
    let rule = |entries: &[(&str, bool)]| Rule::ClientScope {
        client_scopes: entries
            .iter()
            .map(|&(id, required)| Requirement { id: id.into(), required })
            .collect(),
    };
    for (required, expected) in [(false, rule(&[("kept", false)])), (true, rule(&[]))] {
        let mut edit = sample();
        edit.put_policy(Policy { rule: rule(&[("gone", required), ("kept", false)]), ..policy("p", &[]) })
            .unwrap();

        edit.forget_client_scope(&"gone".into());

        assert_eq!(edit.policy_by_name("p").unwrap().rule, expected);
    }
}

/// Runs one operation on a few entities, so that operations often meet. It may be refused.
fn run(edit: &mut PolicySetEdit, (operation, first, second): (u8, u8, u8)) {
    let r = format!("r{}", first % 3);
    let s = format!("s{}", second % 3);
    let p = format!("p{first}");
    let q = format!("p{second}");
    match operation {
        0 => drop(edit.put_scope(scope(&s))),
        1 => drop(edit.put_resource(resource(&r, &[&s]))),
        2 => drop(edit.put_policy(policy(&p, &[]))),
        3 => drop(edit.put_policy(policy(&p, &[&q]))),
        4 => drop(edit.put_policy(permission(&p, &[&r, "r0"], &[&s]))),
        5 | 6 => drop(edit.put_ticket(ticket(&r, &s, operation == 5))),
        7 => edit.remove_scope(&s.into()),
        8 => edit.remove_resource(&r.into()),
        9 => edit.remove_ticket(&format!("{r}#{s}").into()),
        _ => {
            let id: Option<PolicyId> = edit.policies().nth(first.into()).map(|policy| policy.id.clone());
            edit.remove_policy(&id.unwrap_or_default());
        }
    }
}

fn contents(set: &PolicySet) -> String {
    let scopes: Vec<_> = set.scopes().collect();
    let resources: Vec<_> = set.resources().collect();
    let policies: Vec<_> = set.policies().collect();
    let tickets: Vec<_> = set.tickets().collect();
    format!("{scopes:?}{resources:?}{policies:?}{tickets:?}")
}

proptest! {
    #[test]
    fn edits_keep_references_intact_and_their_changes_reproduce_them(
        operations in prop::collection::vec((0..11_u8, 0..4_u8, 0..4_u8), 0..40),
    ) {
        let mut edit = sample();
        let mut replica = PolicySet::clone(&edit);
        for operation in operations {
            run(&mut edit, operation);
        }
        let (set, changes) = edit.finish();

        for policy in set.policies() {
            prop_assert_eq!(check::policy(&set, policy), Ok(()));
            prop_assert!(!policy.rule.is_permission() || !policy.resources.is_empty() && !policy.scopes.is_empty());
            if policy.rule == Rule::Uma {
                let granted = set.tickets().filter(|ticket| ticket.policy.as_ref() == Some(&policy.id));
                prop_assert_eq!(&granted.filter_map(|ticket| ticket.scope.clone()).collect::<Vec<_>>(), &policy.scopes);
            }
        }
        for resource in set.resources() {
            prop_assert_eq!(check::resource(&set, resource), Ok(()));
        }
        for ticket in set.tickets() {
            prop_assert_eq!(check::ticket(&set, ticket), Ok(()));
            let permission = ticket.policy.as_ref().and_then(|id| set.policy(id));
            prop_assert_eq!(ticket.granted.is_some(), permission.is_some());
        }
        for id in &changes.removed {
            replica.remove(id);
        }
        for entity in changes.put {
            replica.put(entity);
        }
        prop_assert_eq!(contents(&replica), contents(&set));
    }
}
