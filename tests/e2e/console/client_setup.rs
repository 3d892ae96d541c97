//! Connecting an application: the choice of PKCE, the Setup tab, and the folds of the settings.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, saml::ServiceProvider};
use serde_json::json;

use super::Console;
use crate::keyraft;

const PKCE: &str = "attributes/pkce.code.challenge.method";
const GITEA: &str = "https://git.test/user/oauth2/keyraft/callback";

#[crate::ci_test]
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

#[crate::ci_test]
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

#[crate::ci_test]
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

#[crate::ci_test]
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

#[tokio::test]
async fn application_url_and_one_tick_give_login_groups_logout_and_a_launcher_link() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-connect", json!({})).await?;
    let alice = realm.person("alice").await?;
    let group = realm.create("/groups", json!({"name": "staff"})).await?;
    keyraft
        .admin(http::Method::PUT, &realm.path(&format!("/users/{}/groups/{group}", alice.id)), None)
        .await?;
    let mut console = Console::of(&realm).await?;

    let fields = [("clientId", "wiki"), ("baseUrl", "https://wiki.test"), ("sendGroups", "true")];
    let setup = console.submit("clients/new?kind=web", &fields).await?;
    assert!(
        setup.texts(".notice.warn").concat().contains("https://wiki.test/* lets every page"),
        "{}",
        setup.text()
    );
    assert!(setup.text().contains("Claim with the user's groups"), "{}", setup.text());
    let stored = keyraft.read(&realm.path("/clients?clientId=wiki")).await?[0].take();
    assert_eq!(stored["webOrigins"], json!(["https://wiki.test"]));

    let request = |path: &str, query: &str| format!("{}?client_id=wiki&{query}", realm.endpoint(path));
    let html =
        http::HeaderMap::from_iter([(http::header::ACCEPT, http::HeaderValue::from_static("text/html"))]);
    let mut agent = Agent::new(&keyraft).with_headers(html);
    let query = "response_type=code&scope=openid+groups&redirect_uri=https://wiki.test/back";
    let back = agent.sign_in(&request("auth", query), &alice).await?;
    let code = back.query_pairs().find(|(name, _)| name == "code").context("no code")?.1;
    let grant =
        [("grant_type", "authorization_code"), ("code", &code), ("redirect_uri", "https://wiki.test/back")];
    let exchange = keyraft.http().post(realm.endpoint("token")).basic_auth("wiki", stored["secret"].as_str());
    let tokens: serde_json::Value = exchange.form(&grant).send().await?.json().await?;
    let token = |name: &str| tokens[name].as_str().context("no token");
    let parent = realm.create("/groups", json!({"name": "guests"})).await?;
    for name in ["staff", "x,staff"] {
        let namesake = realm.create(&format!("/groups/{parent}/children"), json!({"name": name})).await?;
        let membership = realm.path(&format!("/users/{}/groups/{namesake}", alice.id));
        keyraft.admin(http::Method::PUT, &membership, None).await?;
    }
    let userinfo = keyraft.http().get(realm.endpoint("userinfo")).bearer_auth(token("access_token")?);
    let mut groups: Vec<String> =
        serde_json::from_value(userinfo.send().await?.json::<serde_json::Value>().await?["groups"].take())?;
    groups.sort();
    assert_eq!(groups, ["/guests/staff", "/guests/x%2Cstaff", "staff"]);
    let launcher = agent.open(&format!("{}/account/applications", realm.issuer())).await?.body;
    assert!(launcher.contains("href=\"https://wiki.test"), "{launcher}");
    let query = format!("id_token_hint={}&post_logout_redirect_uri=https://wiki.test", token("id_token")?);
    assert_eq!(agent.open(&request("logout", &query)).await?.url.as_str(), "https://wiki.test/");

    let other = realm.client("shop", json!({})).await?;
    let setup = console.submit(&format!("clients/{other}/send-groups"), &[]).await?;
    assert!(setup.text().contains("Claim with the user's groups"), "{}", setup.text());
    Ok(())
}

#[crate::ci_test]
async fn find_knows_keycloaks_labels_and_the_manual() -> Result<()> {
    let keyraft = crate::fresh_keyraft().await?;
    let realm = keyraft.realm("console-labels", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    for (query, first) in [
        ("Valid redirect URIs", "a client's Settings, Redirect URIs"),
        ("Service account roles", "Credentials, Service account"),
        ("Full scope allowed", "a client, Scope"),
        ("Always display in UI", "Always list it"),
        ("Client authentication", "Public client"),
        ("Access type", "Public client"),
        ("Unmanaged attributes", "Unmanaged attributes Page"),
        ("Default groups", "Default groups Page"),
        ("Google", "Identity providers"),
        ("Active Directory", "User federation"),
        ("backup", "Manual"),
    ] {
        let found = console.open(&format!("find?q={query}")).await?.texts("#results li");
        assert!(found.first().is_some_and(|text| text.contains(first)), "{query}: {found:?}");
    }
    Ok(())
}
