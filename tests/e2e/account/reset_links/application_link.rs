//! An application's own link to `login-actions/reset-credentials`.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Answer, Mailbox, Realm};
use serde_json::json;
use url::Url;

use super::realm_with;
use crate::{
    keyraft,
    oidc::client_policies::enforce,
    support::shop::{REDIRECT, Shop, parameter},
    tokens::eligibility::put,
};

const HOME: &str = "http://127.0.0.1:9/home";

fn link(realm: &Realm<'_>, query: &[(&str, &str)]) -> Result<String> {
    Ok(Url::parse_with_params(&format!("{}/login-actions/reset-credentials", realm.issuer()), query)?.into())
}

/// Resets the password of a new user in one browser, and returns the last answer.
async fn reset(
    agent: &mut Agent,
    realm: &Realm<'_>,
    mailbox: &Mailbox,
    query: &[(&str, &str)],
) -> Result<Answer> {
    let number = mailbox.all().len();
    let person = realm.person(&format!("user{number}")).await?;
    let mut form = agent.open(&link(realm, query)?).await?.form()?;
    form.fill("username", &person.name);
    let sent = agent.send(&form).await?;
    assert!(sent.body.contains("You should receive an email"), "{}", sent.body);

    let mut form = agent.open(&mailbox.get(number).await?.link()?).await?.form()?;
    form.fill("password-new", "a new long password");
    agent.send(&form).await
}

async fn assert_ends_signed_out(
    agent: &mut Agent,
    done: &Answer,
    other: &Shop<'_>,
    back: &str,
) -> Result<()> {
    assert!(done.body.contains("Your account has been updated."), "{done:?}");
    assert_eq!(done.link("127.0.0.1:9")?, back);

    let silent = agent.open(&other.authorize(&[("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    Ok(())
}

#[crate::ci_test]
async fn reset_link_of_a_client_ends_at_its_home_url_and_needs_no_account_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "baseUrl": HOME, "name": "The Shop" })).await?;
    let account = keyraft.read(&realm.path("/clients?clientId=account")).await?;
    let path = format!("/clients/{}", account[0]["id"].as_str().unwrap_or_default());
    put(&realm, &path, json!({ "enabled": false })).await?;
    let mut agent = Agent::new(&keyraft);

    let done = reset(&mut agent, &realm, &mailbox, &[("client_id", "shop")]).await?;

    assert!(done.body.contains("Back to The Shop"), "{}", done.body);
    assert_ends_signed_out(&mut agent, &done, &shop, HOME).await
}

#[crate::ci_test]
async fn reset_link_with_a_redirect_uri_returns_there_with_a_code_after_any_consent() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    Shop::open_with(&realm, "asking", json!({ "consentRequired": true })).await?;
    let query = |client_id| [("client_id", client_id), ("redirect_uri", REDIRECT)];

    let back = reset(&mut Agent::new(&keyraft), &realm, &mailbox, &query("shop")).await?;
    let asked = reset(&mut Agent::new(&keyraft), &realm, &mailbox, &query("asking")).await?;

    assert!(back.url.as_str().starts_with(REDIRECT), "{back:?}");
    assert_eq!(shop.redeem(&parameter(&back.url, "code")?).await?.status, 200);
    assert!(asked.form()?.action.path().ends_with("/consent"), "{asked:?}");
    Ok(())
}

#[crate::ci_test]
async fn reset_link_gives_no_code_or_session_to_a_client_that_demands_more() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak skips the client's requirements
    }
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let other = Shop::open(&realm, "other").await?;

    for (client_id, settings) in [
        ("pkce", json!({ "attributes": { "pkce.code.challenge.method": "S256" } })),
        ("par", json!({ "attributes": { "require.pushed.authorization.requests": "true" } })),
        ("object", json!({ "attributes": { "request.object.required": "request only" } })),
        ("no-flow", json!({ "standardFlowEnabled": false })),
        ("bearer", json!({ "bearerOnly": true })),
        ("saml", json!({ "protocol": "saml" })),
    ] {
        Shop::open_with(&realm, client_id, settings).await?;
        let mut agent = Agent::new(&keyraft);
        let query = [("client_id", client_id), ("redirect_uri", REDIRECT)];
        let done = reset(&mut agent, &realm, &mailbox, &query).await?;
        assert_ends_signed_out(&mut agent, &done, &other, REDIRECT).await?;
    }

    enforce(&realm, "pkce-enforcer", json!({})).await?;
    let query = [("client_id", "other"), ("redirect_uri", REDIRECT)];
    let done = reset(&mut Agent::new(&keyraft), &realm, &mailbox, &query).await?;
    assert_eq!((done.status, done.link("127.0.0.1:9")?), (200, REDIRECT.to_owned()));
    Ok(())
}

#[tokio::test]
async fn reset_is_no_way_round_the_browser_flow_of_a_client() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak issues a code
    }
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let path = realm.path("/authentication/flows");
    keyraft.admin(Method::POST, &format!("{path}/browser/copy"), Some(json!({ "newName": "own" }))).await?;
    let flows = keyraft.read(&path).await?;
    let own = flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "own");
    let overrides = json!({ "browser": own.context("no flow")?["id"] });
    Shop::open_with(&realm, "shop", json!({ "authenticationFlowBindingOverrides": overrides })).await?;
    let mut agent = Agent::new(&keyraft);

    let page =
        reset(&mut agent, &realm, &mailbox, &[("client_id", "shop"), ("redirect_uri", REDIRECT)]).await?;

    assert!(parameter(&page.url, "code").is_err(), "{page:?}");
    let mut form = page.form()?;
    form.fill("password", "a new long password");
    assert!(parameter(&agent.send(&form).await?.url, "code").is_ok());
    Ok(())
}

#[crate::ci_test]
async fn reset_without_a_request_cannot_become_a_login_or_return_to_a_removed_uri() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak shows its login page
    }
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({ "registrationAllowed": true })).await?;
    let settings = json!({ "baseUrl": HOME, "attributes": { "pkce.code.challenge.method": "S256" } });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&link(&realm, &[("client_id", "shop"), ("redirect_uri", REDIRECT)])?).await?;
    let back = page.link("login-actions/authenticate")?;

    for endpoint in ["authenticate", "registration", "restart"] {
        let url = back.replace("/authenticate", &format!("/{endpoint}"));
        assert_eq!(agent.open(&url).await?.url.as_str(), REDIRECT, "{endpoint}");
    }

    // In an ordinary login, the URL of an expired step shows the password form.
    assert_eq!(agent.open(&format!("{back}&execution=expired")).await?.url.as_str(), REDIRECT);

    put(&realm, &format!("/clients/{}", shop.uuid), json!({ "redirectUris": [HOME] })).await?;
    assert_eq!(agent.open(&back).await?.url.as_str(), HOME);
    Ok(())
}

#[crate::ci_test]
async fn reset_link_is_refused_for_a_wrong_client_or_redirect_uri() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    Shop::open(&realm, "shop").await?;
    Shop::open_with(&realm, "closed", json!({ "enabled": false })).await?;

    for (query, message) in [
        (&[("client_id", "absent")][..], "Client not found."),
        (&[("client_id", "closed")], "Client disabled."),
        (&[("client_id", "shop"), ("redirect_uri", HOME)], "Invalid parameter: redirect_uri"),
        (&[("redirect_uri", REDIRECT)], "Missing parameters: client_id"),
    ] {
        let page = Agent::new(&keyraft).open(&link(&realm, query)?).await?;
        assert!(page.status == 400 && page.body.contains(message), "{query:?}: {page:?}");
    }
    Ok(())
}
