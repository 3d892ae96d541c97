//! A policy that cannot be evaluated never causes a grant.

use keyraft_authz::evaluation;
use keyraft_model::authorization::{DecisionStrategy, Policy, Rule, TimeRule};

use crate::fixture::{alice, context, negative, policy, set_of};

#[test]
fn unsupported_policy_denies_under_any_logic() {
    let alice = alice();
    let regex = |pattern: &str| Rule::Regex {
        target_claim: "missing".to_owned(),
        pattern: pattern.to_owned(),
        target_context_attributes: false,
    };
    for rule in [
        Rule::Js { code: "$evaluation.deny();".to_owned() },
        Rule::Other { provider: "script-check.js".to_owned() },
        regex("(?<=a)b"),
        regex("a*+a"),
        Rule::Time(Box::new(TimeRule { hour: Some("noon".to_owned()), ..TimeRule::default() })),
    ] {
        let plain = policy("plain", rule.clone(), &[]);
        assert!(!evaluation::is_supported(&plain), "{rule:?}");
        let set = set_of([], [plain, negative(policy("inverted", rule.clone(), &[]))]);
        // A result stands only if it would be the same whether the unsupported policy granted or denied.
        for (strategy, applied, positive, inverted) in [
            (DecisionStrategy::Unanimous, &["plain"][..], false, false),
            (DecisionStrategy::Unanimous, &["inverted"], false, false),
            (DecisionStrategy::Unanimous, &["deleted"], false, false),
            (DecisionStrategy::Unanimous, &["plain", "yes"], false, false),
            (DecisionStrategy::Unanimous, &["plain", "no"], false, true),
            (DecisionStrategy::Affirmative, &["plain", "no"], false, false),
            (DecisionStrategy::Affirmative, &["plain", "yes"], true, false),
            (DecisionStrategy::Consensus, &["plain", "yes", "no"], false, false),
        ] {
            let parent = Policy { decision_strategy: strategy, ..policy("parent", Rule::Aggregate, applied) };

            let results =
                [parent.clone(), negative(parent)].map(|one| evaluation::grants(context(&set, &alice), &one));

            assert_eq!(results, [Ok(positive), Ok(inverted)], "{rule:?} in {strategy:?} {applied:?}");
        }
    }
}

#[test]
fn explanation_names_the_script_that_denies() {
    let script = |name, code: &str| policy(name, Rule::Js { code: code.to_owned() }, &[]);
    let set =
        set_of([], [script("stock", "// grants\n$evaluation.grant();\n"), negative(script("own", "x()"))]);
    let alice = alice();
    let permission = policy("both", Rule::Resource, &["stock", "own"]);

    let result = evaluation::explain_policy(context(&set, &alice), &permission).expect("within the budget");

    let applied: Vec<_> = result.applied.iter().map(|one| (one.is_granted, one.reason.as_str())).collect();
    assert!(!result.is_granted);
    assert_eq!(
        applied,
        [
            (true, "The script is Keycloak's default, which always grants."),
            (false, "JavaScript policies are not run. It denies, whatever its logic is."),
        ]
    );
}
