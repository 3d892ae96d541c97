//! Stale login forms, and the content of error responses.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Answer};
use serde_json::json;
use url::Url;

use crate::{
    keyraft,
    login::page::try_password,
    support::shop::{Shop, parameter},
};

#[crate::ci_test]
async fn form_of_an_earlier_step_continues_to_the_same_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("stale", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let first = agent.open(&shop.authorize(&[("state", "the basket")])?).await?;
    let asked = try_password(&mut agent, &first, "alice", &alice.password).await?;
    assert!(asked.form()?.has("otp"), "{}", asked.body);

    // Back in the browser's history, and the first form once more.
    let stale = try_password(&mut agent, &first, "alice", &alice.password).await?;

    assert!(stale.body.contains("Action expired."), "{} {}", stale.status, stale.body);
    assert!(stale.form()?.has("otp"), "not where it had come to: {}", stale.body);
    let restarted = agent.open(&stale.link("restart")?).await?;
    assert_eq!(
        restarted.url.path(),
        "/realms/stale/login-actions/authenticate",
        "its address is the login's"
    );
    let back = agent.sign_in(restarted.url.as_str(), &alice).await?;
    assert_eq!(parameter(&back, "state")?, "the basket");
    assert!(shop.redeem(&parameter(&back, "code")?).await?.text("access_token").is_ok());
    Ok(())
}

#[crate::ci_test]
async fn form_without_cookies_reports_it_and_continues_to_the_same_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("lost", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let page = Agent::new(&keyraft).open(&shop.authorize(&[("state", "the basket")])?).await?;

    let mut another = Agent::new(&keyraft);
    let lost = try_password(&mut another, &page, "alice", &alice.password).await?;

    assert_eq!(lost.status, 400, "{}", lost.body);
    let back = another.sign_in(&lost.link("restart")?, &alice).await?;
    assert_eq!(parameter(&back, "state")?, "the basket");
    Ok(())
}

/// Returns an error page's message and advice, without URLs that contain the request.
fn refusal_on(page: &Answer) -> Result<String> {
    let alert = page.body.split("role=\"alert\"").nth(1).and_then(|rest| rest.split("</div>").next());
    alert.map(str::to_owned).with_context(|| format!("no refusal: {} {}", page.status, page.body))
}

#[tokio::test]
async fn error_response_names_what_to_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("named", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    // By redirect, the client gets the invalid parameter or its allowed values.
    for (name, value, says) in [
        ("scope", "openid nope", "nope"),
        ("max_age", "soon", "max_age"),
        ("response_mode", "letter", "response_mode"),
        ("code_challenge_method", "S512", "code_challenge"),
        ("request", "a.b.c", "request"),
    ] {
        let url = Url::parse(&shop.authorize(&[(name, value)])?)?;
        let answer = Agent::new(&keyraft).open(url.as_str()).await?;
        let told = if answer.status == 0 {
            parameter(&answer.url, "error_description")?
        } else {
            assert_eq!(answer.status, 400, "{name}={value}");
            refusal_on(&answer)?
        };
        assert!(told.to_lowercase().contains(says), "{name}={value}: {told}");
    }
    // At the token endpoint.
    for (form, says) in [
        (vec![], "grant_type"),
        (vec![("grant_type", "password"), ("password", "x")], "username"),
        (vec![("grant_type", "refresh_token")], "refresh token"),
        (vec![("grant_type", "authorization_code")], "code"),
        (vec![("grant_type", "client_credentials"), ("scope", "nope")], "nope"),
        (vec![("grant_type", "client_credentials"), ("grant_type", "client_credentials")], "duplicated"),
        (vec![("grant_type", "guess")], "grant_type"),
    ] {
        let answer = shop.token(&form).await?;
        let said = answer.text("error_description")?.to_lowercase();
        assert!((400..500).contains(&answer.status) && said.contains(says), "{form:?}: {said}");
    }
    Ok(())
}

#[crate::ci_test]
async fn old_form_is_checked_against_the_current_client_settings() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("since", json!({})).await?;
    let alice = realm.person("alice").await?;
    for (name, change, status) in [
        ("moved", json!({ "redirectUris": ["https://new.example/back"] }), 400),
        ("pkce", json!({ "attributes": { "pkce.code.challenge.method": "S256" } }), 0),
        (
            "level",
            json!({ "attributes": { "acr.loa.map": r#"{"gold":2}"#, "minimum.acr.value": "gold" } }),
            0,
        ),
    ] {
        let shop = Shop::open(&realm, name).await?;
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[])?).await?;

        keyraft.admin(Method::PUT, &realm.path(&format!("/clients/{}", shop.uuid)), Some(change)).await?;
        let answer = try_password(&mut agent, &page, "alice", &alice.password).await?;

        assert_eq!(answer.status, status, "{name}: {}", answer.url);
        assert!(parameter(&answer.url, "code").is_err(), "{name}: {}", answer.url);
    }
    Ok(())
}

#[crate::ci_test]
async fn realm_that_requires_https_accepts_no_password_over_http() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("plain", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;

    realm.change(json!({ "sslRequired": "all" })).await?;
    let refused = try_password(&mut agent, &page, "alice", &alice.password).await?;

    assert_eq!(refused.status, 400);
    assert!(refused.body.contains("HTTPS required"), "{}", refused.body);
    Ok(())
}
