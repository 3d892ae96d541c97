//! Forward authentication, with the test as the reverse proxy. The clients suite runs real proxies.

mod browsing;
mod setup;

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, ProxiedBrowser, Realm};
use serde_json::{Value, json};

use crate::{
    keyraft,
    login::{page::try_password, step_up::climbing},
};

const ENABLED: &str = "keyraft.forward-auth.enabled";
const WIKI: &str = "https://wiki.example";

/// Creates a protected client for two hosts, with further attributes.
pub(crate) async fn protect(realm: &Realm<'_>, client_id: &str, mut attributes: Value) -> Result<String> {
    attributes[ENABLED] = json!("true");
    let uris = ["https://wiki.example/*", "https://docs.example/*"];
    realm.client(client_id, json!({ "redirectUris": uris, "attributes": attributes })).await
}

fn visitor(keyraft: &Keyraft, realm: &Realm<'_>) -> ProxiedBrowser {
    ProxiedBrowser::new(keyraft, realm.name(), "wiki", WIKI)
}

#[crate::ci_test]
async fn forward_auth_signs_in_and_passes_encoded_identity_headers() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "roles": { "realm": [{ "name": "wiki:admin,x" }, { "name": "unrelated" }] },
        "groups": [{ "name": "staff", "subGroups": [{ "name": "a, b" }] }, { "id": "slash", "name": "staff/x" }],
    });
    let realm = keyraft.realm("forward-headers", settings).await?;
    let client = realm.path(&format!("/clients/{}", protect(&realm, "wiki", json!({})).await?));
    let alice = realm.person_with("alice", json!({ "firstName": "Zoë", "groups": ["/staff/a, b"] })).await?;
    let user = realm.path(&format!("/users/{}", alice.id));
    keyraft.admin(Method::PUT, &format!("{user}/groups/slash"), None).await?;
    keyraft.admin(Method::POST, &format!("{client}/roles"), Some(json!({ "name": "editor" }))).await?;
    let odd = json!([keyraft.read(&realm.path("/roles/wiki:admin,x")).await?]);
    let own = json!([keyraft.read(&format!("{client}/roles/editor")).await?]);
    let uuid = client.rsplit('/').next().unwrap_or_default();
    keyraft.admin(Method::POST, &format!("{user}/role-mappings/realm"), Some(odd.clone())).await?;
    keyraft.admin(Method::POST, &format!("{user}/role-mappings/clients/{uuid}"), Some(own)).await?;
    keyraft.admin(Method::POST, &format!("{client}/scope-mappings/realm"), Some(odd)).await?;
    keyraft.admin(Method::PUT, &client, Some(json!({ "fullScopeAllowed": false }))).await?;
    let mut browser = visitor(&keyraft, &realm);

    for (headers, status) in [
        (vec![("accept", "application/json")], 401),
        (vec![("accept", "text/html"), ("sec-fetch-mode", "cors")], 401),
        (vec![("accept", "text/html"), ("x-requested-with", "XMLHttpRequest")], 401),
        (vec![("accept", "text/html")], 302),
    ] {
        assert_eq!(browser.request("/", &headers).await?.status, status, "{headers:?}");
    }
    for _ in 0..6 {
        let started = browser.navigate("/").await?;
        assert!(started.header("location")?.contains("code_challenge_method=S256"));
        assert!(started.header("strict-transport-security").is_err());
    }
    assert_eq!(browser.cookies.len(), 4, "sign-ins in progress are bounded");
    browser.cookies.clear();

    let callback = browser.callback("//evil.example/a|b?code=1&x[]=2", &alice).await?;
    let back = browser.navigate(&callback).await?;
    assert_eq!(back.header("location")?, "https://wiki.example//evil.example/a%7Cb?code=1&x%5B%5D=2");
    let lines = format!("{:?}", back.headers.get_all("set-cookie").iter().next_back());
    assert!(lines.contains("__Host-keyraft-forward.") && lines.contains("; Secure; HttpOnly"), "{lines}");
    let admitted = browser.request("/", &[("remote-user", "root")]).await?;
    for (name, value) in [
        ("remote-user", "alice"),
        ("remote-user-id", alice.id.as_str()),
        ("remote-email", "alice@example.com"),
        ("remote-email-verified", "true"),
        ("remote-name", "Zo%C3%AB Example"),
        ("remote-groups", "/staff%2Fx,/staff/a%2C%20b"),
        ("remote-roles", "wiki%3Aadmin%2Cx,wiki:editor"),
    ] {
        assert_eq!(admitted.header(name)?, value);
    }
    assert_eq!(browser.request("/", &[("remote_user", "root")]).await?.status, 403);
    assert_eq!(browser.navigate(&callback).await?.header("location")?, back.header("location")?);

    let bob = realm.person("bob").await?;
    let mut other = visitor(&keyraft, &realm);
    let long = format!("/page?q={}", "x".repeat(2_100));
    assert_eq!(other.sign_in(&long, &bob).await?, "https://wiki.example/page");
    assert_eq!(other.navigate("/").await?.header("remote-groups")?, "");
    Ok(())
}

#[tokio::test]
async fn forward_auth_binds_cookies_and_codes_to_browser_client_and_host() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-binding", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;
    protect(&realm, "other", json!({})).await?;
    realm.client("plain", json!({ "redirectUris": ["https://wiki.example/*"] })).await?;
    let alice = realm.person("alice").await?;
    let mut browser = visitor(&keyraft, &realm);

    let callback = browser.callback("/", &alice).await?;
    let mut victim = visitor(&keyraft, &realm);
    let restarted = victim.navigate(&callback).await?;
    assert_eq!(victim.status().await?, 401);
    let back = victim.agent.sign_in(restarted.header("location")?, &alice).await?;
    victim.cookies.clear();
    let refused = victim.navigate(back.as_str().trim_start_matches(WIKI)).await?;
    let page = victim.agent.open(refused.header("location")?).await?;
    assert_eq!((page.status, victim.status().await?), (400, 401));
    assert_eq!(page.link("wiki.example")?, "https://wiki.example/");
    let forged = refused.header("location")?.replace("wiki.example", "evil.example");
    assert!(!victim.agent.open(&forged).await?.body.contains("evil.example"));
    browser.navigate(&callback).await?;
    assert_eq!(browser.status().await?, 200);

    let stolen = browser.cookies.values().next().cloned().unwrap_or_default();
    for (client_id, origin) in [("other", WIKI), ("wiki", "https://docs.example")] {
        let mut elsewhere = ProxiedBrowser::new(&keyraft, realm.name(), client_id, origin);
        elsewhere.agent = browser.agent.clone();
        elsewhere.sign_in("/", &alice).await?;
        assert_eq!(elsewhere.status().await?, 200);
        for value in elsewhere.cookies.values_mut() {
            value.clone_from(&stolen);
        }
        assert_eq!(elsewhere.status().await?, 401, "{client_id} at {origin}");
    }
    for (client_id, origin, target) in [
        ("plain", WIKI, "/"),
        ("missing", WIKI, "/"),
        ("wiki", "https://evil.example", "/"),
        ("wiki", "http://wiki.example", "/"),
        ("wiki", "https://wiki.example/@evil.example", "/"),
        ("wiki", WIKI, ".evil.example/"),
    ] {
        let verdict = ProxiedBrowser::new(&keyraft, realm.name(), client_id, origin).navigate(target).await?;
        assert_eq!(verdict.status, 403, "{client_id} {origin}{target}");
    }
    assert_eq!(browser.request("/", &[("x-forwarded-host", "docs.example")]).await?.status, 403);
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_ends_with_the_group_the_session_and_not_before() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm =
        keyraft.realm("forward-ends", json!({ "groups": [{ "id": "staff", "name": "staff" }] })).await?;
    let attributes = json!({ "keyraft.access.groups": "/staff", "keyraft.forward-auth.path": "/wiki/_auth" });
    let client = realm.path(&format!("/clients/{}", protect(&realm, "wiki", attributes).await?));
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"] })).await?;
    let user = realm.path(&format!("/users/{}", alice.id));
    let mut browser = visitor(&keyraft, &realm);
    browser.sign_in("/wiki/", &alice).await?;

    keyraft.admin(Method::DELETE, &format!("{user}/groups/staff"), None).await?;
    assert_eq!(browser.status().await?, 403);
    let to_login = browser.navigate("/wiki/").await?;
    assert_eq!(browser.agent.open(to_login.header("location")?).await?.status, 403);
    keyraft.admin(Method::PUT, &format!("{user}/groups/staff"), None).await?;

    let mut copy = browser.clone();
    assert_eq!(copy.status().await?, 200);
    let to_logout = browser.navigate("/wiki/_auth/sign-out").await?;
    let confirmation = browser.agent.open(to_logout.header("location")?).await?.form()?;
    assert_eq!(browser.agent.send(&confirmation).await?.url.as_str(), "https://wiki.example/wiki/");
    assert_eq!(copy.status().await?, 401);

    browser.sign_in("/wiki/", &alice).await?;
    keyraft.admin(Method::PUT, &client, Some(json!({ "notBefore": i32::MAX }))).await?;
    assert_eq!(browser.status().await?, 401);
    keyraft.admin(Method::PUT, &client, Some(json!({ "notBefore": 0 }))).await?;
    // What the time has refused until now stays refused, so only a new login works.
    let mut browser = visitor(&keyraft, &realm);
    browser.sign_in("/wiki/", &alice).await?;
    assert_eq!(browser.status().await?, 200);
    keyraft.admin(Method::POST, &format!("{user}/logout"), None).await?;
    assert_eq!(browser.status().await?, 401);
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_request_cannot_lower_the_clients_default_acr() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    protect(&realm, "wiki", json!({ "default.acr.values": "2" })).await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut browser = visitor(&keyraft, &realm);

    let edited = format!("{}&acr_values=1", browser.navigate("/").await?.header("location")?);
    let page = browser.agent.open(&edited).await?;
    let page = try_password(&mut browser.agent, &page, "alice", &alice.password).await?;

    assert!(page.body.contains("name=\"otp\""), "{page:?}");
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_checks_postpone_the_idle_timeout() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("forward-idle", json!({})).await?;
    protect(&realm, "wiki", json!({ "client.session.idle.timeout": "60" })).await?;
    let mut browser = visitor(&keyraft, &realm);
    browser.sign_in("/", &realm.person("alice").await?).await?;

    for (pause, status) in [(20, 200), (20, 200), (20, 200), (20, 200), (70, 401)] {
        keyraft.advance(Duration::from_secs(pause)).await?;
        assert_eq!(browser.status().await?, status);
    }
    Ok(())
}
