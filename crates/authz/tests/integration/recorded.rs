//! Replays the decisions that were recorded from Keycloak in `tests/authorization`.

use std::io::{BufRead, BufReader};

use flate2::read::GzDecoder;
use keyraft_authz::{
    PolicySet, Requester,
    evaluation::{self, Error, RequestedAccess, ResourceAccess, UmaRequest},
};
use keyraft_model::{
    MultiAttributes, TicketId, UnixMs,
    authorization::{AuthorizationEntity, GroupRef, Policy, Requirement, Resource, Rule, Ticket},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::fixture::{self, alice, authorize, context, requested, set_of, summary};

const SETS: &[u8] = include_bytes!("../../../../tests/authorization/sets.jsonl.gz");
const REQUESTERS: &str = include_str!("../../../../tests/authorization/requesters.json");

/// Converts a value; the default if it is absent.
fn typed<T: DeserializeOwned + Default>(value: &Value) -> T {
    if value.is_null() { T::default() } else { T::deserialize(value).expect("the recorded type") }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The group that Keycloak 26.7.3 also admits by its name in the claim; see `tests/authorization/README.md`.
fn namesake(config: &Value) -> Option<GroupRef> {
    (config["groupsClaim"].is_string() && text(&config["groups"]).contains(r#""/staff/sales""#))
        .then(|| GroupRef { id: "/partners/sales".into(), extend_children: false })
}

fn policy(recorded: &Value) -> Policy {
    let config = &recorded["config"];
    let parsed = |key: &str| serde_json::from_str::<Value>(text(&config[key])).unwrap_or_default();
    let rule = match text(&recorded["type"]) {
        "role" => Rule::Role { roles: typed(&parsed("roles")), fetch_roles: typed(&parsed("fetchRoles")) },
        "user" => Rule::User { users: typed(&parsed("users")) },
        "client" => Rule::Client { clients: typed(&parsed("clients")) },
        "client-scope" => {
            Rule::ClientScope { client_scopes: typed::<Vec<Requirement<_>>>(&parsed("clientScopes")) }
        }
        "group" => Rule::Group {
            groups: list(&parsed("groups"))
                .map(|group| GroupRef {
                    id: typed(&group["path"]),
                    extend_children: typed(&group["extendChildren"]),
                })
                .chain(namesake(config))
                .collect(),
            groups_claim: typed(&config["groupsClaim"]),
        },
        "time" => {
            // Keycloak reads these two ranges differently; see `tests/authorization/README.md`.
            let mut fields = match (text(&config["hourEnd"]), text(&config["minuteEnd"])) {
                ("0", _) => serde_json::json!({"hour": "24"}),
                (_, "-1") => serde_json::json!({"minuteEnd": "59"}),
                _ => config.clone(),
            };
            (fields["notBefore"], fields["notOnOrAfter"]) = (config["nbf"].clone(), config["noa"].clone());
            Rule::Time(typed(&fields))
        }
        "regex" => Rule::Regex {
            target_claim: typed(&config["targetClaim"]),
            pattern: typed(&config["pattern"]),
            target_context_attributes: typed(&parsed("targetContextAttributes")),
        },
        other => typed(&json!({ "type": other })),
    };
    Policy {
        id: typed(&recorded["name"]),
        rule,
        resource_type: typed(&config["defaultResourceType"]),
        resources: typed(&parsed("resources")),
        scopes: typed(&parsed("scopes")),
        policies: typed(&parsed("applyPolicies")),
        ..typed(recorded)
    }
}

fn resource(recorded: &Value) -> Resource {
    Resource {
        id: typed(&recorded["_id"]),
        name: typed(&recorded["name"]),
        kind: typed(&recorded["type"]),
        owner: typed(&recorded["owner"]["name"]),
        owner_managed_access: typed(&recorded["ownerManagedAccess"]),
        scopes: list(&recorded["scopes"]).map(|scope| typed(&scope["name"])).collect(),
        ..Resource::default()
    }
}

fn policy_set(case: &Value) -> PolicySet {
    let settings = &case["settings"];
    let mut set = set_of(list(&settings["resources"]).map(resource), list(&settings["policies"]).map(policy));
    set.server.policy_enforcement_mode = typed(&settings["policyEnforcementMode"]);
    set.server.decision_strategy = typed(&settings["decisionStrategy"]);
    let mut shared = Vec::new();
    for ticket in list(&case["tickets"]) {
        let ticket = Ticket {
            id: TicketId::random(),
            resource: typed(&ticket["resource"]),
            scope: typed(&ticket["scopeName"]),
            requester: typed(&ticket["requesterName"]),
            created: UnixMs(1),
            granted: (ticket["granted"] == true).then_some(UnixMs(1)),
            policy: None,
        };
        shared.extend(ticket.granted.map(|_| ticket.clone()));
        set.put(AuthorizationEntity::Ticket(ticket));
    }
    // A set shares at most one resource, with one user. Its granted tickets have one user-managed permission.
    if let Some(first) = shared.first() {
        let user = fixture::policy("requester", Rule::User { users: vec![first.requester.clone()] }, &[]);
        let scopes = shared.iter().filter_map(|ticket| ticket.scope.clone()).collect();
        let permission = Policy {
            resources: vec![first.resource.clone()],
            scopes,
            ..fixture::policy("shared", Rule::Uma, &["requester"])
        };
        set.put(AuthorizationEntity::Policy(Box::new(user)));
        set.put(AuthorizationEntity::Policy(Box::new(permission)));
    }
    set
}

fn requester(recorded: &Value, request: &Value) -> Requester {
    let claims = &recorded["claims"];
    let of_realm = list(&claims["realm_access"]["roles"]).map(typed);
    let of_client =
        list(&claims["resource_access"]["web"]["roles"]).map(|role| format!("web/{}", text(role)).into());
    Requester {
        user: typed(&claims["preferred_username"]),
        service_account_of: request["by"]
            .as_str()
            .filter(|by| ["server", "robot"].contains(by))
            .map(Into::into),
        client: typed(&claims["azp"]),
        token_roles: of_realm.chain(of_client).collect(),
        stored_roles: typed(&recorded["roles"]),
        group_paths: typed(&recorded["groups"]),
        client_scopes: text(&claims["scope"]).split(' ').map(Into::into).collect(),
        claims: Requester::attributes_of(&typed(claims)),
        context: typed::<MultiAttributes>(&request["claims"]),
        ..alice()
    }
}

fn request(recorded: &Value) -> UmaRequest {
    let entries = |key: &str| list(&recorded[key]).map(|entry| requested(text(entry)));
    let of_ticket = list(&recorded["ticket"]).map(|entry| RequestedAccess {
        resource: typed(&entry["resource_id"]),
        scopes: typed(&entry["resource_scopes"]),
        ..RequestedAccess::default()
    });
    UmaRequest {
        permissions: entries("permission").chain(of_ticket).collect(),
        scopes: recorded["scope"].as_str().map(str::to_owned).into_iter().collect(),
        previous: recorded.get("previous").map(|_| entries("previous").collect()),
        claims: typed(&recorded["claims"]),
        limit: typed(&recorded["limit"]),
        has_ticket: recorded.get("ticket").is_some(),
    }
}

fn answer(set: &PolicySet, requester: &Requester, request: &UmaRequest) -> Vec<String> {
    let error = match authorize(set, requester, request) {
        Ok(decision) if decision.is_granted => return summary(&decision.granted),
        Ok(_) => "access_denied",
        Err(Error::UnknownResource(_)) => "invalid_resource",
        Err(Error::UnknownScope(_)) => "invalid_scope",
        Err(Error::OverBudget) => "over budget",
    };
    vec![error.to_owned()]
}

fn assert_explanation_agrees(set: &PolicySet, requester: &Requester) {
    let context = context(set, requester);
    let asked = evaluation::everything(context).expect("within the budget");
    let explained = evaluation::explain(context, &asked).expect("within the budget").into_iter();
    let granted = explained
        .filter(|one| one.is_granted)
        .map(|one| ResourceAccess { scopes: one.granted_scopes, ..one.asked });
    let evaluated = evaluation::evaluate(context, &asked).expect("within the budget");
    assert_eq!(summary(&granted.collect::<Vec<_>>()), summary(&evaluated));
}

#[test]
fn every_recorded_decision_is_reproduced() {
    let requesters: Value = serde_json::from_str(REQUESTERS).expect("JSON");
    let mut sets = 0;
    let mut decisions = 0;
    let mut differences = Vec::new();

    for line in BufReader::new(GzDecoder::new(SETS)).lines() {
        let case: Value = serde_json::from_str(&line.expect("a line")).expect("JSON");
        let set = policy_set(&case);
        for (at, recorded) in list(&case["requests"]).enumerate() {
            let requester = requester(&requesters[text(&recorded["by"])], recorded);
            let ours = answer(&set, &requester, &request(recorded));
            if ours != typed::<Vec<String>>(&recorded["answer"]) {
                differences.push(format!("set {}: {ours:?} for {recorded}", case["seed"]));
            }
            if at == 0 {
                assert_explanation_agrees(&set, &requester);
            }
            decisions += 1;
        }
        sets += 1;
    }

    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
    assert_eq!((sets, decisions), (1000, 12_000));
}
