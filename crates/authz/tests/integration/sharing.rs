//! The requests for which Keycloak grants more than an owner or a policy has allowed.

use keyraft_authz::{PolicySet, evaluation::UmaRequest};
use keyraft_model::{
    UnixMs,
    authorization::{AuthorizationEntity, Policy, Resource, Rule, Ticket},
};

use crate::fixture::{alice, authorize, ids, policy, request, requested, resource, set_of, summary};

/// Returns a set in which each owner shares one scope of their resource `album` with Alice.
fn shared(shares: &[(&str, &str)], policies: Vec<Policy>) -> PolicySet {
    let album = |(owner, _): &(&str, &str)| Resource {
        name: "album".to_owned(),
        owner: Some((*owner).into()),
        owner_managed_access: true,
        ..resource(&format!("of-{owner}"))
    };
    let mut set = set_of(shares.iter().map(album), policies);
    for &(owner, scope) in shares {
        set.put(AuthorizationEntity::Ticket(Ticket {
            id: owner.into(),
            resource: format!("of-{owner}").into(),
            scope: Some(scope.into()),
            requester: "alice".into(),
            created: UnixMs(1),
            granted: Some(UnixMs(1)),
            policy: None,
        }));
    }
    set
}

#[test]
fn scope_added_to_a_shared_resource_is_evaluated() {
    let upgrade = UmaRequest { previous: Some(vec![requested("of-bob#write")]), ..request(&["album"]) };
    let alice = alice();

    for (applied, expected) in [("no", "of-bob#read"), ("yes", "of-bob#read,write")] {
        let writing = Policy { scopes: ids(&["write"]), ..policy("writing", Rule::Scope, &[applied]) };
        let set = shared(&[("bob", "read")], vec![writing]);
        for request in [&request(&["album", "#write"]), &upgrade] {
            assert_eq!(summary(&authorize(&set, &alice, request).expect("a decision").granted), [expected]);
        }
    }
}

#[test]
fn resources_of_one_name_do_not_share_their_tickets() {
    let set = shared(&[("bob", "read"), ("carol", "write")], Vec::new());
    let alice = alice();

    let decision = authorize(&set, &alice, &request(&["album"])).expect("a decision");

    assert_eq!(summary(&decision.granted), ["of-bob#read", "of-carol#write"]);
}

#[test]
fn decision_is_not_confirmed_by_a_scope_that_was_not_requested() {
    let reading = Policy {
        resources: ids(&["of-bob"]),
        scopes: ids(&["read"]),
        ..policy("reading", Rule::Scope, &["yes"])
    };
    let set = shared(&[("bob", "read")], vec![reading]);
    let alice = alice();

    for (asked, granted, is_confirmed) in [
        ("album#write", "of-bob#read", false),
        ("of-bob#write", "of-bob#", false),
        ("of-bob#read", "of-bob#read", true),
        ("album", "of-bob#read", true),
    ] {
        let decision = authorize(&set, &alice, &request(&[asked])).expect(asked);

        assert_eq!(summary(&decision.granted), [granted]);
        assert_eq!(decision.is_confirmed, is_confirmed, "{asked}");
    }
}
