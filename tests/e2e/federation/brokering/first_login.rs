//! The first broker login flow: new users, and the helpers of its other tests.

mod auto_link;
mod existing;

use anyhow::Result;
use keyraft_harness::{
    Agent, Answer, Keyraft, Realm,
    provider::{overridden, person},
};
use serde_json::{Value, json};

use super::Broker;
use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code, realm_with, submit},
};

const REVIEW: &str = "kc-idp-review-profile-form";

/// A realm with one flow for each name, which [`using`] selects.
async fn realm_of_flows<'a>(keyraft: &'a Keyraft, flows: &[(&str, &str)]) -> Result<Realm<'a>> {
    let browser = [("browserFlow", "A cookie, A redirector, A up")];
    realm_with(keyraft, &[&browser, flows].concat(), json!({ "eventsEnabled": true })).await
}

/// The provider's setting that selects a flow of [`realm_of_flows`].
fn using(name: &str) -> Value {
    json!({ "firstBrokerLoginFlowAlias": format!("{name}-top") })
}

/// Signs in at the provider as `name` with overrides of the claims, in a new browser.
async fn arrive(broker: &Broker<'_>, name: &str, claims: Value) -> Result<(Agent, Answer)> {
    broker.provider.sign_in_as(overridden(person(name), &claims));
    let mut agent = broker.agent();
    let page = broker.sign_in(&mut agent, &[]).await?;
    Ok((agent, page))
}

/// Presses a button of a confirmation page.
async fn press(agent: &mut Agent, page: &Answer, action: &str) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields = vec![("submitAction".to_owned(), action.to_owned())];
    agent.send(&form).await
}

/// The user with this username; `null` if there is none.
async fn user(realm: &Realm<'_>, name: &str) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path(&format!("/users?exact=true&username={name}"))).await?[0].clone())
}

/// The id at the provider that a user is linked to; `null` if there is none.
async fn link_of(realm: &Realm<'_>, id: &str) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path(&format!("/users/{id}/federated-identity"))).await?[0]["userId"]
        .clone())
}

#[tokio::test]
async fn first_login_creates_the_user_after_reviewing_an_incomplete_profile() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("first-login", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({ "trustEmail": true })).await?;

    let (_, back) = arrive(&broker, "alice", json!({})).await?;
    let claims = broker.id_claims(&back).await?;
    let alice = user(&realm, "alice").await?;
    assert_eq!((&claims["sub"], &alice["emailVerified"]), (&alice["id"], &json!(true)));
    let registered = broker.event("REGISTER").await?;
    assert_eq!(registered["details"]["register_method"], "broker");
    assert_eq!(registered["details"]["identity_provider_identity"], "alice");
    broker.event("IDENTITY_PROVIDER_FIRST_LOGIN").await?;

    // The Kelvin sign becomes a `k`, which is another mailbox.
    assert!(has_code(&arrive(&broker, "kate", json!({ "email": "\u{212a}ate@example.com" })).await?.1));
    assert_eq!(user(&realm, "kate").await?["emailVerified"], false);

    let (mut agent, page) = arrive(&broker, "bob", json!({ "family_name": null })).await?;
    assert_page(&page, 200, REVIEW);
    assert!(page.url.path().ends_with("/login-actions/first-broker-login"), "{}", page.url);
    let page = submit(&mut agent, &page, &[("username", ""), ("lastName", "Builder")]).await?;
    assert_page(&page, 200, "Please specify username.");
    let page = submit(&mut agent, &page, &[("username", "Robert"), ("email", "no address")]).await?;
    assert_page(&page, 200, "Invalid email address.");
    assert_eq!(user(&realm, "robert").await?, Value::Null);
    let mut before = agent.clone();
    assert!(has_code(&submit(&mut agent, &page, &[("email", "robert@example.org")]).await?));

    let bob = user(&realm, "robert").await?;
    assert_eq!((&bob["lastName"], &bob["emailVerified"]), (&json!("Builder"), &json!(false)));
    assert_eq!(link_of(&realm, bob["id"].as_str().unwrap_or_default()).await?, "bob-upstream");
    assert_eq!(broker.event("UPDATE_EMAIL").await?["details"]["context"], "IDP_REVIEW");
    let replayed =
        submit(&mut before, &page, &[("username", "other"), ("email", "other@example.org")]).await?;
    assert!(!has_code(&replayed));
    assert_eq!(user(&realm, "other").await?, Value::Null);
    Ok(())
}

#[crate::ci_test]
async fn first_login_stores_no_user_until_every_step_has_passed() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = "R idp-create-user-if-unique(require.password.update.after.registration=true), \
        C { R conditional-user-attribute(attribute_name=lastName;attribute_expected_value=Denied), R deny }, R otp";
    let realm = realm_of_flows(&keyraft, &[("firstBrokerLoginFlow", flow)]).await?;
    let broker = Broker::open(&realm, json!({})).await?;

    for _ in 0..2 {
        assert_page(
            &arrive(&broker, "mallory", json!({ "family_name": "Denied" })).await?.1,
            401,
            "Access denied",
        );
    }
    assert_eq!(user(&realm, "mallory").await?, Value::Null);
    assert_eq!(broker.event("IDENTITY_PROVIDER_FIRST_LOGIN_ERROR").await?["error"], "access_denied");

    // The second attempt skips the flow, but not the actions that it asked for.
    for _ in 0..2 {
        let (_, page) = arrive(&broker, "alice", json!({})).await?;
        assert!(page.url.path().ends_with("/required-action"), "{} {}", page.url, page.body);
    }
    let actions = user(&realm, "alice").await?["requiredActions"].to_string();
    assert!(actions.contains("UPDATE_PASSWORD") && actions.contains("CONFIGURE_TOTP"), "{actions}");

    let (_, taken) = arrive(&broker, "alice", json!({ "sub": "another" })).await?;
    assert_page(&taken, 409, "User with email alice@example.com already exists.");
    Ok(())
}

#[crate::ci_test]
async fn first_login_joins_the_providers_organization_with_an_address_of_its_domain() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("first-login-organization", json!({ "organizationsEnabled": true })).await?;
    let acme = json!({ "name": "acme", "enabled": true, "domains": [{ "name": "acme.example" }] });
    let acme = realm.create("/organizations", acme).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let path = realm.path(&format!("/organizations/{acme}/identity-providers"));
    keyraft.admin(http::Method::POST, &path, Some(json!(super::ALIAS))).await?;
    let path = realm.path(&format!("/identity-provider/instances/{}", super::ALIAS));
    let mut provider = keyraft.read(&path).await?;
    provider["config"]["kc.org.domain"] = json!("acme.example");
    keyraft.admin(http::Method::PUT, &path, Some(provider)).await?;

    let (mut agent, page) = arrive(&broker, "alice", json!({})).await?;
    assert_page(&page, 200, REVIEW);
    let page = submit(&mut agent, &page, &[]).await?;
    assert_page(&page, 200, "Email domain does not match");
    assert!(has_code(&submit(&mut agent, &page, &[("email", "alice@acme.example")]).await?));

    let members = keyraft.read(&realm.path(&format!("/organizations/{acme}/members"))).await?;
    assert_eq!(
        (&members[0]["username"], &members[0]["membershipType"]),
        (&json!("alice"), &json!("MANAGED"))
    );
    Ok(())
}
