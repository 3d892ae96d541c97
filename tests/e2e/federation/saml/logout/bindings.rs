//! Logout by artifact, and by a POST that arrives without cookies.

use anyhow::Result;
use http::{HeaderMap, HeaderValue, header};
use keyraft_harness::{
    Agent,
    saml::{Message, ServiceProvider, complete_login, post_form},
};
use serde_json::json;

use super::{assert_names, provider, send, sessions};
use crate::{federation::saml::artifacts::resolve, keyraft, support::shop::parameter};

#[tokio::test]
async fn saml_logout_messages_are_sent_as_artifacts() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-artifact", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut parties = Vec::new();
    for name in ["first", "second"] {
        let attributes = json!({
            "saml.artifact.binding": "true", "saml.force.post.binding": "false",
            "saml_artifact_binding_url": format!("https://{name}.example/artifact"),
            "saml_single_logout_service_url_artifact": format!("https://{name}.example/bye"),
        });
        let sp = ServiceProvider::create(&realm, name, attributes, json!({})).await?;
        let page = agent.open(&sp.redirect(&sp.authn_request("", ""), None)?).await?;
        let back = complete_login(&mut agent, page, &alice).await?;
        let login = resolve(&keyraft, &sp, &parameter(&back.url, "SAMLart")?, true).await?;
        parties.push((sp, login));
    }
    let (first, first_login) = &parties[0];
    let (second, second_login) = &parties[1];

    let request = first.logout_request(first_login);
    let visit = send(&mut agent, first, &request).await?;

    assert!(visit.url.as_str().starts_with("https://second.example/bye?"), "{visit:?}");
    assert_eq!(sessions(&realm, &alice).await?, 0);
    let asked = resolve(&keyraft, second, &parameter(&visit.url, "SAMLart")?, true).await?;
    assert_names(&asked, second_login);
    let id = asked.attribute("LogoutRequest", "ID").unwrap_or_default();
    let back = send(&mut agent, second, &second.logout_response(&asked).replace(&asked.id(), &id)).await?;
    assert_eq!((back.url.path(), parameter(&back.url, "RelayState")?.as_str()), ("/bye", "relay"));
    let answer = resolve(&keyraft, first, &parameter(&back.url, "SAMLart")?, true).await?;
    assert_eq!(answer.status(), ["Success", "Success"]);
    assert_eq!(answer.attribute("LogoutResponse", "InResponseTo"), Some(Message::from_xml(request).id()));
    Ok(())
}

#[crate::ci_test]
async fn saml_logout_without_cookies_is_posted_again_from_the_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-repost", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let first = provider(&realm, "first").await?;
    let second = provider(&realm, "second").await?;
    let login = first.sign_in(&mut agent, &alice).await?;
    second.sign_in(&mut agent, &alice).await?;
    let origin = HeaderMap::from_iter([(header::ORIGIN, HeaderValue::from_static("https://first.example"))]);
    let mut cross_site = Agent::new(&keyraft).with_headers(origin);

    let request = first.keys.sign(&first.logout_request(&login))?;
    let form = cross_site.send(&post_form(&first.endpoint, &request, Some("relay"))?).await?.form()?;
    assert_eq!((form.action.as_str(), sessions(&realm, &alice).await?), (first.endpoint.as_str(), 1));
    let visit = Message::of(&agent.send(&form).await?)?;
    assert_eq!((&visit.target, sessions(&realm, &alice).await?), (&second.logout_url, 0));

    let response = second.keys.sign(&second.logout_response(&visit))?;
    let form = cross_site.send(&post_form(&second.endpoint, &response, None)?).await?.form()?;
    assert_eq!(form.action.as_str(), second.endpoint);
    let answer = Message::of(&agent.send(&form).await?)?;
    assert_eq!((&answer.target, answer.relay_state.as_deref()), (&first.logout_url, Some("relay")));
    assert_eq!(answer.status(), ["Success"]);
    Ok(())
}
