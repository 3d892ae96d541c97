//! The pages of an organization's administrator, and the realm's side of them in the console.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Answer, Form};
use serde_json::json;

use super::{Customer, Site, log_in};
use crate::{
    console::Console, login::flow_engine::assert_page, support::shop::Shop, tokens::eligibility::put,
};

/// Submits one of a page's forms, all of which post to the page with the same token.
pub(super) async fn post(
    agent: &mut Agent,
    page: &Answer,
    operation: &str,
    fields: &[(&str, &str)],
) -> Result<Answer> {
    let token =
        page.body.split("name=\"stateChecker\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
    let own = [("stateChecker", token.context("no form")?), ("do", operation)];
    let fields = own.iter().chain(fields).map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    agent.send(&Form { action: page.url.clone(), fields: fields.collect() }).await
}

#[crate::ci_test]
async fn organization_pages_manage_members_invitations_rules_and_tokens() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm =
        site.realm(json!({ "internationalizationEnabled": true, "supportedLocales": ["en", "de"] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let api = Customer::of(&shop, "ann", "acme").await?;
    let account = format!("{}/account/", realm.issuer());
    let mut uma = Agent::new(&site.keyraft);
    assert!(log_in(&mut uma, &account, "uma").await?.link("/organization").is_err());
    assert_eq!(uma.open(&format!("{account}organization")).await?.status, 403);
    let mut agent = Agent::new(&site.keyraft);
    let profile = log_in(&mut agent, &account, "ann").await?;
    let members = agent.open(&profile.link("/organization")?).await?;

    let editing = agent.open(&members.link("edit=uma")?).await?;
    assert_page(
        &post(&mut agent, &editing, "roles", &[("id", "uma"), ("role", "admin"), ("role", "billing")])
            .await?,
        200,
        "Administrator, billing",
    );
    let question = agent.open(&members.link("remove=sam")?).await?;
    assert_page(&question, 200, "They keep their account");
    assert!(!post(&mut agent, &question, "remove", &[("id", "sam")]).await?.body.contains("sam@"));
    assert_page(&post(&mut agent, &question, "remove", &[("id", "sam")]).await?, 200, "out of date");
    let forged = Form {
        action: members.url.clone(),
        fields: [("do", "remove"), ("id", "uma")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
    };
    assert_page(&agent.send(&forged).await?, 200, "out of date");
    assert_eq!(api.list("/members", "username").await?, ["ann", "boss", "uma"]);

    let invitations = agent.open(&members.link("view=invitations")?).await?;
    assert_page(
        &post(&mut agent, &invitations, "add", &[("value", "<b>kim")]).await?,
        400,
        "value=\"&#60;b&#62;kim\"",
    );
    assert_page(&post(&mut agent, &invitations, "add", &[("value", "kim@acme.test")]).await?, 200, "Expires");
    assert_page(
        &post(&mut agent, &invitations, "add", &[("value", "kim@acme.test")]).await?,
        409,
        "invited already",
    );

    let scim = agent.open(&members.link("view=scim")?).await?;
    assert_page(&post(&mut agent, &scim, "add", &[("value", "<i>Okta")]).await?, 200, "krscim_");
    let listed = agent.open(scim.url.as_str()).await?;
    assert!(listed.body.contains("&#60;i&#62;Okta") && !listed.body.contains("krscim_"));

    let rules = agent.open(&members.link("view=rules")?).await?;
    assert_page(
        &post(&mut agent, &rules, "save", &[("provider", "on")]).await?,
        400,
        "Activate single sign-on first",
    );
    assert_page(
        &agent.open(&members.link("view=events")?).await?,
        200,
        "The token &#60;i&#62;Okta was created.",
    );
    assert_page(&agent.open(&format!("{}?kc_locale=de", members.url)).await?, 200, "Mitglieder");
    assert_eq!(agent.open(&format!("{}?org=zeta", members.url)).await?.status, 403);
    Ok(())
}

#[tokio::test]
async fn console_switches_self_service_on_and_manages_roles_claims_rules_and_the_link() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({ "attributes": {} })).await?;
    let mut console = Console::of(&realm).await?;
    let read = async |path: &str| site.keyraft.read(&realm.path(&format!("/organizations/acme{path}"))).await;
    let [sso, domains, roles] = ["self-service.sso", "self-service.domains", "roles"]
        .map(|name| format!("attributes/keyraft.organizations.{name}"));

    console
        .submit("settings/organizations", &[(&sso, "true"), (&domains, "true"), (&roles, "billing")])
        .await?;
    console.submit("organizations/acme/members/uma/roles", &[("roles", "billing")]).await?;
    console.submit("organizations/acme/groups/north/organization-roles", &[("roles", "admin")]).await?;
    console.submit("organizations/acme/self-service/link", &[("email", "it@acme.test")]).await?;
    console
        .submit("organizations/acme/invitations/new", &[("email", "kim@acme.test"), ("roles", "admin")])
        .await?;

    assert_eq!(read("/members/uma/roles").await?["direct"], json!(["billing"]));
    assert_eq!(
        read("/groups/north").await?["attributes"],
        json!({ "keyraft.organization-roles": ["admin"] })
    );
    assert!(console.open("organizations/acme/invitations").await?.text().contains("admin"));
    assert!(console.open("organizations/acme/self-service").await?.text().contains("it@acme.test"));
    console.submit("organizations/acme/self-service/link/revoke", &[]).await?;
    assert!(read("/set-up-link").await.is_err());

    let shop = Shop::open(&realm, "shop").await?;
    console
        .submit("settings/organizations", &[("attributes/keyraft.organizations.api-clients", "shop")])
        .await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    for name in ["kept.test", "removed.test"] {
        ann.must(Method::POST, "/domains", json!({ "name": name })).await?;
    }
    console.submit("organizations/acme/sign-in-rules", &[("requireSecondFactor", "true")]).await?;
    console.submit("organizations/acme", &[("attributes", "plan = gold")]).await?;
    let unproved = console.try_submit("organizations/acme/self-service/claims/kept.test/verify", &[]).await?;
    assert!(unproved.text().contains("has no TXT record"), "{}", unproved.text());
    console.submit("organizations/acme/self-service/claims/kept.test/approve", &[]).await?;
    console.submit("organizations/acme/self-service/claims/removed.test/delete", &[]).await?;
    let stored = read("").await?;
    assert_eq!(stored["domains"][1]["name"], "kept.test");
    assert_eq!(stored["attributes"], json!({ "plan": ["gold"], "keyraft.requires-second-factor": ["true"] }));
    put(&realm, "/organizations/acme/sign-in-rules", json!({})).await?;
    assert_eq!(read("/sign-in-rules").await?["requireSecondFactor"], false);
    Ok(())
}
