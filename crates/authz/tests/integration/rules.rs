//! The cases of single policies that the recorded sets cannot hold: exact times and deleted entities.

use keyraft_authz::{Requester, evaluation};
use keyraft_model::{
    UnixMs,
    authorization::{AuthorizationEntity, Policy, Rule},
};
use serde_json::{Value, json};

use crate::fixture::{alice, context, negative, policy, set_of};

fn of(kind: &str, mut fields: Value) -> Policy {
    fields["type"] = json!(kind);
    policy("tested", serde_json::from_value::<Rule>(fields).expect("a rule"), &[])
}

fn grants(requester: &Requester, policy: &Policy) -> bool {
    evaluation::grants(context(&set_of([], []), requester), policy).expect("within the budget")
}

#[test]
fn time_policy_includes_both_ends_in_utc() {
    for (fields, expected) in [
        (json!({ "notBefore": "2024-02-29 13:30:15", "notOnOrAfter": "2024-02-29 13:30:15" }), true),
        (json!({ "notBefore": "2024-02-29 13:30:16" }), false),
        (json!({ "notOnOrAfter": "2024-02-29 13:30:14" }), false),
        (json!({ "notOnOrAfter": "2024-02-29" }), false),
        (json!({ "notOnOrAfter": "2023-14-28 38:00:00" }), true),
        (json!({ "year": "2024", "month": "2", "dayMonth": "29", "hour": "13", "minute": "30" }), true),
        (json!({ "hour": "12" }), false),
        (json!({ "hour": "9", "hourEnd": "13", "minute": "" }), true),
        (json!({ "hour": "22", "hourEnd": "13" }), true),
        (json!({ "hour": "22", "hourEnd": "6" }), false),
        (json!({ "month": "11", "monthEnd": "2" }), true),
        (json!({ "year": "2030", "yearEnd": "2025" }), false),
        (json!({ "hourEnd": "13" }), true),
        (json!({ "hourEnd": "12" }), false),
    ] {
        assert_eq!(grants(&alice(), &of("time", fields.clone())), expected, "{fields}");
    }
}

#[test]
fn time_comes_from_the_context_and_must_be_known() {
    let in_2030 = of("time", json!({ "year": "2030" }));
    let mut trial = alice();
    trial.context.insert(Requester::TIME_ATTRIBUTE.to_owned(), vec!["2030-01-01 00:00:00".to_owned()]);

    assert!(grants(&trial, &in_2030));
    assert!(grants(&alice(), &negative(in_2030.clone())));
    assert!(!grants(&Requester { now: UnixMs::default(), ..alice() }, &negative(in_2030)));
}

#[test]
fn invalid_settings_name_their_field() {
    for (policy, field) in [
        (of("time", json!({ "notBefore": "tomorrow" })), "notBefore"),
        (of("time", json!({ "notBefore": "2024-01-02", "notOnOrAfter": "2024-01-01" })), "notOnOrAfter"),
        (of("time", json!({ "hour": "1", "hourEnd": "x" })), "hourEnd"),
        (
            of("regex", json!({ "targetClaim": "a", "pattern": "[", "targetContextAttributes": false })),
            "pattern",
        ),
    ] {
        assert_eq!(evaluation::check_rule(&policy).map_err(|(field, _)| field), Err(field));
    }
}

#[test]
fn deleted_role_is_skipped_even_if_required() {
    let roles = json!([{ "id": "deleted", "required": true }, { "id": "reader", "required": false }]);
    let reader = Requester { token_roles: ["reader".into()].into(), ..alice() };

    assert!(grants(&reader, &of("role", json!({ "roles": roles }))));
}

#[test]
fn changed_pattern_replaces_the_compiled_one() {
    let regex = |pattern| {
        of("regex", json!({ "targetClaim": "a", "pattern": pattern, "targetContextAttributes": false }))
    };
    let mut requester = alice();
    let parent = policy("parent", Rule::Aggregate, &["tested"]);
    requester.claims.insert("a".to_owned(), vec!["old".to_owned()]);
    let mut set = set_of([], [regex("old")]);
    assert_eq!(evaluation::grants(context(&set, &requester), &parent), Ok(true));

    set.put(AuthorizationEntity::Policy(Box::new(regex("new"))));

    assert_eq!(evaluation::grants(context(&set, &requester), &parent), Ok(false));
}

#[test]
fn claim_that_may_exist_is_not_taken_for_missing() {
    let fields = json!({ "targetClaim": "team", "pattern": "external", "targetContextAttributes": false });
    let not_external = negative(of("regex", fields));

    assert!(grants(&alice(), &not_external));
    assert!(!grants(&Requester { has_partial_claims: true, ..alice() }, &not_external));
}
