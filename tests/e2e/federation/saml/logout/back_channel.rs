//! SAML logout without a browser: the form POST and SOAP.

use anyhow::{Context as _, Result};
use http::{Method, header};
use keyraft_harness::{
    Agent, Realm,
    saml::{Listener, Message, SUCCESS, ServiceProvider, message, soap_envelope, status},
};
use serde_json::json;

use super::{assert_names, send, sessions};
use crate::keyraft;

const POST_URL: &str = "saml_single_logout_service_url_post";
const SOAP_URL: &str = "saml_single_logout_service_url_soap";

async fn listener() -> Result<Listener> {
    Listener::start(|call| {
        let answers = format!(r#"InResponseTo="{}""#, call.message().id());
        soap_envelope(&message("LogoutResponse", "https://any.example", "", &answers, &status(SUCCESS)))
    })
    .await
}

/// Creates a client with transient names, whose URL under `key` is `/{name}` at the listener.
async fn listening(
    realm: &Realm<'_>,
    listener: &Listener,
    name: &str,
    key: &str,
    is_front_channel: bool,
) -> Result<ServiceProvider> {
    let attributes = json!({ key: format!("{}/{name}", listener.url), "saml_name_id_format": "transient" });
    ServiceProvider::create(realm, name, attributes, json!({ "frontchannelLogout": is_front_channel })).await
}

#[tokio::test]
async fn every_admin_logout_sends_saml_clients_the_name_that_they_were_given() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-admin", json!({})).await?;
    let listener = listener().await?;
    let by_form = listening(&realm, &listener, "form", POST_URL, false).await?;
    let by_soap = listening(&realm, &listener, "soap", SOAP_URL, true).await?;
    let by_browser = listening(&realm, &listener, "browser", POST_URL, true).await?;
    let operations = [
        (Method::DELETE, "/sessions/SID", None),
        (Method::POST, "/users/USER/logout", None),
        (Method::PUT, "/users/USER", Some(json!({ "enabled": false }))),
        (Method::DELETE, "/users/USER", None),
        (Method::POST, "/logout-all", None),
    ];

    for (round, (method, path, body)) in operations.into_iter().enumerate() {
        let person = realm.person(&format!("user{round}")).await?;
        let mut agent = Agent::new(&keyraft);
        let logins =
            [by_form.sign_in(&mut agent, &person).await?, by_soap.sign_in(&mut agent, &person).await?];
        by_browser.sign_in(&mut agent, &person).await?;
        let index = logins[0].attribute("AuthnStatement", "SessionIndex").context("no index")?;
        let path =
            path.replace("USER", &person.id).replace("SID", index.split("::").next().context("no sid")?);
        keyraft.admin(method, &realm.path(&path), body).await?;

        let mut calls = listener.wait_for(2 * round + 2).await?.split_off(2 * round);
        calls.sort_by(|one, other| one.path.cmp(&other.path));
        assert_eq!(
            calls.iter().map(|call| call.path.as_str()).collect::<Vec<_>>(),
            ["/form", "/soap"],
            "{path}"
        );
        assert!(calls[0].message().parameters.contains_key("BACK_CHANNEL_LOGOUT"));
        assert_eq!(calls[1].message().name(), "Envelope");
        for (call, login) in calls.iter().zip(&logins) {
            assert_names(&call.message(), login);
            assert_eq!(call.message().signed(), ["LogoutRequest"]);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_logout_notifies_each_other_client_once_and_never_its_initiator() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-soap", json!({})).await?;
    let listener = listener().await?;
    let alice = realm.person("alice").await?;
    let first = listening(&realm, &listener, "first", SOAP_URL, false).await?;
    let both = listening(&realm, &listener, "both", SOAP_URL, true).await?;
    let back = listening(&realm, &listener, "back", POST_URL, false).await?;

    for by_soap in [false, true] {
        let mut agent = Agent::new(&keyraft);
        let request = first.logout_request(&first.sign_in(&mut agent, &alice).await?);
        both.sign_in(&mut agent, &alice).await?;
        back.sign_in(&mut agent, &alice).await?;
        let response = if by_soap {
            let call = keyraft.http().post(&first.endpoint).header(header::CONTENT_TYPE, "text/xml");
            let answer = call.body(soap_envelope(&first.keys.sign(&request)?)).send().await?;
            Message::from_xml(answer.text().await?)
        } else {
            let visit = Message::of(&send(&mut agent, &first, &request).await?)?;
            assert_eq!(visit.target, both.logout_url);
            Message::of(&send(&mut agent, &both, &both.logout_response(&visit)).await?)?
        };
        assert_eq!(response.status(), ["Success"], "{response:?}");
        assert_eq!(sessions(&realm, &alice).await?, 0);
        listener.wait_for(if by_soap { 3 } else { 1 }).await?;
    }

    let mut paths: Vec<_> = listener.calls().into_iter().map(|call| call.path).collect();
    paths.sort();
    assert_eq!(paths, ["/back", "/back", "/both"]);
    Ok(())
}
