//! The executors of `saml-security-profile`, on clients and on their requests. Keycloak gives the same answers.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Realm,
    saml::{Keys, ServiceProvider, new_id},
};
use serde_json::{Value, json};

use crate::{keyraft, support::shop::reply};

/// Applies a profile to all SAML clients.
async fn apply_profile(realm: &Realm<'_>, profile: &str) -> Result<()> {
    let conditions = json!([{ "condition": "client-type", "configuration": { "protocol": "saml" } }]);
    let policy = json!({ "name": "saml", "enabled": true, "conditions": conditions, "profiles": [profile] });
    let path = realm.path("/client-policies/policies");
    realm.keyraft().admin(Method::PUT, &path, Some(json!({ "policies": [policy] }))).await.map(drop)
}

/// Creates a client, and returns `ok` or the description of the error.
async fn create(realm: &Realm<'_>, client: &Value) -> Result<String> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/clients")));
    let reply = reply(request.json(client).bearer_auth(keyraft.token().await?)).await?;
    Ok(if reply.status == 201 { "ok" } else { reply.text("error_description")? }.to_owned())
}

#[crate::ci_test]
async fn saml_security_profile_refuses_insecure_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-profile", json!({})).await?;
    apply_profile(&realm, "saml-security-profile").await?;
    let certificate = Keys::shared(0)?.certificate().to_owned();
    let plain = "http://sp.example/a";

    for (field, attribute, expected) in [
        (("rootUrl", json!("https://sp.example")), ("saml.assertion.signature", "false"), "ok"),
        (("adminUrl", json!(plain)), ("x", ""), "Non secure scheme for Master SAML Processing URL"),
        (("redirectUris", json!([plain])), ("x", ""), "Non secure scheme for Valid redirect URIs"),
        (("redirectUris", json!(["https://sp.example/*"])), ("x", ""), "Unsecure wildcard redirect"),
        (
            ("name", json!("a")),
            ("saml_single_logout_service_url_soap", plain),
            "Non secure scheme for Logout",
        ),
        (("name", json!("b")), ("saml.client.signature", "false"), "Signatures not ensured"),
        (("name", json!("c")), ("saml.server.signature", "false"), "Signatures not ensured"),
        (("name", json!("d")), ("saml.force.post.binding", "false"), "Force POST binding is not enabled"),
    ] {
        let attributes = json!({ "saml.signing.certificate": certificate, attribute.0: attribute.1 });
        let client =
            json!({ "clientId": new_id(), "protocol": "saml", field.0: field.1, "attributes": attributes });
        let outcome = create(&realm, &client).await?;
        assert!(outcome.starts_with(expected), "{field:?} {attribute:?}: {outcome}");
    }
    assert_eq!(create(&realm, &json!({ "adminUrl": plain })).await?, "ok");
    Ok(())
}

#[tokio::test]
async fn saml_executors_refuse_the_requests_of_older_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-executors", json!({})).await?;
    let alice = realm.person("alice").await?;
    let attributes = json!({
        "saml.force.post.binding": "false", "saml.server.signature": "false",
        "saml_assertion_consumer_url_redirect": "https://old.example/acs",
        "saml_single_logout_service_url_soap": "http://old.example/soap",
    });
    let settings = json!({ "redirectUris": ["https://old.example/*", "http://old.example/*"] });
    let old = ServiceProvider::create(&realm, "old", attributes, settings).await?;
    let login = old.sign_in(&mut Agent::new(&keyraft), &alice).await?;
    let executors = ["saml-avoid-redirect", "saml-secure-client-uris", "saml-signature-enforcer"];
    let profiles =
        executors.map(|id| json!({ "name": id, "executors": [{ "executor": id, "configuration": {} }] }));
    keyraft
        .admin(Method::PUT, &realm.path("/client-policies/profiles"), Some(json!({ "profiles": profiles })))
        .await?;
    let by_post = r#"ProtocolBinding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST""#;
    let to_http = format!(r#"{by_post} AssertionConsumerServiceURL="http://old.example/acs""#);

    // The statuses of three login requests and a logout request. 200 is the login page.
    for (executor, expected) in
        executors.into_iter().zip([[400, 200, 200, 400], [200, 200, 400, 400], [400; 4]])
    {
        apply_profile(&realm, executor).await?;
        let logins = ["", by_post, to_http.as_str()].map(|attributes| old.authn_request(attributes, ""));
        let mut statuses = Vec::new();
        for request in logins.into_iter().chain([old.logout_request(&login)]) {
            statuses.push(Agent::new(&keyraft).open(&old.redirect(&request, None)?).await?.status);
        }
        assert_eq!(statuses, expected, "{executor}");
    }
    Ok(())
}
