//! Password reset, registration, required actions and consent for a SAML client.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Answer, Mailbox,
    saml::{Message, ServiceProvider},
};
use serde_json::json;

use crate::keyraft;

const HOME: &str = "https://wiki.example/home";

/// Opens the login page, and returns it with the id of the request.
async fn start(agent: &mut Agent, sp: &ServiceProvider) -> Result<(Answer, String)> {
    let request = sp.authn_request("", "");
    let page = agent.open(&sp.redirect(&request, Some("back"))?).await?;
    Ok((page, Message::from_xml(request).id()))
}

async fn submit(agent: &mut Agent, page: &Answer, fields: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| !name.starts_with("cancel"));
    for (name, value) in fields {
        assert!(form.has(name), "{name}: {page:?}");
        form.fill(name, value);
    }
    agent.send(&form).await
}

fn assert_response(answer: &Answer, request_id: &str, name: &str) -> Result<()> {
    let response = Message::of(answer)?;
    assert_eq!(response.attribute("Response", "InResponseTo").as_deref(), Some(request_id));
    assert_eq!(response.text("NameID").as_deref(), Some(name));
    assert_eq!(response.relay_state.as_deref(), Some("back"));
    Ok(())
}

#[tokio::test]
async fn saml_request_survives_a_password_reset_and_emailed_links_lead_back_to_the_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = keyraft.realm("saml-reset", settings).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({ "baseUrl": HOME })).await?;

    for (number, name) in ["alice", "bob"].into_iter().enumerate() {
        realm.person(name).await?;
        let mut agent = Agent::new(&keyraft);
        let (page, id) = start(&mut agent, &wiki).await?;
        let page = agent.open(&page.link("reset-credentials")?).await?;
        submit(&mut agent, &page, &[("username", name)]).await?;
        let is_same_browser = name == "alice";
        if !is_same_browser {
            agent = Agent::new(&keyraft);
        }
        let page = agent.open(&mailbox.get(number).await?.link()?).await?;
        let done = submit(&mut agent, &page, &[("password-new", "another long password")]).await?;
        if is_same_browser {
            assert_response(&done, &id, name)?;
        } else {
            assert_eq!(done.link("wiki.example")?, HOME);
        }
    }

    let carol = realm.person("carol").await?;
    let mut agent = Agent::new(&keyraft);
    let path = format!("/users/{}/execute-actions-email?client_id={}", carol.id, wiki.entity_id);
    keyraft.admin(Method::PUT, &realm.path(&path), Some(json!(["UPDATE_PASSWORD"]))).await?;
    let page = agent.open(&mailbox.get(2).await?.link()?).await?;
    let page = agent.open(&page.link("action-token")?).await?;
    let done = submit(&mut agent, &page, &[("password-new", "another long password")]).await?;
    assert_eq!(done.link("wiki.example")?, HOME);
    Ok(())
}

#[crate::ci_test]
async fn saml_response_follows_registration_required_actions_and_consent() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-actions", json!({ "registrationAllowed": true })).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({ "consentRequired": true })).await?;

    let mut agent = Agent::new(&keyraft);
    let (page, id) = start(&mut agent, &wiki).await?;
    let page = agent.open(&page.link("registration")?).await?;
    let fields = [
        ("username", "bob"),
        ("password", "a long password"),
        ("email", "bob@example.test"),
        ("firstName", "Bob"),
        ("lastName", "Baker"),
    ];
    let consent = submit(&mut agent, &page, &fields).await?;
    assert_response(&submit(&mut agent, &consent, &[("accept", "")]).await?, &id, "bob")?;
    let (remembered, id) = start(&mut agent, &wiki).await?;
    assert_response(&remembered, &id, "bob")?;

    let alice = realm.person_with("alice", json!({ "requiredActions": ["UPDATE_PASSWORD"] })).await?;
    let mut agent = Agent::new(&keyraft);
    let (page, id) = start(&mut agent, &wiki).await?;
    let page =
        submit(&mut agent, &page, &[("username", "alice"), ("password", alice.password.as_str())]).await?;
    let consent = submit(&mut agent, &page, &[("password-new", "another long password")]).await?;
    assert_response(&submit(&mut agent, &consent, &[("accept", "")]).await?, &id, "alice")
}
