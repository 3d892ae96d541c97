//! A customer's invitations: their roles, and what they neither reveal nor hand over.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer};
use serde_json::{Value, json};

use super::{Customer, Site, asserted, browser, log_in};
use crate::{
    login::flow_engine::{assert_page, submit},
    support::shop::{SECRET, Shop},
    tokens::eligibility::put,
};

async fn invite(customer: &Customer<'_>, email: &str, roles: Value) -> Result<()> {
    customer.must(Method::POST, "/invitations", json!({ "email": email, "roles": roles })).await.map(drop)
}

/// Returns whether the member with this address is managed, and their roles.
async fn membership(customer: &Customer<'_>, email: &str) -> Result<Value> {
    let found = customer.get(&format!("/members?search={email}")).await?;
    Ok(json!([found[0]["managed"], found[0]["roles"]]))
}

/// Opens the link of an existing user's invitation, and confirms it.
async fn accept(agent: &mut Agent, link: &str) -> Result<Answer> {
    let page = agent.open(link).await?;
    if page.status == 200 { agent.open(&page.link("action-token")?).await } else { Ok(page) }
}

#[crate::ci_test]
async fn invitation_gives_its_roles_and_manages_only_an_address_in_the_domains() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;

    for (name, email, is_managed) in [("kim", "kim@acme.test", true), ("guest", "guest@zeta.test", false)] {
        invite(&ann, email, json!(["billing"])).await?;
        let id = &ann.list("/invitations", "id").await?[0];
        ann.must(Method::POST, &format!("/invitations/{id}/resend"), Value::Null).await?;
        let mut agent = Agent::new(&site.keyraft);
        let form = agent.open(&site.last_link()?).await?;
        let values = [
            ("username", name),
            ("firstName", "A"),
            ("lastName", "B"),
            ("password", SECRET),
            ("password-confirm", SECRET),
        ];
        submit(&mut agent, &form, &values).await?;

        assert_eq!(membership(&ann, email).await?, json!([is_managed, ["billing"]]), "{email}");
    }
    Ok(())
}

#[crate::ci_test]
async fn invitation_does_not_show_whether_its_address_has_an_account() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;

    let mut seen = Vec::new();
    for email in ["zed@zeta.test", "zoe@zeta.test"] {
        let mut answers = Vec::new();
        for _ in 0..2 {
            answers.push(format!(
                "{:?}",
                ann.call(Method::POST, "/invitations", json!({ "email": email })).await?
            ));
        }
        let mut listed = ann.get("/invitations").await?[0].take();
        let id = listed["id"].take();
        ann.must(Method::DELETE, &format!("/invitations/{}", id.as_str().unwrap_or_default()), Value::Null)
            .await?;
        answers.extend(listed.as_object().into_iter().flat_map(|fields| fields.keys().cloned()));
        for id in [&email[..3], email] {
            answers.push(format!(
                "{:?}",
                ann.call(Method::DELETE, &format!("/members/{id}"), Value::Null).await?
            ));
            answers.push(format!(
                "{:?}",
                ann.call(Method::PUT, &format!("/members/{id}/roles"), json!([])).await?
            ));
        }
        seen.push(answers);
    }
    assert_eq!(seen[0], seen[1]);
    assert_eq!(ann.list("/events", "type").await?, ["invitation-revoked", "invitation-sent"].repeat(2));
    Ok(())
}

#[crate::ci_test]
async fn invitation_to_an_unverified_address_needs_the_accounts_session() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let zed = Customer::of(&shop, "zed", "zeta").await?;
    put(&realm, "/users/uma", json!({ "emailVerified": false })).await?;
    let mut agent = Agent::new(&site.keyraft);
    invite(&zed, "uma@acme.test", json!([])).await?;
    assert_page(&accept(&mut agent, &site.last_link()?).await?, 403, "Sign in to the invited account");
    let plain = &zed.list("/invitations", "id").await?[0];
    zed.must(Method::DELETE, &format!("/invitations/{plain}"), Value::Null).await?;
    invite(&zed, "uma@acme.test", json!(["admin"])).await?;

    assert_page(&accept(&mut agent, &site.last_link()?).await?, 403, "Sign in to the invited account");

    log_in(&mut agent, &shop.authorize(&[])?, "uma").await?;
    accept(&mut agent, &site.last_link()?).await?;
    assert_eq!(membership(&zed, "uma@acme.test").await?, json!([false, ["admin"]]));
    Ok(())
}

#[crate::ci_test]
async fn invitee_in_a_domain_with_single_sign_on_joins_at_the_provider() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    invite(&ann, "kim@acme.test", json!(["editor"])).await?;
    provider.sign_in_as(asserted("kim@acme.test"));

    let arrived = browser(&shop, &provider).open(&site.last_link()?).await?;

    assert_page(&arrived, 200, "kim@acme.test");
    assert_eq!(membership(&ann, "kim@acme.test").await?, json!([true, ["editor"]]));
    assert_eq!(ann.get("/invitations").await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn customer_adds_no_member_or_invitation_beyond_the_limits() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    let directory = ann.directory().await?;
    let limit = |max: &str| json!({ "keyraft.organizations.max-members": max, "keyraft.abuseLimits.invitationsPerOrganization": "off" });
    super::set_attributes(&realm, limit("4")).await?;

    assert_eq!(
        ann.call(Method::POST, "/invitations", json!({ "email": "a@acme.test" })).await?.refusal(),
        (400, "limit_reached")
    );
    assert_eq!(directory.create("b@acme.test", "b@acme.test").await?.status, 400);
    assert!(!crate::login::flow_engine::has_code(
        &super::single_sign_on(&shop, &provider, "acme", asserted("c@acme.test")).await?
    ));

    super::set_attributes(&realm, limit("5")).await?;
    for number in 0..=200 {
        let sent =
            ann.call(Method::POST, "/invitations", json!({ "email": format!("{number}@x.test") })).await?;
        assert_eq!(sent.refusal(), if number < 200 { (204, "") } else { (400, "limit_reached") }, "{number}");
    }
    Ok(())
}

#[crate::ci_test]
async fn unused_invitation_ends_when_its_invitee_is_removed_or_deleted() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;

    for (name, parent) in [("kim", "/organizations/acme/members"), ("lee", "/users")] {
        let email = format!("{name}@acme.test");
        invite(&ann, &email, json!(["admin"])).await?;
        let id = realm.create("/users", json!({"username": name, "email": email, "enabled": true})).await?;
        site.keyraft.admin(Method::POST, &realm.path("/organizations/acme/members"), Some(json!(id))).await?;
        site.keyraft.admin(Method::DELETE, &realm.path(&format!("{parent}/{id}")), None).await?;

        assert_eq!(ann.get("/invitations").await?, json!([]), "{parent}");
    }
    Ok(())
}
