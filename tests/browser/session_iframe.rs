//! The session iframe (OpenID Connect Session Management 1.0), asked from a sibling frame as the specification describes.

use anyhow::{Context as _, Result};
use keyraft_harness::{Browser, Keyraft, Window};
use serde_json::json;
use tokio::net::TcpListener;
use url::Url;

use crate::KEYRAFT;

/// Loads the iframe at `url`, posts `message` to it from a second frame, and returns the response.
const ASK: &str = "const frame = () => document.body.appendChild(document.createElement('iframe'))
    const provider = frame(), client = frame()
    return new Promise(resolve => {
      client.contentWindow.onmessage = event => resolve(event.data)
      const post = new client.contentWindow.Function('to', 'text', 'to.postMessage(text, \"*\")')
      provider.onload = () => post(provider.contentWindow, message)
      provider.src = url
    })";

#[tokio::test]
async fn session_iframe_answers_a_sibling_frame_of_an_allowed_origin() -> Result<()> {
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("session-iframe", json!({})).await?;
    let alice = realm.person("alice").await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    // The same site as the server's, so that the browser's setting for third-party cookies does not matter.
    let site = format!("http://localhost:{}/", listener.local_addr()?.port());
    let page = axum::Router::new().fallback(|| std::future::ready(axum::response::Html("<p>Shop</p>")));
    tokio::spawn(axum::serve(listener, page).into_future());
    realm.client("shop", json!({ "redirectUris": [site] })).await?;
    realm.client("bank", json!({ "redirectUris": ["https://bank.test/"] })).await?;
    let query = [("client_id", "shop"), ("response_type", "code"), ("redirect_uri", site.as_str())];
    browser.go(Url::parse_with_params(&realm.endpoint("auth"), query)?.as_str()).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&site).await?;
    let back = Url::parse(&browser.url().await?)?;
    let (_, sid) =
        back.query_pairs().find(|(name, _)| name == "session_state").context("no session_state")?;
    let url = realm.endpoint("login-status-iframe.html");

    for (message, status) in [
        (format!("shop {sid}"), "unchanged"),
        ("shop another".to_owned(), "changed"),
        (format!("bank {sid}"), "error"),
    ] {
        let script = format!("const url = {}, message = {}; {ASK}", json!(url), json!(message));
        assert_eq!(browser.run(&script).await?, status, "{message}");
    }

    // A browser without Web Crypto compares the cookie with the server's digest.
    let query = [("client_id", "shop"), ("origin", site.trim_end_matches('/')), ("session_state", &*sid)];
    let answer = keyraft.http().get(Url::parse_with_params(&format!("{url}/init"), query)?).send().await?;
    let digest = answer.headers().get("keyraft-session-digest").context("no digest")?.to_str()?;
    browser.go(&url).await?;
    let cookies = browser.run("return document.cookie").await?.to_string();
    assert!(cookies.contains(&format!("KEYCLOAK_SESSION={digest}")), "{cookies}");

    // A migrated session may have the cookie of an older Keycloak.
    for older in [keyraft_crypto::digest::sha256_base64url(sid.as_bytes()), format!("realm/user/{sid}")] {
        let cookie = json!(format!("KEYCLOAK_SESSION={older}; Path=/realms/{}/", realm.name()));
        browser.go(&url).await?;
        browser.run(&format!("document.cookie = {cookie}")).await?;
        browser.go(&site).await?;
        for (session, status) in [(&*sid, "unchanged"), ("another", "changed")] {
            let script = format!("const url = {}, message = 'shop {session}'; {ASK}", json!(url));
            assert_eq!(browser.run(&script).await?, status, "{older}");
        }
    }
    Ok(())
}

/// Posts 150 different messages to the page, and returns the number of requests that it has sent when all are answered.
const FLOOD: &str = "let requests = 0, answers = 0
    const send = XMLHttpRequest.prototype.send
    XMLHttpRequest.prototype.send = function () { requests++; send.call(this) }
    return new Promise(resolve => {
      addEventListener('message', event => event.data === 'error' && ++answers === 150 && resolve(requests))
      for (let number = 0; number < 150; number++) postMessage(`client-${number} session`, '*')
    })";

#[tokio::test]
async fn session_iframe_sends_at_most_a_hundred_requests() -> Result<()> {
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("session-iframe-flood", json!({})).await?;
    browser.go(&realm.endpoint("login-status-iframe.html")).await?;

    assert_eq!(browser.run(FLOOD).await?, 100);
    Ok(())
}
