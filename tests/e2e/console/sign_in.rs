//! The console's sign-in, session and cookies.

use anyhow::{Context as _, Result};
use http::{HeaderMap, HeaderName, HeaderValue, Method, header::SET_COOKIE};
use keyraft_harness::{Agent, Keyraft, Person};
use serde_json::json;
use url::Url;

use super::{Console, administrator, agent::Screen};
use crate::keyraft;

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");

fn header(name: &'static str, value: &'static str) -> HeaderMap {
    [(HeaderName::from_static(name), HeaderValue::from_static(value))].into_iter().collect()
}

fn is_login_page(screen: &Screen) -> bool {
    screen.has("#kc-login")
}

async fn log_in(agent: &mut Agent, url: &str, person: &Person) -> Result<Screen> {
    let mut form = agent.open(url).await?.form()?;
    form.fill("username", &person.name);
    form.fill("password", &person.password);
    Screen::new(agent.send(&form).await?)
}

#[crate::ci_test]
async fn sign_in_returns_to_the_requested_page_and_leaves_no_token_in_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("deep", json!({"eventsEnabled": true})).await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    let url = format!("{}/admin/deep/console/deep/roles?q=offline", keyraft.url());
    let mut agent = Agent::new(&keyraft);

    let page = log_in(&mut agent, &url, &root).await?.ok()?;

    assert_eq!(page.0.url.as_str(), url);
    let mut ours = agent.cookies();
    ours.retain(|(name, _)| name.starts_with("keyraft-console"));
    assert_eq!(ours.len(), 1, "{ours:?}");
    assert!(!ours[0].1.starts_with("eyJ") && !page.0.body.contains("eyJ"));
    let cookie = format!("{}={}", ours[0].0, ours[0].1);
    let response = keyraft.http().get(&url).header("cookie", cookie).send().await?;
    assert_eq!(
        response.headers()["content-security-policy"],
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; base-uri 'none'; \
         connect-src 'self'; form-action 'self'; frame-ancestors 'self';"
    );
    assert!(response.headers()["cache-control"].to_str()?.contains("no-store"));
    assert!(is_login_page(&Screen::new(
        Agent::new(&keyraft).open(&format!("{}/admin", keyraft.url())).await?
    )?));
    Ok(())
}

#[crate::ci_test]
async fn session_ends_with_logout_revocation_and_disabling_and_follows_the_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("ending", json!({})).await?;
    let clients = keyraft.read(&realm.path("/clients?clientId=security-admin-console")).await?;
    let client = realm.path(&format!("/clients/{}", clients[0]["id"].as_str().context("no id")?));
    let cases = [
        ("roles", Method::PUT, "client", json!({"fullScopeAllowed": false}), 403),
        ("logout", Method::POST, "/logout", json!({}), 401),
        ("disabled", Method::PUT, "", json!({"enabled": false}), 401),
        ("revoked", Method::PUT, "client", json!({"notBefore": 2_000_000_000}), 401),
    ];
    for (name, method, target, body, status) in cases {
        let person = administrator(&realm, name, &["realm-admin"]).await?;
        let mut console = Console::as_user(&realm, &person).await?;
        let form = console.open("roles/new").await?;
        let user = realm.path(&format!("/users/{}{target}", person.id));
        keyraft.admin(method, if target == "client" { &client } else { &user }, Some(body)).await?;
        assert_eq!(console.post(&form, &[("name", "late")]).await?.status(), status, "{name}");
        keyraft.admin(Method::PUT, &client, Some(json!({"fullScopeAllowed": true}))).await?;
    }
    assert_eq!(keyraft.read(&realm.path("/roles?search=late")).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn form_is_not_saved_from_another_site_or_by_htmx() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("csrf", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let form = console.open("roles/new").await?;
    let cases = [
        ("sec-fetch-site", "cross-site", 403),
        ("sec-fetch-site", "same-site", 403),
        ("hx-request", "true", 200),
    ];
    for (name, value, status) in cases {
        let mut other =
            Console { agent: console.agent.clone().with_headers(header(name, value)), ..console.clone() };
        assert_eq!(other.post(&form, &[("name", "forged")]).await?.status(), status, "{value}");
    }
    let too_long = "x".repeat(2 * 1024 * 1024);
    let refused = console.post(&form, &[("name", "forged"), ("description", &too_long)]).await;
    // The server may close the connection before the client has sent everything.
    assert!(refused.is_err() || refused?.text().contains("A form may have 2 MiB"));
    assert_eq!(keyraft.read(&realm.path("/roles?search=forged")).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn authorization_response_is_accepted_only_in_the_browser_that_asked() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("state", json!({})).await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    let console = format!("{}/admin/state/console/", keyraft.url());
    let start = keyraft.http().get(format!("{console}sign-in?next=//elsewhere.test")).send().await?;
    let cookie = start.headers()[SET_COOKIE].to_str()?;
    assert!(
        cookie.ends_with("; Path=/admin/state/console/; Max-Age=3600; HttpOnly; SameSite=Lax"),
        "{cookie}"
    );

    let landed = log_in(&mut Agent::new(&keyraft), start.headers()["location"].to_str()?, &root).await?;

    assert_eq!(landed.status(), 400);
    let pair = cookie.split(';').next().unwrap_or_default();
    let first = keyraft.http().get(landed.0.url.clone()).header("cookie", pair).send().await?;
    assert!(first.headers()["location"].to_str()?.starts_with(&console));
    let replayed = keyraft.http().get(landed.0.url).header("cookie", pair).send().await?;
    assert_eq!(replayed.status(), 403);
    Ok(())
}

#[crate::ci_test]
async fn dangerous_act_requires_a_recent_credential() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("stale", json!({"roles": {"realm": [{"id": "old", "name": "old"}]}})).await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    // An impersonated session has never seen a credential.
    let path = realm.path(&format!("/users/{}/impersonation", root.id));
    let mut agent = Agent::new(&keyraft);
    for line in keyraft.admin(Method::POST, &path, None).await?.headers().get_all(SET_COOKIE) {
        let (name, value) =
            line.to_str()?.split(';').next().and_then(|pair| pair.split_once('=')).context("no pair")?;
        agent.plant(Url::parse(keyraft.url())?.host_str().context("no host")?, name, value);
    }
    let mut console = Console { agent, base: format!("{}/admin/stale/console/stale/", keyraft.url()) };
    let role = console.open("roles/old").await?;
    assert!(role.href("Sign in again")?.contains("sign-in?fresh=true"));
    let mut form = role.form()?;

    assert!(is_login_page(&console.get("roles/old/delete").await?));
    form.action = format!("{}roles/old/delete", console.base).parse()?;
    let refused = Screen::new(console.agent.send(&form).await?)?;
    assert!(refused.status() == 403 && refused.text().contains("last 15 minutes"), "{}", refused.text());
    assert_eq!(keyraft.read(&realm.path("/roles/old")).await?["name"], "old");
    Ok(())
}

#[crate::ci_test]
async fn console_lives_on_the_admin_host() -> Result<()> {
    let settings = [("KC_HOSTNAME", "https://sso.test"), ("KC_HOSTNAME_ADMIN", "https://admin.test/inner")];
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &settings).await?;
    let get = async |path: &str| keyraft.http().get(format!("{}{path}", keyraft.url())).send().await;

    assert_eq!(get("/admin").await?.headers()["location"], "https://admin.test/inner/admin/master/console/");
    let page = get("/admin/master/console/master/users").await?;
    let start = "https://admin.test/inner/admin/master/console/sign-in?next=master%2Fusers";
    assert!(page.headers()["location"] == start && !page.headers().contains_key(SET_COOKIE));
    let start = get("/admin/master/console/sign-in").await?;
    let cookie = start.headers()[SET_COOKIE].to_str()?;
    assert!(cookie.starts_with("__Host-") && cookie.contains("; Secure; HttpOnly"), "{cookie}");
    let login =
        start.headers()["location"].to_str()?.strip_prefix("https://sso.test").context("another host")?;
    assert!(
        login.contains("redirect_uri=https%3A%2F%2Fadmin.test%2Finner%2Fadmin%2Fmaster%2Fconsole%2F&"),
        "{login}"
    );
    assert_eq!(get(login).await?.status(), 200, "the redirect URI is registered");
    Ok(())
}

#[crate::ci_test]
async fn disabled_console_is_not_served_but_the_api_is() -> Result<()> {
    let keyraft = Keyraft::start_with(BINARY, &["start-dev", "--features-disabled=admin"], &[]).await?;
    for path in ["/admin", "/admin/master/console/", "/admin/master/console/master/home"] {
        assert_eq!(
            keyraft.http().get(format!("{}{path}", keyraft.url())).send().await?.status(),
            404,
            "{path}"
        );
    }
    keyraft.realm("console", json!({})).await?;
    assert_eq!(keyraft.read("/admin/realms/console").await?["realm"], "console");
    Ok(())
}
