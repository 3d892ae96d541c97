//! Linking without a question, which needs a verified match.

use anyhow::Result;
use keyraft_harness::provider::overridden;
use serde_json::{Value, json};

use super::{Broker, arrive, link_of, realm_of_flows, using};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code, submit},
};

const EXISTS: &str = "already exists. Please login to account management";

#[tokio::test]
async fn auto_link_needs_a_match_that_both_sides_have_verified() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = "R idp-review-profile, R idp-detect-existing-broker-user, R idp-auto-link";
    let realm = realm_of_flows(&keyraft, &[("dockerAuthenticationFlow", flow)]).await?;
    let settings = using("dockerAuthenticationFlow");
    let broker = Broker::open(&realm, settings.clone()).await?;
    let alice = realm.person("alice").await?;
    let erin = realm.person("erin").await?;
    let bob = realm.person_with("bob", json!({ "emailVerified": false })).await?;
    let provisioned = json!({ "username": "carol", "email": "carol@example.com", "enabled": true, "firstName": "C", "lastName": "E" });
    let carol = realm.create("/users", provisioned).await?;
    realm.client("robot", json!({ "serviceAccountsEnabled": true })).await?;

    assert_page(&arrive(&broker, "stranger", json!({})).await?.1, 401, "does not exist");
    for (name, claims) in [
        ("alice", json!({ "email_verified": false })),
        ("alice", json!({ "email_verified": null })),
        ("alice", json!({ "email": "somebody-else@example.com" })),
        ("bob", json!({})),
    ] {
        assert_page(&arrive(&broker, name, claims).await?.1, 409, EXISTS);
    }
    let (mut agent, page) = arrive(&broker, "mallory", json!({ "family_name": null })).await?;
    let typed = [("username", "alice"), ("email", "alice@example.com"), ("lastName", "Typed")];
    assert_page(&submit(&mut agent, &page, &typed).await?, 409, EXISTS);
    assert_eq!(
        [link_of(&realm, &alice.id).await?, link_of(&realm, &bob.id).await?],
        [Value::Null, Value::Null]
    );

    for (name, id) in [("alice", &alice.id), ("carol", &carol)] {
        assert_eq!(broker.id_claims(&arrive(&broker, name, json!({})).await?.1).await?["sub"], *id);
    }

    let trust = json!({ "config": { "keyraft.trustUsername": "true" } });
    broker.configure(overridden(settings, &trust)).await?;
    let (_, back) = arrive(&broker, "erin", json!({ "email": "erin@elsewhere.example" })).await?;
    assert_eq!(broker.id_claims(&back).await?["sub"], erin.id);
    assert_page(&arrive(&broker, "service-account-robot", json!({})).await?.1, 409, EXISTS);
    Ok(())
}

#[crate::ci_test]
async fn auto_link_respects_disabled_users_and_lockouts() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = "A idp-create-user-if-unique, A idp-auto-link, A idp-username-password-form";
    let realm = realm_of_flows(&keyraft, &[("firstBrokerLoginFlow", flow)]).await?;
    realm.change(json!({ "bruteForceProtected": true, "failureFactor": 1 })).await?;
    let broker = Broker::open(&realm, json!({ "trustEmail": true })).await?;
    let alice = realm.person_with("alice", json!({ "enabled": false })).await?;
    let bob = realm.person("bob").await?;
    let carol = realm.person("carol").await?;

    let (mut agent, page) = arrive(&broker, "bob", json!({ "email_verified": false })).await?;
    assert_page(
        &submit(&mut agent, &page, &[("password", "wrong")]).await?,
        200,
        "Invalid username or password.",
    );
    for person in [&alice, &bob] {
        assert_page(&arrive(&broker, &person.name, json!({})).await?.1, 400, "Account is disabled");
        assert_eq!(link_of(&realm, &person.id).await?, Value::Null);
    }
    assert!(has_code(&arrive(&broker, "carol", json!({ "email_verified": null })).await?.1));
    assert_eq!(link_of(&realm, &carol.id).await?, "carol-upstream");
    Ok(())
}
