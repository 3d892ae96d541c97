//! The sessions that a `LogoutRequest` may end, and the requests and responses that are refused.

use anyhow::Result;
use http::header;
use keyraft_harness::{
    Agent,
    saml::{Keys, Message, ServiceProvider, redirect_url, soap_envelope, time},
};
use serde_json::json;

use super::{event, provider, send, sessions};
use crate::keyraft;

const UNKNOWN: [&str; 2] = ["Requester", "UnknownPrincipal"];

fn request(sp: &ServiceProvider, attributes: &str, name: &str, index: Option<&str>) -> String {
    let index = index.map_or_default(|index| format!("<samlp:SessionIndex>{index}</samlp:SessionIndex>"));
    sp.message("LogoutRequest", attributes, &format!("<saml:NameID>{name}</saml:NameID>{index}"))
}

fn index_of(login: &Message) -> String {
    login.attribute("AuthnStatement", "SessionIndex").unwrap_or_default()
}

async fn unsigned(
    agent: &mut Agent,
    sp: &ServiceProvider,
    name: &str,
    index: Option<&str>,
) -> Result<Vec<String>> {
    let url = redirect_url(&sp.endpoint, &request(sp, "", name, index), None, None)?;
    Ok(Message::of(&agent.open(&url).await?)?.status())
}

#[crate::ci_test]
async fn unsigned_saml_logout_ends_only_the_session_of_its_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-unsigned", json!({})).await?;
    let alice = realm.person("alice").await?;
    let attributes =
        json!({ "saml.client.signature": "false", "saml_single_logout_service_url_redirect": "" });
    let sp = ServiceProvider::create(&realm, "wiki", attributes.clone(), json!({})).await?;
    let outsider = ServiceProvider::create(&realm, "outsider", attributes, json!({})).await?;
    let mut own = Agent::new(&keyraft);
    let mut other = Agent::new(&keyraft);
    let index = index_of(&sp.sign_in(&mut own, &alice).await?);

    assert_eq!(unsigned(&mut other, &sp, "alice", None).await?, ["Success"]);
    assert_eq!(unsigned(&mut other, &sp, "bob", Some(&index)).await?, UNKNOWN);
    assert_eq!(unsigned(&mut other, &sp, "alice", Some(&index)).await?, UNKNOWN);
    assert_eq!(unsigned(&mut own, &sp, "bob", None).await?, UNKNOWN);
    assert_eq!(unsigned(&mut own, &outsider, "alice", None).await?, ["Success"]);
    assert_eq!(unsigned(&mut own, &outsider, "alice", Some(&index)).await?, UNKNOWN);
    unsigned(&mut own, &outsider, "alice", Some(&index.replace(&sp.id, &outsider.id))).await?;
    assert_eq!(sessions(&realm, &alice).await?, 1);

    assert_eq!(unsigned(&mut own, &sp, "alice", Some(&index)).await?, ["Success"]);
    assert_eq!(sessions(&realm, &alice).await?, 0);
    // The session has ended, and the client has only a POST URL for the answer to a redirect.
    assert_eq!(unsigned(&mut other, &sp, "alice", Some(&index)).await?, ["Success"]);

    sp.sign_in(&mut own, &alice).await?;
    assert_eq!(unsigned(&mut own, &sp, "alice", None).await?, ["Success"]);
    assert_eq!(sessions(&realm, &alice).await?, 0);
    Ok(())
}

#[crate::ci_test]
async fn signed_saml_logout_is_accepted_once_in_time_and_may_name_only_the_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-signed", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let sp = provider(&realm, "wiki").await?;
    let mut bobs = Agent::new(&keyraft);
    sp.sign_in(&mut bobs, &bob).await?;
    sp.sign_in(&mut Agent::new(&keyraft), &alice).await?;
    let index = index_of(&sp.sign_in(&mut Agent::new(&keyraft), &alice).await?);

    let expired = request(&sp, &format!(r#"NotOnOrAfter="{}""#, time(-120)), "alice", Some(&index));
    assert_eq!(send(&mut bobs, &sp, &expired).await?.status, 400);
    let without_signature = redirect_url(&sp.endpoint, &request(&sp, "", "alice", Some(&index)), None, None)?;
    assert_eq!(bobs.open(&without_signature).await?.status, 400);
    assert_eq!(sessions(&realm, &alice).await?, 2);

    let by_name = request(&sp, "", "alice", None);
    assert_eq!(Message::of(&send(&mut bobs, &sp, &by_name).await?)?.status(), ["Success"]);
    assert_eq!((sessions(&realm, &alice).await?, sessions(&realm, &bob).await?), (0, 1));
    assert!(bobs.cookies().iter().any(|(name, _)| name.contains("identity")));

    sp.sign_in(&mut Agent::new(&keyraft), &alice).await?;
    assert_eq!(send(&mut bobs, &sp, &by_name).await?.status, 400);
    assert_eq!(sessions(&realm, &alice).await?, 1);
    Ok(())
}

#[tokio::test]
async fn saml_logout_by_soap_needs_a_signature_even_where_signatures_are_optional() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-optional", json!({})).await?;
    let alice = realm.person("alice").await?;
    let sp = ServiceProvider::create(&realm, "wiki", json!({ "saml.client.signature": "false" }), json!({}))
        .await?;
    let request = sp.logout_request(&sp.sign_in(&mut Agent::new(&keyraft), &alice).await?);

    for (message, status, left) in [
        (request.clone(), &UNKNOWN[..], 1),
        (Keys::shared(1)?.sign(&request)?, &UNKNOWN[..], 1),
        (sp.keys.sign(&request)?, &["Success"][..], 0),
    ] {
        let call = keyraft.http().post(&sp.endpoint).header(header::CONTENT_TYPE, "text/xml");
        let response = Message::from_xml(call.body(soap_envelope(&message)).send().await?.text().await?);
        assert_eq!(response.status(), status);
        assert_eq!(sessions(&realm, &alice).await?, left);
    }
    Ok(())
}

#[crate::ci_test]
async fn unsigned_saml_logout_response_of_a_client_that_must_sign_confirms_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-response", json!({ "eventsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let first = provider(&realm, "first").await?;
    let signing = provider(&realm, "signing").await?;
    let lax = ServiceProvider::create(&realm, "lax", json!({ "saml.client.signature": "false" }), json!({}))
        .await?;
    let answer_unsigned = async |second: &ServiceProvider| {
        let mut agent = Agent::new(&keyraft);
        let login = first.sign_in(&mut agent, &alice).await?;
        second.sign_in(&mut agent, &alice).await?;
        let visit = Message::of(&send(&mut agent, &first, &first.logout_request(&login)).await?)?;
        agent.open(&redirect_url(&second.endpoint, &second.logout_response(&visit), None, None)?).await
    };

    assert_eq!(Message::of(&answer_unsigned(&lax).await?)?.status(), ["Success"]);
    assert_eq!(Message::of(&answer_unsigned(&signing).await?)?.status(), ["Success", "PartialLogout"]);
    assert_eq!(event(&realm, "LOGOUT_ERROR").await?["error"], "invalid_signature");

    realm.change(json!({ "attributes": { "keyraft.keycloak-release": "26.8" } })).await?;
    assert_eq!(Message::of(&answer_unsigned(&lax).await?)?.status(), ["Success"]);
    assert_eq!(answer_unsigned(&signing).await?.status, 400);
    assert_eq!(sessions(&realm, &alice).await?, 0);
    Ok(())
}
