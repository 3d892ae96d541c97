//! The checks of a provider's answer at the broker endpoint.

use anyhow::{Result, ensure};
use http::header::LOCATION;
use keyraft_harness::{Agent, provider::person};
use serde_json::json;
use url::Url;

use super::Broker;
use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code},
    support::shop::parameter,
};

/// Starts a login in a new browser, and returns it with the provider's answer, which it has not opened yet.
async fn answer(broker: &Broker<'_>, more: &[(&str, &str)]) -> Result<(Agent, Url)> {
    let mut agent = Agent::new(broker.realm.keyraft());
    let request = broker.sign_in(&mut agent, more).await?;
    ensure!(request.status == 0, "{request:?}");
    let answer = agent.open(request.url.as_str()).await?;
    Ok((agent, answer.url))
}

#[tokio::test]
async fn broker_answer_is_accepted_once_in_its_browser_from_its_provider() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("answers", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.add("other", json!({})).await?;
    broker.linked_person("alice").await?;
    let (mut agent, url) = answer(&broker, &[]).await?;
    let (mut stranger, _) = answer(&broker, &[]).await?;
    let state = parameter(&url, "state")?;

    assert_eq!(stranger.open(url.as_str()).await?.status, 400);
    for wrong in [
        url.as_str().replace("/broker/upstream/", "/broker/other/"),
        url.as_str().replace(&state, &format!("x{state}")),
        url.as_str().replace("state=", "other="),
        url.as_str().replace("code=", "other="),
        format!("{url}&code=second"),
    ] {
        assert_eq!(agent.open(&wrong).await?.status, 400, "{wrong}");
    }
    assert!(broker.provider.requests("/token").is_empty());

    let mut copy = agent.clone();
    assert!(has_code(&agent.open(url.as_str()).await?));
    for browser in [&mut agent, &mut copy] {
        let back = browser.open(url.as_str()).await?.url;
        assert_eq!(parameter(&back, "error_description")?, "authentication_expired");
    }
    assert_eq!(broker.provider.requests("/token").len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn broker_state_stays_short_and_a_form_post_needs_no_cookies() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("posted", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;

    let long = "s".repeat(4_000);
    let (mut agent, url) = answer(&broker, &[("state", &long), ("nonce", &long)]).await?;
    assert!(parameter(&url, "state")?.len() <= 64, "{url}");
    assert!(agent.cookies().iter().all(|(name, value)| name.len() + value.len() <= 4_096));
    assert_eq!(parameter(&agent.open(url.as_str()).await?.url, "state")?, long);
    assert!(agent.cookies().iter().all(|(name, _)| !name.contains("keyraft-broker")));

    broker.provider.script(|script| script.posts_form = true);
    for has_cookies in [true, false] {
        let mut agent = broker.agent();
        let form = broker.sign_in(&mut agent, &[]).await?.form()?;
        let back = if has_cookies {
            agent.send(&form).await?
        } else {
            let posted = keyraft.http().post(form.action.clone()).form(&form.fields).send().await?;
            assert_eq!(posted.status(), 303);
            agent.open(posted.headers()[LOCATION].to_str()?).await?
        };
        assert!(has_code(&back), "{back:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn broker_endpoint_reports_bad_tokens_and_changed_or_dead_providers() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("failures", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;

    for (claims, status) in [(json!({ "aud": "another" }), 502), (json!({ "nonce": "another" }), 400)] {
        broker.provider.script(|script| script.id_token = claims);
        assert_page(&broker.sign_in(&mut broker.agent(), &[]).await?, status, "Unexpected error");
    }
    let event = broker.event("IDENTITY_PROVIDER_LOGIN_ERROR").await?;
    assert_eq!(event["error"], "identity_provider_login_failure");
    broker.provider.sign_in_as(person("alice"));

    // A Keycloak whose own login timed out is asked again, but only once.
    let (mut agent, url) = answer(&broker, &[]).await?;
    let timed_out =
        |url: &Url| format!("{url}&error=temporarily_unavailable&error_description=authentication_expired");
    let again = agent.open(&timed_out(&url)).await?.url;
    assert!(again.as_str().starts_with(broker.provider.issuer()), "{again}");
    let url = agent.open(again.as_str()).await?.url;
    assert_page(&agent.open(&timed_out(&url)).await?, 200, "Unexpected error");

    // A socket that is bound and does not listen refuses connections, and keeps its port from others.
    let socket = tokio::net::TcpSocket::new_v4()?;
    socket.bind("127.0.0.1:0".parse()?)?;
    let dead = format!("http://{}/token", socket.local_addr()?);
    for (change, status, text) in [
        (json!({ "enabled": false }), 404, "Could not find an identity provider"),
        (json!({ "linkOnly": true }), 400, "Could not send authentication request"),
        (json!({ "displayName": "Corp", "config": { "tokenUrl": dead } }), 502, "Corp is not answering"),
    ] {
        broker.configure(json!({})).await?;
        let (mut agent, url) = answer(&broker, &[]).await?;
        broker.configure(change).await?;
        assert_page(&agent.open(url.as_str()).await?, status, text);
    }
    Ok(())
}

#[crate::ci_test]
async fn unproven_entra_address_keeps_the_users_own_verification() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("entra-email", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let issuers = format!("{0},{0}/{{tenantid}}", broker.provider.issuer());
    broker
        .configure(json!({ "trustEmail": true, "config": { "syncMode": "FORCE", "issuer": issuers } }))
        .await?;
    let path = format!("/users/{}", broker.linked_person("alice").await?.id);

    for (mut claims, stays_verified) in [
        (json!({ "email": "own@example.com" }), true),
        (json!({ "email": "own@example.com", "email_verified": false }), false),
        (json!({ "email": "other@example.com" }), false),
    ] {
        crate::tokens::eligibility::put(
            &realm,
            &path,
            json!({ "email": "own@example.com", "emailVerified": true }),
        )
        .await?;
        claims["sub"] = "alice-upstream".into();
        broker.provider.sign_in_as(claims.clone());
        let back = broker.sign_in(&mut broker.agent(), &[]).await?;
        assert_eq!(broker.id_claims(&back).await?["email_verified"], stays_verified, "{claims}");
    }
    Ok(())
}

#[crate::ci_test]
async fn broker_reads_userinfo_in_its_declared_character_set() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("latin", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.provider.script(|script| {
        script.answers_in_latin_1 = true;
        script.user_info = json!({"family_name": "Müller"});
        script.id_token = json!({"family_name": null});
    });

    let back = broker.sign_in(&mut broker.agent(), &[]).await?;

    assert_eq!(broker.id_claims(&back).await?["family_name"], "Müller");
    Ok(())
}
