//! Hostname settings, proxy headers, and the cookies that depend on them.

use anyhow::{Context as _, Result};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use keyraft_harness::{Agent, Keyraft, Mailbox};
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use url::Url;

use crate::support::shop::{Shop, parameter};

/// The server's public name in these tests.
const NAME: &str = "https://sso.example.com";
const MASTER_KEY: &str = "3q2+796tvu/erb7v3q2+796tvu/erb7v3q2+796tvu8=";
const PASSWORD: &str = "4fT0v9zLk2QmXw7R";
/// The addresses from which the tests connect.
const LOOPBACK: &str = "127.0.0.0/8,::1";

/// A server as in production, behind a proxy that it trusts or not.
async fn production(more: &[(&str, &str)]) -> Result<Keyraft> {
    let mut settings = vec![
        ("KC_HOSTNAME", NAME),
        ("KC_HTTP_ENABLED", "true"),
        ("KEYRAFT_MASTER_KEY", MASTER_KEY),
        ("KC_BOOTSTRAP_ADMIN_PASSWORD", PASSWORD),
    ];
    settings.extend(more);
    Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start"], &settings).await
}

/// Adds every header that claims another hostname.
fn foreign_name() -> HeaderMap {
    let said = [
        ("host", "evil.example"),
        ("x-forwarded-host", "evil.example"),
        ("x-forwarded-proto", "http"),
        ("x-forwarded-port", "6666"),
        ("x-forwarded-prefix", "/evil.example"),
        ("x-forwarded-server", "evil.example"),
        ("x-original-url", "/evil.example"),
        ("x-rewrite-url", "/evil.example"),
        ("x-host", "evil.example"),
        ("forwarded", "for=1.2.3.4;host=evil.example;proto=http"),
    ];
    said.map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
        .into_iter()
        .collect()
}

fn under_a_foreign_name(request: RequestBuilder) -> RequestBuilder {
    request.headers(foreign_name())
}

/// Returns a response's status, headers and body.
async fn whole(request: RequestBuilder) -> Result<String> {
    let answer = request.send().await?;
    let mut text = format!("{}\n", answer.status());
    for (name, value) in answer.headers() {
        text.extend([name.as_str(), ": ", value.to_str().unwrap_or("?"), "\n"]);
    }
    text += &answer.text().await?;
    Ok(text)
}

/// Calls every endpoint whose response contains a URL.
async fn every_address(keyraft: &Keyraft, realm: &str) -> Result<Vec<(String, String)>> {
    let token = keyraft.token().await?;
    let base = keyraft.url();
    let auth = "protocol/openid-connect/auth?client_id=account-console&response_type=code&scope=openid\
                &code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256";
    let paths = [
        String::new(),
        "/".to_owned(),
        format!("/realms/{realm}"),
        format!("/realms/{realm}/.well-known/openid-configuration"),
        format!("/realms/{realm}/.well-known/oauth-authorization-server"),
        format!("/.well-known/oauth-authorization-server/realms/{realm}"),
        format!("/realms/{realm}/account"),
        format!("/realms/{realm}/account/"),
        format!("/realms/{realm}/account/devices"),
        format!("/realms/{realm}/{auth}&redirect_uri={NAME}/realms/{realm}/account/"),
        format!("/realms/{realm}/{auth}&redirect_uri=http://evil.example/realms/{realm}/account/"),
        format!("/realms/{realm}/protocol/openid-connect/logout"),
        format!("/realms/{realm}/protocol/openid-connect/login-status-iframe.html"),
        format!("/realms/{realm}/protocol/openid-connect/certs"),
        format!("/realms/{realm}/protocol/openid-connect/userinfo"),
        format!("/realms/{realm}/login-actions/authenticate"),
        format!("/realms/{realm}/login-actions/restart?client_id=account-console"),
        format!("/realms/{realm}/nothing"),
        "/nothing".to_owned(),
        "/admin".to_owned(),
        format!("/admin/{realm}/console"),
    ];
    let mut all = Vec::new();
    for path in paths {
        let request = keyraft.http().get(format!("{base}{path}")).header("accept", "text/html,*/*");
        all.push((path, whole(under_a_foreign_name(request)).await?));
    }
    let user = json!({ "username": format!("somebody-{}", all.len()) });
    let users = format!("/admin/realms/{realm}/users");
    let request = keyraft.http().post(format!("{base}{users}")).json(&user).bearer_auth(&token);
    all.push((users, whole(under_a_foreign_name(request)).await?));
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", "admin"),
        ("password", PASSWORD),
    ];
    let request =
        keyraft.http().post(format!("{base}/realms/master/protocol/openid-connect/token")).form(&form);
    let tokens = whole(under_a_foreign_name(request)).await?;
    let body: Value = serde_json::from_str(tokens.rsplit('\n').next().unwrap_or_default())?;
    let access = body["access_token"].as_str().with_context(|| format!("no token: {tokens}"))?;
    all.push(("a token".to_owned(), crate::support::forge::opened(access)?.1.to_string()));
    all.extend(every_mail(keyraft, realm).await?);
    Ok(all)
}

/// Triggers every email that contains a link, as the user and as an administrator.
async fn every_mail(keyraft: &Keyraft, realm: &str) -> Result<Vec<(String, String)>> {
    let mailbox = Mailbox::start().await?;
    let path = format!("/admin/realms/{realm}");
    let settings = json!({ "realm": realm, "smtpServer": mailbox.settings(), "resetPasswordAllowed": true });
    keyraft.admin(Method::PUT, &path, Some(settings)).await?;
    let user = json!({ "username": "reader", "enabled": true, "email": "reader@example.com" });
    keyraft.admin(Method::POST, &format!("{path}/users"), Some(user)).await?;
    let found = keyraft.read(&format!("{path}/users?username=reader")).await?;
    let reader = format!("{path}/users/{}", found[0]["id"].as_str().context("no id")?);
    let mut all = Vec::new();

    // The page's URL has the realm's public host, which is not served here, so only its path is used.
    let home = Url::parse(keyraft.url())?;
    let at_home = |mut url: Url| {
        let _ = url.set_scheme(home.scheme());
        url.set_host(home.host_str())?;
        url.set_port(home.port()).map_err(|()| anyhow::anyhow!("no port"))?;
        Ok::<_, anyhow::Error>(url)
    };
    let mut agent = Agent::new(keyraft).with_headers(foreign_name());
    let page = format!("{}/realms/{realm}/login-actions/reset-credentials", keyraft.url());
    let mut form = agent.open(&page).await?.form()?;
    form.fill("username", "reader");
    form.action = at_home(form.action)?;
    agent.send(&form).await?;
    all.push(("mail: a forgotten password".to_owned(), mailbox.get(0).await?));

    let token = keyraft.token().await?;
    for kind in ["execute-actions-email", "reset-password-email", "send-verify-email"] {
        let request = keyraft.http().put(format!("{}{reader}/{kind}", keyraft.url())).bearer_auth(&token);
        let answer = whole(under_a_foreign_name(request.json(&json!(["UPDATE_PASSWORD"])))).await?;
        anyhow::ensure!(answer.starts_with("204"), "{kind}: {answer}");
        all.push((format!("mail: {kind}"), mailbox.get(all.len()).await?));
    }
    all.into_iter().map(|(what, mail)| Ok((what, format!("{}\n{}", mail.raw, mail.link()?)))).collect()
}

/// Finds the responses whose URLs name a spoofed host.
fn foreign(all: &[(String, String)]) -> Vec<&(String, String)> {
    // The request's `redirect_uri` may be reflected only escaped, in a page's links; here it is rejected.
    all.iter().filter(|(_, text)| text.contains("evil.example") || text.contains(":6666")).collect()
}

#[crate::ci_test]
async fn generated_urls_ignore_spoofed_host_headers() -> Result<()> {
    let keyraft = production(&[]).await?;

    let all = every_address(&keyraft, "master").await?;

    assert!(foreign(&all).is_empty(), "{:#?}", foreign(&all));
    for part in ["openid-configuration", "/account", "/users", "a token", "a forgotten password", "-email"] {
        let named = all.iter().any(|(path, text)| path.ends_with(part) && text.contains(NAME));
        assert!(named, "{part} names the server");
    }
    Ok(())
}

#[crate::ci_test]
async fn proxy_headers_are_accepted_only_from_trusted_addresses() -> Result<()> {
    // The test connects from a loopback address, so only the first server takes it for its proxy.
    for (trusted_addresses, expected_issuer) in [
        (LOOPBACK, "https://forwarded.example/realms/master"),
        ("10.0.0.0/8", "http://direct.example/realms/master"),
    ] {
        // A configured hostname would hide the headers' effect, so the server takes its name from the request.
        let keyraft = production(&[
            ("KC_HOSTNAME", ""),
            ("KC_HOSTNAME_STRICT", "false"),
            ("KC_PROXY_HEADERS", "xforwarded"),
            ("KC_PROXY_TRUSTED_ADDRESSES", trusted_addresses),
        ])
        .await?;

        let request = keyraft
            .http()
            .get(format!("{}/realms/master/.well-known/openid-configuration", keyraft.url()))
            .header("host", "direct.example")
            .header("x-forwarded-host", "forwarded.example")
            .header("x-forwarded-proto", "https");
        let discovery: Value = request.send().await?.json().await?;

        assert_eq!(discovery["issuer"], expected_issuer, "trusting {trusted_addresses}: {discovery}");
    }
    Ok(())
}

#[crate::ci_test]
async fn trusted_proxy_cannot_override_a_configured_hostname() -> Result<()> {
    let keyraft =
        production(&[("KC_PROXY_HEADERS", "xforwarded"), ("KC_PROXY_TRUSTED_ADDRESSES", LOOPBACK)]).await?;

    let all = every_address(&keyraft, "master").await?;

    assert!(foreign(&all).is_empty(), "{:#?}", foreign(&all));
    Ok(())
}

#[crate::ci_test]
async fn realm_frontend_url_overrides_the_hostname() -> Result<()> {
    let keyraft = production(&[]).await?;
    let realm = keyraft
        .realm("own", json!({ "attributes": { "frontendUrl": "https://login.shop.example" } }))
        .await?;

    let all = every_address(&keyraft, realm.name()).await?;

    assert!(foreign(&all).is_empty(), "{:#?}", foreign(&all));
    let (_, document) =
        all.iter().find(|(path, _)| path.ends_with("openid-configuration")).context("asked")?;
    assert!(document.contains(r#""issuer":"https://login.shop.example/realms/own""#), "{document}");
    Ok(())
}

#[crate::ci_test]
async fn dynamic_backchannel_changes_only_backchannel_urls() -> Result<()> {
    let keyraft = production(&[("KC_HOSTNAME_BACKCHANNEL_DYNAMIC", "true")]).await?;

    let document = format!("{}/realms/master/.well-known/openid-configuration", keyraft.url());
    let said: Value =
        keyraft.http().get(document).header("host", "inside.example:8080").send().await?.json().await?;

    assert_eq!(said["issuer"], format!("{NAME}/realms/master"));
    for browser in ["authorization_endpoint", "end_session_endpoint"] {
        assert!(said[browser].as_str().unwrap_or_default().starts_with(NAME), "{browser}: {said}");
    }
    for server in ["token_endpoint", "jwks_uri", "userinfo_endpoint", "introspection_endpoint"] {
        let address = said[server].as_str().unwrap_or_default();
        assert!(address.starts_with("http://inside.example:8080/realms/master/"), "{server}: {said}");
    }
    Ok(())
}

#[crate::ci_test]
async fn invalid_host_is_rejected_where_it_would_be_used() -> Result<()> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let document = format!("{}/realms/master/.well-known/openid-configuration", keyraft.url());

    for bad in ["a b", "a/b", "a@b", "a\"b", "a<b", "", "a:b", "[x]", "a,b", "a%2fb"] {
        let answer = keyraft.http().get(&document).header("host", bad).send().await?;
        let status = answer.status();
        assert_eq!(status, 400, "{bad:?}: {}", answer.text().await?);
    }
    let good: Value =
        keyraft.http().get(&document).header("host", "dev.example:81").send().await?.json().await?;
    assert_eq!(good["issuer"], "http://dev.example:81/realms/master");
    Ok(())
}

#[crate::ci_test]
async fn everything_works_below_a_path() -> Result<()> {
    let keyraft =
        production(&[("KC_HTTP_RELATIVE_PATH", "/auth"), ("KC_HOSTNAME", "https://sso.example.com")]).await?;
    let realm = keyraft.realm("below", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let back = Agent::new(&keyraft).sign_in(&shop.authorize(&[])?, &alice).await?;
    let tokens = shop.redeem(&parameter(&back, "code")?).await?;

    let (_, claims) = crate::support::forge::opened(tokens.text("access_token")?)?;
    assert_eq!(claims["iss"], format!("{NAME}/auth/realms/below"));
    let all = every_address(&keyraft, "below").await?;
    assert!(foreign(&all).is_empty(), "{:#?}", foreign(&all));
    let links = all.iter().flat_map(|(path, text)| {
        let links =
            text.match_indices("=\"/").map(move |(at, _)| (path, &text[at + 2..(at + 60).min(text.len())]));
        links.filter(|(_, link)| !link.starts_with("/auth/"))
    });
    let outside: Vec<_> = links.collect();
    assert!(outside.is_empty(), "{outside:#?}");
    Ok(())
}

#[crate::ci_test]
async fn cookies_over_https_are_bound_to_the_host_and_to_the_realm() -> Result<()> {
    let keyraft = production(&[]).await?;
    let realm = keyraft.realm("jar", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let asked = keyraft.http().get(shop.authorize(&[])?).send().await?;
    let mut lines: Vec<String> = set_cookies(&asked);
    let mut agent = Agent::new(&keyraft);
    agent.sign_in(&shop.authorize(&[])?, &alice).await?;
    let silent = keyraft.http().get(shop.authorize(&[("prompt", "login")])?).header("cookie", jar(&agent));
    lines.extend(set_cookies(&silent.send().await?));

    assert!(!lines.is_empty());
    for line in &lines {
        assert!(line.contains("; Secure"), "{line}");
        let is_keycloaks =
            ["KEYCLOAK_SESSION=", "KEYCLOAK_LOCALE=", "KEYCLOAK_REMEMBER_ME=", "KC_AUTH_SESSION_HASH="];
        if is_keycloaks.iter().any(|name| line.starts_with(name)) {
            continue;
        }
        let name = line.split('=').next().unwrap_or_default();
        assert!(name.starts_with("__Host-") && name.contains(".jar"), "{line}");
        assert!(
            line.contains("; Path=/;") && line.contains("; HttpOnly") && !line.contains("Domain"),
            "{line}"
        );
    }
    let names: Vec<String> = agent.cookies().into_iter().map(|(name, _)| name).collect();
    assert!(names.contains(&"__Host-keyraft-identity.jar".to_owned()), "{names:?}");
    Ok(())
}

#[tokio::test]
async fn a_cookie_with_two_values_or_without_its_prefix_counts_as_absent() -> Result<()> {
    let keyraft = production(&[]).await?;
    let realm = keyraft.realm("jar", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    agent.sign_in(&shop.authorize(&[])?, &alice).await?;
    let cookies = agent.cookies();
    let (name, value) =
        cookies.iter().find(|(name, _)| name.contains("identity")).context("no identity cookie")?;
    let ask = async |cookies: String| {
        let request = keyraft.http().get(shop.authorize(&[("prompt", "none")])?).header("cookie", cookies);
        let answer = request.send().await?;
        let location = answer.headers().get("location").context("no redirect")?.to_str()?.to_owned();
        Ok::<_, anyhow::Error>(location.contains("code="))
    };

    assert!(ask(format!("{name}={value}")).await?, "once it counts");
    assert!(ask(format!("{name}={value}; {name}={value}")).await?, "equal values count");
    let plain = name.trim_start_matches("__Host-");
    let other = name.replace(".jar", ".other");
    for planted in [
        format!("{name}=x; {name}={value}"),
        format!("{name}={value}; a=b; {name}="),
        format!("{plain}={value}"),
        format!("{other}={value}"),
        format!("KEYCLOAK_IDENTITY={value}"),
    ] {
        assert!(!ask(planted.clone()).await?, "{planted}");
    }
    Ok(())
}

#[crate::ci_test]
async fn cookies_reveal_neither_request_parameters_nor_user_input() -> Result<()> {
    let keyraft = production(&[]).await?;
    let realm = keyraft.realm("sealed", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let asked = [("state", "the-clients-state"), ("nonce", "the-clients-nonce")];
    let page = agent.open(&shop.authorize(&asked)?).await?;
    let mut form = page.form()?;
    form.fill("username", "alice");
    form.fill("password", &alice.password);
    let page = agent.send(&form).await?;

    let decoded: Vec<String> = agent.cookies().iter().map(|(_, value)| decoded(value)).collect();
    for secret in ["the-clients-state", "the-clients-nonce", "likes long walks", "127.0.0.1:9"] {
        assert!(!decoded.iter().any(|text| text.contains(secret)), "{secret} in {decoded:?}");
        let links: Vec<_> = page.body.split('"').filter(|text| text.contains("login-actions")).collect();
        assert!(!links.iter().any(|link| link.contains(secret)), "{secret} in {links:?}");
    }
    Ok(())
}

/// A value as it stands, and every part of it read as base64.
fn decoded(value: &str) -> String {
    use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
    let parts = value.split('.').filter_map(|part| URL_SAFE_NO_PAD.decode(part).ok());
    let parts: Vec<_> = parts.map(|part| String::from_utf8_lossy(&part).into_owned()).collect();
    format!("{value} {}", parts.join(" "))
}

fn jar(agent: &Agent) -> String {
    let pairs: Vec<_> = agent.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.join("; ")
}

fn set_cookies(answer: &reqwest::Response) -> Vec<String> {
    let lines = answer.headers().get_all("set-cookie").iter();
    lines.filter_map(|line| line.to_str().ok()).map(str::to_owned).collect()
}

#[crate::ci_test]
async fn admin_token_must_have_this_servers_issuer() -> Result<()> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let token = keyraft.token().await?;
    let users = format!("{}/admin/realms/master/users", keyraft.url());

    let own = keyraft.http().get(&users).bearer_auth(&token).send().await?.status();
    let foreign =
        keyraft.http().request(Method::GET, &users).bearer_auth(&token).header("host", "other.example");

    assert_eq!((own.as_u16(), foreign.send().await?.status().as_u16()), (200, 401));
    Ok(())
}

#[crate::ci_test]
async fn admin_urls_use_the_admin_hostname() -> Result<()> {
    let keyraft = production(&[("KC_HOSTNAME_ADMIN", "https://admin.example.com")]).await?;

    let made = keyraft.admin(Method::POST, "/admin/realms", Some(json!({ "realm": "named" }))).await?;
    let discovery = keyraft.read("/realms/named/.well-known/openid-configuration").await?;

    assert_eq!(made.headers()["location"], "https://admin.example.com/admin/realms/named");
    assert_eq!(discovery["issuer"], format!("{NAME}/realms/named"));
    Ok(())
}
