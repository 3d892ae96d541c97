//! The artifact binding, in both directions.

use std::sync::{Arc, OnceLock};

use anyhow::{Context as _, Result};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::Method;
use keyraft_harness::{
    Agent, Keyraft, Person,
    saml::{self, Listener, Message, SUCCESS, ServiceProvider, complete_login, soap_envelope},
};
use serde_json::json;
use url::Url;

use super::sso::change;
use crate::{
    in_process, keyraft, login::flow_engine::realm_with, storage::raft_command_counts::Counted,
    support::shop::parameter,
};

/// Sends an `ArtifactResolve`, and returns the envelope with the response.
pub(super) async fn resolve(
    keyraft: &Keyraft,
    from: &ServiceProvider,
    artifact: &str,
    is_signed: bool,
) -> Result<Message> {
    let url = format!("{}/resolve", from.endpoint);
    let content = format!("<samlp:Artifact>{artifact}</samlp:Artifact>");
    let request = saml::message("ArtifactResolve", &from.entity_id, &url, "", &content);
    let body = soap_envelope(&if is_signed { from.keys.sign(&request)? } else { request.clone() });
    let response = keyraft.http().post(url).header("content-type", "text/xml").body(body).send().await?;
    let response = Message::from_xml(response.error_for_status()?.text().await?);
    assert_eq!(response.attribute("ArtifactResponse", "InResponseTo"), Some(Message::from_xml(request).id()));
    Ok(response)
}

#[tokio::test]
async fn artifact_is_resolved_once_by_its_client_and_only_a_login_writes() -> Result<()> {
    let server = Counted::start().await?;
    let keyraft = &server.keyraft;
    let realm = keyraft.realm("artifacts", json!({})).await?;
    let attributes = json!({
        "saml.artifact.binding": "true", "saml.force.post.binding": "false", "saml.assertion.signature": "true",
        "saml_artifact_binding_url": "https://wiki.example/artifact",
    });
    let wiki = ServiceProvider::create(&realm, "wiki", attributes, json!({})).await?;
    let blog = ServiceProvider::create(&realm, "blog", json!({}), json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(keyraft);
    let request = |attributes| wiki.redirect(&wiki.authn_request(attributes, ""), Some("back"));

    let passive = server.writes(0, "passive request", agent.open(&request(r#"IsPassive="true""#)?)).await?;
    assert_eq!(Message::of(&passive)?.status(), ["Responder", "NoPassive"]);
    let page = server.writes(0, "login page", agent.open(&request("")?)).await?;
    let back = server.writes(2, "login", complete_login(&mut agent, page, &alice)).await?;
    assert_eq!((back.url.path(), parameter(&back.url, "RelayState")?.as_str()), ("/artifact", "back"));
    let artifact = parameter(&back.url, "SAMLart")?;

    for (from, is_signed) in [(&blog, true), (&wiki, false)] {
        let empty = server.writes(0, "refusal", resolve(keyraft, from, &artifact, is_signed)).await?;
        assert_eq!((empty.status(), empty.text("NameID")), (vec!["Success".to_owned()], None));
    }
    assert_eq!(resolve(keyraft, &wiki, "AAAA", true).await?.status(), ["RequestDenied"]);
    let attempts = (0..4).map(|_| resolve(keyraft, &wiki, &artifact, true));
    let mut responses = futures::future::try_join_all(attempts).await?;
    responses.retain(|response| response.text("NameID").as_deref() == Some("alice"));
    assert_eq!(responses.len(), 1);
    assert_eq!(responses[0].signed(), ["ArtifactResponse", "Assertion"]);
    assert_eq!(
        server.writes(0, "replay", resolve(keyraft, &wiki, &artifact, true)).await?.text("NameID"),
        None
    );
    server.writes(1, "login by POST", blog.sign_in(&mut agent, &alice)).await?;

    change(&realm, &wiki, json!({ "attributes": { "saml.force.post.binding": "true" } })).await?;
    let form = agent.open(&request("")?).await?.form()?;
    let (_, artifact) = form.fields.iter().find(|(name, _)| name == "SAMLart").context("no artifact")?;
    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;
    assert_eq!(resolve(keyraft, &wiki, artifact, true).await?.text("NameID"), None, "its session has ended");
    Ok(())
}

/// Signs a person in, accepting a consent page if there is one, and returns the artifact.
async fn next_artifact(agent: &mut Agent, provider: &ServiceProvider, person: &Person) -> Result<String> {
    let page = agent.open(&provider.redirect(&provider.authn_request("", ""), None)?).await?;
    let mut answer = complete_login(agent, page, person).await?;
    if let Ok(mut consent) = answer.form() {
        consent.fields.retain(|(name, _)| name != "cancel");
        answer = agent.send(&consent).await?;
    }
    parameter(&answer.url, "SAMLart")
}

#[crate::ci_test]
async fn artifact_is_refused_once_the_access_of_its_login_has_ended() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("ended-artifacts", json!({ "accessCodeLifespan": 600 })).await?;
    let staff = realm.create("/groups", json!({ "name": "staff" })).await?;
    let attributes = json!({
        "saml.artifact.binding": "true", "saml.force.post.binding": "false",
        "saml_artifact_binding_url": "https://wiki.example/artifact", "keyraft.access.groups": "/staff",
    });
    let wiki =
        ServiceProvider::create(&realm, "wiki", attributes, json!({ "consentRequired": true })).await?;
    let blog = ServiceProvider::create(&realm, "blog", json!({}), json!({})).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"] })).await?;
    let user = realm.path(&format!("/users/{}", alice.id));
    let name_in =
        async |artifact: &str| anyhow::Ok(resolve(&keyraft, &wiki, artifact, true).await?.text("NameID"));

    // The other client keeps the user session alive when the consent is revoked.
    let mut agent = Agent::new(&keyraft);
    blog.sign_in(&mut agent, &alice).await?;
    let revoked = next_artifact(&mut agent, &wiki, &alice).await?;
    keyraft.admin(Method::DELETE, &format!("{user}/consents/https%3A%2F%2Fwiki.example"), None).await?;
    let later = next_artifact(&mut agent, &wiki, &alice).await?;
    assert_eq!(name_in(&revoked).await?, None, "a later login does not revive it");
    assert_eq!(name_in(&later).await?.as_deref(), Some("alice"));

    let artifact = next_artifact(&mut agent, &wiki, &alice).await?;
    keyraft.admin(Method::DELETE, &format!("{user}/groups/{staff}"), None).await?;
    assert_eq!(name_in(&artifact).await?, None, "the user may not use the client");

    keyraft.admin(Method::PUT, &format!("{user}/groups/{staff}"), None).await?;
    let artifact = next_artifact(&mut agent, &wiki, &alice).await?;
    keyraft.admin(Method::PUT, &user, Some(json!({ "enabled": false }))).await?;
    assert_eq!(name_in(&artifact).await?, None, "the user is disabled");
    Ok(())
}

#[crate::ci_test]
async fn artifact_of_a_members_only_client_stays_refused_when_its_user_rejoins() -> Result<()> {
    const FLOW: &str =
        "A cookie, A { C { R configured, A organization(requiresUserMembership=true) } }, A { R up }";
    let keyraft = in_process(&[]).await?;
    let realm =
        realm_with(&keyraft, &[("browserFlow", FLOW)], json!({ "organizationsEnabled": true })).await?;
    let acme = realm.create("/organizations", json!({ "name": "Acme" })).await?;
    let members = realm.path(&format!("/organizations/{acme}/members"));
    let attributes = json!({
        "saml.artifact.binding": "true", "saml.force.post.binding": "false",
        "saml_artifact_binding_url": "https://wiki.example/artifact",
    });
    let wiki = ServiceProvider::create(&realm, "wiki", attributes, json!({})).await?;
    let alice = realm.person("alice").await?;
    keyraft.admin(Method::POST, &members, Some(json!(alice.id))).await?;
    let mut agent = Agent::new(&keyraft);

    // With several rounds, the user rejoins at least once within the second in which the artifact was issued.
    for _ in 0..4 {
        let ended = next_artifact(&mut agent, &wiki, &alice).await?;
        keyraft.admin(Method::DELETE, &format!("{members}/{}", alice.id), None).await?;
        keyraft.admin(Method::POST, &members, Some(json!(alice.id))).await?;
        let later = next_artifact(&mut agent, &wiki, &alice).await?;

        assert_eq!(resolve(&keyraft, &wiki, &ended, true).await?.text("NameID"), None);
        assert_eq!(resolve(&keyraft, &wiki, &later, true).await?.text("NameID").as_deref(), Some("alice"));
    }
    Ok(())
}

#[crate::ci_test]
async fn authn_request_is_fetched_for_an_artifact_and_needs_a_signature() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("fetched", json!({})).await?;
    let provider = Arc::new(OnceLock::<ServiceProvider>::new());
    let known = Arc::clone(&provider);
    // The path says what is signed, and whether the response answers the request.
    let listener = Listener::start(move |call| {
        let Some(wiki) = known.get() else { return String::new() };
        let sign = |xml: String, part: &str| {
            if call.path.contains(part) { wiki.keys.sign(&xml).unwrap_or_default() } else { xml }
        };
        let id = if call.path.contains("stale") { saml::new_id() } else { call.message().id() };
        let content = [saml::status(SUCCESS), sign(wiki.authn_request("", ""), "inner")].concat();
        soap_envelope(&sign(
            wiki.message("ArtifactResponse", &format!(r#"InResponseTo="{id}""#), &content),
            "outer",
        ))
    })
    .await?;
    let created = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let wiki = provider.get_or_init(|| created);
    let alice = realm.person("alice").await?;
    let client = keyraft.read(&realm.path(&format!("/clients/{}", wiki.id))).await?;
    let source =
        client["attributes"]["saml.artifact.binding.identifier"].as_str().context("no identifier")?;
    let artifact = STANDARD.encode([&[0, 4, 0, 0][..], &STANDARD.decode(source)?, &[7; 20]].concat());
    let url =
        Url::parse_with_params(&wiki.endpoint, [("SAMLart", artifact.as_str()), ("RelayState", "back")])?;
    let mut agent = Agent::new(&keyraft);

    for (path, refusal) in [
        ("none", Some("Invalid requester")),
        ("outer-stale", Some("Unable to resolve artifact.")),
        ("inner", None),
        ("outer", None),
    ] {
        let service = format!("{}/{path}", listener.url);
        change(&realm, wiki, json!({ "attributes": { "saml_artifact_resolution_service_url": service } }))
            .await?;
        let page = agent.open(url.as_str()).await?;
        if let Some(sentence) = refusal {
            assert!(page.status == 400 && page.body.contains(sentence), "{path}: {}", page.body);
            continue;
        }
        let response = Message::of(&complete_login(&mut agent, page, &alice).await?)?;
        assert_eq!(
            (response.text("NameID").as_deref(), response.relay_state.as_deref()),
            (Some("alice"), Some("back"))
        );
    }
    let call = listener.calls()[0].message();
    assert_eq!((call.text("Issuer"), call.text("Artifact")), (Some(realm.issuer()), Some(artifact)));
    assert_eq!(call.signed(), ["ArtifactResolve"]);
    Ok(())
}
