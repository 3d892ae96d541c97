//! oauth2-proxy in front of a page.

use std::process::Command;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Child, Keyraft, Realm, conda_program, free_port, skip};
use serde_json::json;

use crate::{KEYRAFT, SECRET};

pub(crate) const VERSION: &str = "7.15.1";

#[tokio::test]
async fn oauth2_proxy_shows_a_page_only_to_users_with_the_role() -> Result<()> {
    let Some(program) = conda_program("oauth2-proxy", VERSION)? else {
        skip("neither oauth2-proxy nor micromamba is installed");
        return Ok(());
    };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("proxied", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    realm.create("/roles", json!({ "name": "reader" })).await?;
    let roles = json!([keyraft.read(&realm.path("/roles/reader")).await?]);
    let mappings = realm.path(&format!("/users/{}/role-mappings/realm", alice.id));
    keyraft.admin(Method::POST, &mappings, Some(roles)).await?;
    let (proxy, site) = start(Command::new(program), &realm).await?;
    let page = format!("{site}/page.txt");

    let mut browser = Agent::new(&keyraft).following_to(&keyraft, &site);
    let shown = browser.sign_in_to(&page, &alice).await.with_context(|| proxy.log())?;
    assert_eq!((shown.url.as_str(), shown.body.as_str()), (page.as_str(), "for readers"), "{}", proxy.log());

    let mut other = Agent::new(&keyraft).following_to(&keyraft, &site);
    let mut form = other.open(&page).await?.form()?;
    form.fill("username", &bob.name);
    form.fill("password", &bob.password);
    assert_eq!(other.send(&form).await?.status, 403, "{}", proxy.log());

    let after_logout = browser.open(&format!("{site}/oauth2/sign_out?rd=/page.txt")).await?;
    assert!(after_logout.form()?.has("password"), "{}", after_logout.body);
    Ok(())
}

/// Registers the proxy as a client and starts it with its provider for Keycloak. Returns it with its URL.
async fn start(mut command: Command, realm: &Realm<'_>) -> Result<(Child, String)> {
    let port = free_port()?;
    let site = format!("http://localhost:{port}");
    let callback = format!("{site}/oauth2/callback");
    // The provider reads roles from the access token, and requires itself in its audience.
    let audience = json!({
        "name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.client.audience": "proxy", "access.token.claim": "true" },
    });
    realm
        .client(
            "proxy",
            json!({ "secret": SECRET, "redirectUris": [callback], "protocolMappers": [audience] }),
        )
        .await?;
    let folder = Child::folder("oauth2-proxy")?;
    let root = folder.join("site");
    std::fs::create_dir(&root)?;
    std::fs::write(root.join("page.txt"), "for readers")?;
    command
        .args(["--provider=keycloak-oidc", "--client-id=proxy", "--client-secret", SECRET])
        .args(["--code-challenge-method=S256", "--allowed-role=reader", "--email-domain=*"])
        .args(["--cookie-secret=0123456789abcdef0123456789abcdef", "--cookie-secure=false"])
        .args(["--skip-provider-button", "--redirect-url", &callback, "--oidc-issuer-url", &realm.issuer()])
        .arg(format!("--backend-logout-url={}?id_token_hint={{id_token}}", realm.endpoint("logout")))
        .arg(format!("--http-address=127.0.0.1:{port}"))
        .arg(format!("--upstream=file://{}/#/", root.display()));
    let mut proxy = Child::start("oauth2-proxy", folder, &mut command)?;
    let http = realm.keyraft().http();
    let ping = format!("{site}/ping");
    proxy
        .wait_until(async || http.get(&ping).send().await.is_ok_and(|answer| answer.status() == 200))
        .await?;
    Ok((proxy, site))
}
