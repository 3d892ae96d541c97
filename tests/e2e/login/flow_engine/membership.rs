//! `requiresUserMembership` holds for the logins that do not reach its step.

use anyhow::Result;
use http::Method;
use keyraft_harness::Agent;
use serde_json::json;

use super::{assert_page, has_code, realm_with, registration::register};
use crate::{federation::brokering::Broker, keyraft};

const NOT_MEMBER: &str = "not a member of any organization";

fn flow(condition: &str) -> String {
    format!(
        "A cookie, A redirector, A {{ C {{ R {condition}, A organization(requiresUserMembership=true) }} }}, A {{ R up }}"
    )
}

#[crate::ci_test]
async fn membership_is_required_of_brokered_logins_single_sign_on_and_registrations() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "organizationsEnabled": true, "registrationAllowed": true });
    let realm = realm_with(&keyraft, &[("browserFlow", &flow("configured"))], settings).await?;
    let acme = realm.create("/organizations", json!({ "name": "Acme", "alias": "acme" })).await?;
    realm.create("/organizations", json!({ "name": "Globex", "alias": "globex" })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    let mut agent = broker.agent();
    let members = realm.path(&format!("/organizations/{acme}/members"));
    assert_page(&broker.sign_in(&mut agent, &[]).await?, 403, NOT_MEMBER);
    assert_page(&register(&mut Agent::new(&keyraft), &broker.shop).await?, 403, NOT_MEMBER);

    keyraft.admin(Method::POST, &members, Some(json!(alice.id))).await?;
    assert_page(
        &broker.sign_in(&mut agent, &[("scope", "openid organization:globex")]).await?,
        403,
        "Globex",
    );
    assert!(has_code(&broker.sign_in(&mut agent, &[]).await?));
    assert!(has_code(&agent.open(&broker.shop.authorize(&[])?).await?));

    keyraft.admin(Method::DELETE, &format!("{members}/{}", alice.id), None).await?;
    assert_page(&agent.open(&broker.shop.authorize(&[])?).await?, 403, NOT_MEMBER);
    Ok(())
}

#[tokio::test]
async fn membership_is_not_required_where_a_condition_skips_the_step() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = flow("scope");
    let realm =
        realm_with(&keyraft, &[("browserFlow", &tree)], json!({ "organizationsEnabled": true })).await?;
    realm.create("/organizations", json!({ "name": "Acme" })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;

    assert!(has_code(&broker.sign_in(&mut broker.agent(), &[]).await?));
    assert_page(&broker.sign_in(&mut broker.agent(), &[("scope", "openid phone")]).await?, 403, NOT_MEMBER);
    Ok(())
}
