//! The registries against Keycloak's provider descriptions, the voting rules, and stored policies that cannot be run.

use keyraft_model::{Client, Realm};
use keyraft_store::RealmParts;
use serde_json::{Value, json};

use super::{
    PolicyContext, PolicyEffects, PolicyEvent, conditions, executors, provider::Provider,
    stored::GLOBAL_PROFILES, unenforced,
};
use crate::RealmView;

const KEYCLOAK: &str = include_str!("../../../../tests/fixtures/keycloak-providers.json");

fn undeclared<T: ?Sized>(kind: &str, registry: &[Provider<T>]) -> Vec<String> {
    let keycloak: Value = serde_json::from_str(KEYCLOAK).unwrap();
    let described = keycloak[kind].as_object().unwrap();
    assert_eq!(described.len(), registry.len(), "{kind}");
    let mut missing = Vec::new();
    for (id, keys) in described {
        let Some(provider) = registry.iter().find(|provider| provider.id == id) else {
            missing.push(id.clone());
            continue;
        };
        let is_declared = |key: &&Value| provider.has(key.as_str().unwrap());
        missing.extend(
            keys.as_array().unwrap().iter().filter(|key| !is_declared(key)).map(|key| format!("{id}: {key}")),
        );
    }
    missing
}

#[test]
fn client_policy_registries_declare_every_keycloak_provider_and_key() {
    assert_eq!(undeclared("clientPolicyExecutors", &executors::REGISTRY), [""; 0]);
    assert_eq!(undeclared("clientPolicyConditions", &conditions::REGISTRY), [""; 0]);
}

/// A realm with one enabled policy, whose fields `policy` overrides, and the profile `p` with one executor.
fn realm(policy: &Value, executor: &Value) -> Realm {
    let mut stored =
        json!({"name": "q", "enabled": true, "conditions": [{"condition": "any-client"}], "profiles": ["p"]});
    stored.as_object_mut().unwrap().extend(policy.as_object().unwrap().clone());
    let mut realm = Realm::default();
    realm.extra.insert("clientPolicies".into(), json!({"policies": [stored]}));
    realm
        .extra
        .insert("clientProfiles".into(), json!({"profiles": [{"name": "p", "executors": [executor]}]}));
    realm
}

/// The description with which a confidential client's password grant is refused.
fn refusal(realm: Realm) -> Option<String> {
    let view = RealmView::of(RealmParts { realm, ..RealmParts::default() });
    let client = Client::default();
    let cx = PolicyContext::new(&view, PolicyEvent::PasswordGrant, Some(&client));
    view.client_policies()
        .run(&cx, &mut PolicyEffects::default())
        .err()
        .map(|violation| violation.description)
}

#[test]
fn client_policy_modes_count_votes() {
    let yes = json!({"condition": "any-client"});
    let no = json!({"condition": "any-client", "configuration": {"is-negative-logic": "true"}});
    let abstain = json!({"condition": "acr-condition", "configuration": {"is-negative-logic": true}});
    let modes = [json!(null), json!("DEFAULT"), json!("ENFORCING"), json!("STRICT"), json!("PERMISSIVE")];
    for (conditions, expected) in [
        (json!([yes]), [true, true, true, true, false]),
        (json!([yes, abstain]), [true, true, true, false, false]),
        (json!([yes, no]), [false; 5]),
        (json!([abstain]), [false; 5]),
        (json!([]), [false; 5]),
    ] {
        let applies = modes.each_ref().map(|mode| {
            let policy = json!({"mode": mode, "conditions": conditions});
            refusal(realm(&policy, &json!({"executor": "reject-request"}))).is_some()
        });
        assert_eq!(applies, expected, "{conditions}");
    }
}

#[test]
fn client_policies_that_cannot_be_run_refuse_and_are_reported_by_name() {
    let harmless = json!({"executor": "consent-required"});
    let bad_value = json!({"executor": "pkce-enforcer", "configuration": {"auto-configure": "maybe"}});
    for (policy, executor, name) in [
        (json!({}), json!({"executor": "custom-executor"}), "custom-executor"),
        (json!({}), bad_value, "auto-configure"),
        (json!({}), json!({"executor": 7}), "executors[0]"),
        (json!({"conditions": [{"condition": "custom-condition"}]}), harmless.clone(), "custom-condition"),
        (json!({"conditions": "all"}), harmless.clone(), "conditions"),
        (json!({"profiles": ["deleted"]}), harmless.clone(), "deleted"),
        (json!({"mode": "LAX"}), harmless.clone(), "mode"),
        (json!({"enabled": "yes"}), harmless, "enabled"),
    ] {
        let realm = realm(&policy, &executor);
        assert!(unenforced(&realm).concat().contains(name), "{name}: {:?}", unenforced(&realm));
        assert!(refusal(realm).is_some_and(|description| description.contains(name)), "{name}");
    }
}

#[test]
fn client_policy_that_another_condition_rules_out_rejects_nothing() {
    let public = json!({"condition": "client-access-type", "configuration": {"type": ["public"]}});
    let policy = json!({"conditions": [{"condition": "custom-condition"}, public]});

    assert_eq!(refusal(realm(&policy, &json!({"executor": "custom-executor"}))), None);
}

#[test]
fn client_policy_report_names_no_global_profile() {
    let is_reported =
        |name: &&str| !unenforced(&realm(&json!({"profiles": [name]}), &json!({"executor": "x"}))).is_empty();
    let names = GLOBAL_PROFILES.iter().map(|profile| profile.name.as_str());

    assert_eq!(GLOBAL_PROFILES.len(), 10);
    assert_eq!(names.filter(is_reported).collect::<Vec<_>>(), Vec::<&str>::new());
}
