//! Connecting an application: the choice of PKCE, the Setup tab, and the folds of the settings.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, saml::ServiceProvider};
use serde_json::json;

use super::Console;
use crate::keyraft;

const PKCE: &str = "attributes/pkce.code.challenge.method";
const GITEA: &str = "https://git.test/user/oauth2/keyraft/callback";

#[tokio::test]
async fn only_a_confidential_client_may_be_added_without_pkce() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-pkce", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    for (kind, method, is_required) in
        [("web", "", false), ("web", "S256", true), ("spa", "", true), ("native", "", true)]
    {
        let id = format!("{kind}{method}");
        let mut form = console.open(&format!("clients/new?kind={kind}")).await?.form()?;
        form.fill("clientId", &id);
        form.fill("redirectUris", GITEA);
        form.fields.retain(|(name, _)| name != PKCE);
        form.fields.push((PKCE.into(), method.into()));
        let setup = console.agent.send(&form).await?.body;
        assert_eq!(setup.contains("gitea admin auth"), kind == "web", "{id}");
        assert_eq!(setup.contains("Gitea does not send PKCE"), method == "S256", "{id}");

        let request =
            format!("{}?client_id={id}&response_type=code&redirect_uri={GITEA}", realm.endpoint("auth"));
        let answer = Agent::new(&keyraft).open(&request).await?;
        assert_eq!(
            (answer.url.as_str().contains("code_challenge_method"), answer.status != 200),
            (is_required, is_required),
            "{id}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn setup_has_the_endpoints_of_the_discovery_document() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-endpoints", json!({})).await?;
    let id = realm.client("shop", json!({})).await?;
    let setup = Console::of(&realm).await?.open(&format!("clients/{id}/setup")).await?;
    let discovery = keyraft.http().get(format!("{}/.well-known/openid-configuration", realm.issuer()));
    let discovery: serde_json::Value = discovery.send().await?.json().await?;
    let shown: Vec<_> = setup.texts("dt").into_iter().zip(setup.texts("dd code")).collect();
    for (label, name) in [
        ("Issuer", "issuer"),
        ("Authorization endpoint", "authorization_endpoint"),
        ("Token endpoint", "token_endpoint"),
        ("Userinfo endpoint", "userinfo_endpoint"),
        ("Logout endpoint", "end_session_endpoint"),
        ("Introspection endpoint", "introspection_endpoint"),
        ("JWKS URL", "jwks_uri"),
    ] {
        assert!(
            shown.iter().any(|(term, url)| term == label && discovery[name] == *url),
            "{label}: {shown:?}"
        );
    }
    assert_eq!(setup.texts("dd [data-copy]").len(), shown.len());
    Ok(())
}

#[tokio::test]
async fn saml_setup_shows_the_signing_certificate_and_adds_only_missing_attributes() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-saml-setup", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let mail = json!({
        "name": "mail", "protocol": "saml", "protocolMapper": "saml-user-property-mapper",
        "config": {"user.attribute": "email", "attribute.name": "mail"},
    });
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({"protocolMappers": [mail]})).await?;
    let form = format!("clients/{}/saml-attributes", wiki.id);
    console.submit(&form, &[("names", "x500")]).await?;
    let setup = console.submit(&form, &[]).await?;
    assert!(setup.href("Send email and name…").is_err());

    let response = wiki.sign_in(&mut Agent::new(&keyraft), &realm.person("alice").await?).await?;
    let mut names = response.attributes("Attribute", "Name");
    names.retain(|name| name != "Role");
    names.sort();
    assert_eq!(names, ["mail", "urn:oid:2.5.4.4", "urn:oid:2.5.4.42"]);
    assert_eq!(response.values("urn:oid:2.5.4.42"), ["Alice"]);
    let certificate = response.text("X509Certificate").context("no certificate")?;
    assert!(setup.texts("pre").concat().replace(' ', "").contains(&certificate));

    let shop = realm.client("shop", json!({})).await?;
    assert_eq!(console.get(&format!("clients/{shop}/saml-attributes")).await?.status(), 404);
    Ok(())
}

#[tokio::test]
async fn settings_fold_what_a_client_does_not_use() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-client-folds", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let fields = ["redirectUris", "attributes/keyraft.access.groups", "directAccessGrantsEnabled"];
    for (name, settings, folded) in [
        ("plain", json!({}), [false, true, true]),
        ("restricted", json!({"attributes": {"keyraft.access.groups": "/staff"}}), [false, false, true]),
        ("service", json!({"standardFlowEnabled": false}), [true, true, false]),
        ("password", json!({"directAccessGrantsEnabled": true}), [false, true, false]),
    ] {
        let page = console.open(&format!("clients/{}", realm.client(name, settings).await?)).await?;
        assert_eq!(
            fields.map(|field| page.has(&format!("details:not([open]) [name='{field}']"))),
            folded,
            "{name}"
        );
    }
    Ok(())
}
