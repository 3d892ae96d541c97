//! Oversized and malformed input is rejected early.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Shop, parameter, reply},
};

const KIB: usize = 1024;

#[tokio::test]
async fn a_form_of_more_than_64_kib_or_100_fields_is_413_everywhere() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forms", json!({})).await?;
    let actions = ["authenticate", "required-action", "consent", "reset-credentials", "registration"];
    let actions = actions.map(|name| format!("{}/login-actions/{name}", realm.issuer()));
    let endpoints =
        ["token", "token/introspect", "revoke", "auth", "logout", "logout/logout-confirm", "userinfo"];
    let endpoints = endpoints.map(|name| realm.endpoint(name));

    let long = format!("a={}", "x".repeat(64 * KIB));
    let many = vec!["a=b"; 101].join("&");
    for url in endpoints.iter().chain(&actions) {
        for body in [&long, &many] {
            let request =
                keyraft.http().post(url).header("content-type", "application/x-www-form-urlencoded");
            let status = request.body(body.clone()).send().await?.status();
            assert_eq!(status, 413, "{url}, {} bytes", body.len());
        }
    }

    // The same applies during a login.
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fields = vec![("a".to_owned(), "x".repeat(64 * KIB))];
    assert_eq!(agent.send(&form).await?.status, 413);
    form.fields = vec![("a".to_owned(), "b".to_owned()); 101];
    assert_eq!(agent.send(&form).await?.status, 413);
    Ok(())
}

#[crate::ci_test]
async fn a_query_of_more_than_100_fields_is_refused() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("query", json!({})).await?;

    let url = format!("{}?{}", realm.endpoint("auth"), vec!["a=b"; 101].join("&"));

    let status = keyraft.http().get(url).send().await?.status().as_u16();
    assert!((400..500).contains(&status), "{status}");
    Ok(())
}

#[crate::ci_test]
async fn password_over_1_kib_is_treated_as_wrong() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("passwords", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let ask = async |password: &str| {
        shop.token(&[("grant_type", "password"), ("username", "alice"), ("password", password)]).await
    };
    let path = realm.path(&format!("/users/{}/reset-password", alice.id));
    let set = async |password: &str| {
        let body = json!({ "type": "password", "value": password, "temporary": false });
        keyraft.admin(Method::PUT, &path, Some(body)).await
    };

    // The realm's own limit, of 64 characters by default where a policy asks for it, is not this one.
    let longest = "x".repeat(KIB);
    set(&longest).await?;
    assert_eq!(ask(&longest).await?.status, 200);
    let too_long = "x".repeat(KIB + 1);
    assert!(set(&too_long).await.is_err());
    assert_eq!(ask(&too_long).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(ask(&"x".repeat(40 * KIB)).await?.refusal(), (400, "invalid_grant"));

    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", "alice");
    form.fill("password", &too_long);
    let page = agent.send(&form).await?;
    assert!(page.status == 200 && page.body.contains("Invalid username or password."), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn long_names_and_parameters_cause_no_server_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("long", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    for size in [255, 256, 4_000, 4_001, 20_000] {
        let text = "x".repeat(size);
        for name in [
            "state",
            "nonce",
            "scope",
            "login_hint",
            "ui_locales",
            "acr_values",
            "claims",
            "prompt",
            "client_id",
        ] {
            let page = Agent::new(&keyraft).open(&shop.authorize(&[(name, &text)])?).await?;
            assert!(page.status < 500, "{name} of {size}: {}\n{}", page.status, keyraft.log());
        }
        let form = [("grant_type", "password"), ("username", text.as_str()), ("password", "guess")];
        assert_eq!(shop.token(&form).await?.refusal(), (400, "invalid_grant"), "{size}");
        for grant in ["refresh_token", "authorization_code"] {
            let form = [("grant_type", grant), ("refresh_token", &text), ("code", &text)];
            let answer = shop.token(&form).await?;
            assert_eq!(answer.status, 400, "{grant} of {size}: {answer:?}");
        }
        let answer = shop.userinfo(&text).await?;
        assert!((400..500).contains(&answer.status), "{answer:?}");
    }
    // A state of the maximum length is returned intact.
    let state = "s".repeat(1_500);
    let back = Agent::new(&keyraft).sign_in(&shop.authorize(&[("state", &state)])?, &alice).await?;
    assert_eq!(parameter(&back, "state")?, state);
    Ok(())
}

#[crate::ci_test]
async fn headers_that_are_too_large_end_the_request_and_not_the_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = format!("{}/realms/master", keyraft.url());

    for (name, size) in [("x-long", 300 * KIB), ("cookie", 300 * KIB), ("authorization", 300 * KIB)] {
        let answer = keyraft.http().get(&realm).header(name, "x".repeat(size)).send().await?;
        assert_eq!(answer.status(), 431, "{name}");
    }
    let many = (0..300).map(|number| format!("c{number}=v")).collect::<Vec<_>>().join("; ");
    assert!(keyraft.http().get(&realm).header("cookie", many).send().await?.status().as_u16() < 500);
    assert_eq!(keyraft.http().get(&realm).send().await?.status(), 200);
    Ok(())
}

#[crate::ci_test]
async fn malformed_authorization_header_is_rejected_at_every_endpoint() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("malformed", json!({})).await?;
    let users = format!("{}{}", keyraft.url(), realm.path("/users"));

    for bad in [
        "Basic",
        "Basic ",
        "Basic !!!",
        "Basic Og==",
        "Basic eA==",
        "Bearer",
        "Bearer ",
        "Bearer a.b",
        "Bearer ..",
        "x",
        "",
    ] {
        let form = [("grant_type", "client_credentials")];
        let token = keyraft.http().post(realm.endpoint("token")).form(&form).header("authorization", bad);
        let token = reply(token).await?;
        assert!((400..500).contains(&token.status), "{bad:?}: {token:?}");
        for url in [&realm.endpoint("userinfo"), &users] {
            let answer = reply(keyraft.http().get(url).header("authorization", bad)).await?;
            assert_eq!(answer.status, 401, "{bad:?} at {url}: {answer:?}");
        }
    }
    Ok(())
}

/// Sends text to the admin API as its administrator.
async fn admin_text(keyraft: &keyraft_harness::Keyraft, path: &str, body: String) -> Result<u16> {
    let request = keyraft.http().post(format!("{}{path}", keyraft.url())).bearer_auth(keyraft.token().await?);
    Ok(request.header("content-type", "application/json").body(body).send().await?.status().as_u16())
}

#[crate::ci_test]
async fn admin_json_has_depth_and_size_limits() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("depth", json!({})).await?;

    for depth in [100, 10_000, 200_000] {
        let nested = format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        let objects = format!("{}1{}", r#"{"a":"#.repeat(depth), "}".repeat(depth));
        for body in [&nested, &objects, &format!(r#"{{"username":"x","attributes":{nested}}}"#)] {
            for path in ["/users", "/clients", "/roles", "/groups", "/client-scopes"] {
                let status = admin_text(&keyraft, &realm.path(path), body.clone()).await?;
                assert!((400..500).contains(&status), "{path}, {depth} deep: {status}\n{}", keyraft.log());
            }
            let status = admin_text(&keyraft, "/admin/realms", body.clone()).await?;
            assert!((400..500).contains(&status), "a realm, {depth} deep: {status}");
        }
    }
    let large = json!({ "username": "x".repeat(3 * KIB * KIB) }).to_string();
    assert_eq!(admin_text(&keyraft, &realm.path("/users"), large).await?, 413);
    assert_eq!(keyraft.read(&realm.path("/users")).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn invalid_admin_json_is_a_client_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("json", json!({})).await?;

    for body in [
        "",
        "null",
        "1",
        "\"x\"",
        "[]",
        "{",
        "{\"username\":1}",
        "{\"username\":{}}",
        "{\"username\":\"a\",\"username\":\"b\"}",
        "{\"enabled\":\"perhaps\",\"username\":\"abc\"}",
        "\u{0}",
    ] {
        let status = admin_text(&keyraft, &realm.path("/users"), body.to_owned()).await?;
        assert!((400..500).contains(&status), "{body:?}: {status}\n{}", keyraft.log());
    }
    let mut bytes = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/users")));
    bytes = bytes.bearer_auth(keyraft.token().await?).header("content-type", "application/json");
    assert_eq!(bytes.body(b"{\"username\":\"\xff\xfe\"}".to_vec()).send().await?.status(), 400);
    Ok(())
}

#[crate::ci_test]
async fn user_input_cannot_inject_log_lines() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("log", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let forged = "alice\r\n2026-01-01T00:00:00Z  INFO forged-line\u{1b}[2J\u{1b}]0;x\u{7}\u{202e}\u{2028}";

    shop.token(&[("grant_type", "password"), ("username", forged), ("password", "guess")]).await?;
    shop.token(&[("grant_type", forged)]).await?;
    shop.token(&[("grant_type", "client_credentials"), ("scope", forged)]).await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", forged);
    form.fill("password", "guess");
    agent.send(&form).await?;
    agent.open(&shop.authorize(&[("client_id", forged)])?).await?;
    agent.open(&shop.authorize(&[("redirect_uri", forged)])?).await?;
    let _ = keyraft.realm(forged, json!({})).await;
    let user = json!({ "username": forged, "email": forged });
    let _ = keyraft.admin(Method::POST, &realm.path("/users"), Some(user)).await;

    let log = keyraft.whole_log();
    assert!(!log.lines().any(|line| line.starts_with("2026-01-01")), "{log}");
    for character in ['\u{1b}', '\u{7}', '\u{202e}', '\u{2028}', '\r'] {
        assert!(!log.contains(character), "{character:?} in the log");
    }
    Ok(())
}

#[crate::ci_test]
async fn submitted_secrets_are_not_logged() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("secrets", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let code = shop.code(&mut Agent::new(&keyraft), &alice).await?;
    let tokens = shop.redeem(&code).await?;
    shop.redeem(&code).await?;
    shop.token(&[("grant_type", "password"), ("username", "alice"), ("password", "a wrong password")])
        .await?;
    shop.refresh(tokens.text("refresh_token")?).await?;

    let log = keyraft.whole_log();
    let texts = [&alice.password, &code, "a wrong password", crate::support::shop::SECRET];
    let tokens: Vec<&str> = ["access_token", "refresh_token", "id_token"]
        .into_iter()
        .map(|name| tokens.text(name))
        .collect::<Result<_>>()?;
    for secret in texts.into_iter().chain(tokens) {
        assert!(!log.contains(secret), "{secret} is in the log: {log}");
    }
    Ok(())
}

#[crate::ci_test]
async fn non_normalized_path_is_rejected() -> Result<()> {
    let keyraft = keyraft().await?;
    let host = keyraft.url().strip_prefix("http://").context("http")?;

    // Clients tidy paths up before they send them: these go over a bare connection.
    for path in [
        "/realms/../admin/realms",
        "/realms/master/../../admin/realms",
        "//admin/realms",
        "/realms/%2e%2e/admin/realms",
        "/realms/master/.;/x",
        "/realms/master%2f..%2f..%2fadmin",
        "/realms\\master",
    ] {
        let status = raw(host, path).await?;
        assert!((400..500).contains(&status), "{path}: {status}");
    }
    assert_eq!(raw(host, "/realms/master").await?, 200);
    Ok(())
}

async fn raw(host: &str, path: &str) -> Result<u16> {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let mut stream = tokio::net::TcpStream::connect(host.replace("localhost", "127.0.0.1")).await?;
    stream
        .write_all(format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n").as_bytes())
        .await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    let status = answer.split_whitespace().nth(1).context("no status")?;
    Ok(status.parse()?)
}

#[crate::ci_test]
async fn many_multivalued_fields_cause_no_server_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("scopes", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let scopes = "openid ".repeat(500);
    let answer = shop.token(&[("grant_type", "client_credentials"), ("scope", &scopes)]).await?;
    assert!(answer.status < 500, "{answer:?}");
    let claims: Value = json!({ "id_token": (0..200).map(|n| (format!("c{n}"), Value::Null)).collect::<serde_json::Map<_, _>>() });
    let page = Agent::new(&keyraft).open(&shop.authorize(&[("claims", &claims.to_string())])?).await?;
    assert!(page.status < 500, "{}", page.status);
    Ok(())
}

#[crate::ci_test]
async fn request_too_large_for_the_login_form_is_rejected_up_front() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("large", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let long = "x".repeat(4_000);
    let claims = json!({ "id_token": { "acr": { "value": long[..3_900] } } }).to_string();
    let asked = [("state", &*long), ("nonce", &long), ("acr_values", &long), ("claims", &claims)];

    let page = Agent::new(&keyraft).open(&shop.authorize(&asked)?).await?;

    assert_eq!(page.status, 400);
    assert!(page.body.contains("shorten its state and nonce"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn the_longest_state_and_nonce_come_back_together() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("large", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let long = "x".repeat(4_000);
    let asked = shop.authorize(&[("state", &long), ("nonce", &long), ("acr_values", &long)])?;

    let back = Agent::new(&keyraft).sign_in(&asked, &alice).await?;
    let tokens = shop.redeem(&parameter(&back, "code")?).await?;

    assert_eq!(parameter(&back, "state")?, long);
    assert_eq!(crate::support::shop::claims(tokens.text("id_token")?)?["nonce"], long);
    Ok(())
}
