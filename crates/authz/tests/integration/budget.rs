//! The cost of a decision, counted in steps, and its limits.

use keyraft_authz::{
    PolicySet,
    evaluation::{self, Error, MAX_DEPTH, MAX_STEPS, UmaRequest},
};
use keyraft_model::authorization::{Policy, Resource, Rule};

use crate::fixture::{alice, authorize, context, ids, negative, policy, request, resource, set_of, summary};

/// Returns `count` resources of one type, and one of that type that Alice owns.
fn documents(count: usize) -> PolicySet {
    let typed = |name: &str| Resource { kind: Some("doc".to_owned()), ..resource(name) };
    let own = Resource { owner: Some("alice".into()), scopes: Vec::new(), ..typed("own") };
    let permissions = [
        Policy { resource_type: Some("doc".to_owned()), ..policy("type", Rule::Resource, &["yes"]) },
        Policy { resources: ids(&["doc-7"]), ..policy("one", Rule::Resource, &["yes"]) },
        Policy { scopes: ids(&["write"]), ..policy("writing", Rule::Scope, &["no"]) },
    ];
    set_of((0..count).map(|at| typed(&format!("doc-{at}"))).chain([own]), permissions)
}

#[test]
fn one_resource_among_100_000_costs_what_it_does_among_ten() {
    let few = documents(10);
    let many = documents(100_000);
    let alice = alice();

    for (asked, granted) in [("doc-7", "doc-7#read"), ("doc-3#read", "doc-3#read"), ("own", "own#read")] {
        let [small, large] =
            [&few, &many].map(|set| authorize(set, &alice, &request(&[asked])).expect(asked));

        assert_eq!(summary(&large.granted), [granted]);
        assert_eq!(small.steps, large.steps, "{asked}");
        assert!(large.steps < 100, "{asked}: {}", large.steps);
    }
    let everything = authorize(&many, &alice, &UmaRequest::default()).expect("within the budget");
    assert_eq!(everything.granted.len(), 100_001);
    assert!((100_000..MAX_STEPS / 4).contains(&everything.steps), "{}", everything.steps);
}

#[test]
fn claims_that_would_be_copied_too_often_exceed_the_budget() {
    let claims = [("large".to_owned(), vec!["x".repeat(100_000)])].into_iter().collect();
    let set = documents(1000);
    let alice = alice();

    let decision = authorize(&set, &alice, &UmaRequest { claims, ..UmaRequest::default() });

    assert_eq!(decision.err(), Some(Error::OverBudget));
}

/// Returns aggregates `0` to `levels - 1`, each of which applies the next `width` times. The last applies `yes`.
fn chain(levels: usize, width: usize) -> PolicySet {
    let aggregate = |at: usize| {
        let next = if at + 1 == levels { "yes".to_owned() } else { (at + 1).to_string() };
        policy(&at.to_string(), Rule::Aggregate, &vec![next.as_str(); width])
    };
    set_of([], (0..levels).map(aggregate))
}

#[test]
fn policy_is_evaluated_once_however_many_paths_lead_to_it() {
    let set = chain(60, 2);
    let alice = alice();
    let top = set.policy_by_name("0").expect("stored");

    assert_eq!(evaluation::grants(context(&set, &alice), top), Ok(true));
    assert_eq!(evaluation::explain_policy(context(&set, &alice), top).err(), Some(Error::OverBudget));
}

#[test]
fn deep_nesting_and_cycles_deny_without_overflowing_the_stack() {
    let cycle = [negative(policy("0", Rule::Aggregate, &["1"])), policy("1", Rule::Aggregate, &["0"])];
    let alice = alice();

    for (set, expected) in [
        (chain(MAX_DEPTH, 1), true),
        (chain(MAX_DEPTH + 1, 1), false),
        (chain(10_000, 1), false),
        (set_of([], cycle), false),
    ] {
        let context = context(&set, &alice);
        let top = set.policy_by_name("0").expect("stored");

        assert_eq!(evaluation::grants(context, top), Ok(expected), "{set:?}");
        assert_eq!(evaluation::explain_policy(context, top).map(|result| result.is_granted), Ok(expected));
    }
}
