//! The dialects of proxies, the server's hostname and proxy settings, and the client's settings.

use anyhow::Result;
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use url::Url;

use super::{ENABLED, protect, visitor};
use crate::{console::Console, keyraft, support::shop::reply};

const KEYRAFT: &str = env!("CARGO_BIN_EXE_keyraft");

/// Sends Envoy's check for a request line such as `GET /page`, which no library may normalize. Returns the response.
async fn envoy(keyraft: &Keyraft, request: (&str, &str), cookies: &str) -> Result<String> {
    let (method, target) = request;
    let port = Url::parse(keyraft.url())?.port().unwrap_or_default();
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    let head = format!(
        "{method} /auth/realms/dialects/forward-auth/wiki/envoy{target} HTTP/1.1\r\nhost: wiki.example\r\n\
         x-forwarded-proto: https\r\nx-forwarded-host: docs.example\r\naccept: text/html\r\ncookie: {cookies}\r\n\
         content-length: 0\r\nconnection: close\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response)
}

#[crate::ci_test]
async fn forward_auth_speaks_the_dialects_of_nginx_and_envoy() -> Result<()> {
    let settings = [
        ("KC_PROXY_HEADERS", "xforwarded"),
        ("KC_HTTP_RELATIVE_PATH", "/auth"),
        ("KC_HTTP_ACCEPT_NON_NORMALIZED_PATHS", "true"),
    ];
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &settings).await?;
    let realm = keyraft.realm("dialects", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut browser = visitor(&keyraft, &realm);

    // The forwarded host names the application, and never the issuer.
    let started = browser.request("/", &[("accept", "text/html"), ("x-forwarded-prefix", "/app")]).await?;
    assert!(started.header("location")?.starts_with(&realm.endpoint("auth")), "{started:?}");
    let unnamed = envoy(&keyraft, ("GET", "/"), "").await?;
    assert!(unnamed.starts_with("HTTP/1.1 403") && unnamed.contains("hostname.url"), "{unnamed}");
    realm.change(json!({ "attributes": { "frontendUrl": keyraft.url() } })).await?;

    let callback = browser.callback("/", &alice).await?;
    let mut nginx = browser.clone();
    nginx.endpoint.push_str("/nginx");
    for target in ["/", callback.as_str(), "/_keyraft/sign-out"] {
        let verdict = nginx.navigate(target).await?;
        assert_eq!((verdict.status, verdict.header("set-cookie").is_ok()), (401, false), "{target}");
    }
    let finished = envoy(&keyraft, ("GET", &callback), &browser.cookie_header()).await?;
    assert!(finished.contains("location: https://wiki.example/\r\n"), "{finished}");
    // A public browser's HTTPS connection to the application satisfies `sslRequired`.
    let callback = browser.callback("/", &alice).await?;
    let finished = browser.request(&callback, &[("x-forwarded-for", "203.0.113.9")]).await?;
    assert_eq!(finished.header("location")?, "https://wiki.example/");
    nginx.cookies.clone_from(&browser.cookies);
    assert_eq!(nginx.navigate("/").await?.header("remote-user")?, "alice");

    for request in [
        ("GET", "/"),
        ("DELETE", "/a//b;c=%E9?d=%00"),
        ("OPTIONS", "/api"),
        ("GET", "/../../../.well-known/openid-configuration"),
    ] {
        let refused = envoy(&keyraft, request, "").await?;
        let admitted = envoy(&keyraft, request, &browser.cookie_header()).await?;
        assert!(refused.starts_with("HTTP/1.1 302"), "{request:?}: {refused}");
        assert!(
            admitted.starts_with("HTTP/1.1 200") && admitted.contains("remote-user: alice"),
            "{admitted}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_refuses_an_untrusted_proxy() -> Result<()> {
    let settings = [("KC_PROXY_TRUSTED_ADDRESSES", "192.0.2.1")];
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &settings).await?;
    let realm = keyraft.realm("untrusted", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;

    let verdict = visitor(&keyraft, &realm).navigate("/").await?;

    assert!(verdict.status == 403 && verdict.body.contains("proxy.trusted_addresses"), "{verdict:?}");
    Ok(())
}

#[tokio::test]
async fn forward_auth_is_set_by_administrators_and_shown_in_the_console() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-setup", json!({})).await?;
    for path in ["auth", "/", "/auth/", "//evil.example", "/a/../b", "/a?b"] {
        let refused = protect(&realm, "wiki", json!({ "keyraft.forward-auth.path": path })).await;
        assert!(refused.is_err_and(|error| error.to_string().contains("400")), "{path}");
    }
    let access = realm.path("/clients-initial-access");
    let access: serde_json::Value =
        keyraft.admin(Method::POST, &access, Some(json!({ "count": 1 }))).await?.json().await?;
    let request = keyraft.http().post(format!("{}/clients-registrations/default", realm.issuer()));
    let request = request.bearer_auth(access["token"].as_str().unwrap_or_default());
    let registered =
        reply(request.json(&json!({ "clientId": "own", "attributes": { ENABLED: "true" } }))).await?;
    assert_eq!(registered.status, 403, "{registered:?}");

    let uuid = protect(&realm, "my wiki;", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    for proxy in ["", "caddy", "nginx", "envoy"] {
        let page = console.open(&format!("clients/{uuid}/setup?proxy={proxy}")).await?.0.body;
        assert_eq!(page.contains("keyraft:8080"), proxy != "envoy", "{page}");
        assert!(page.matches("/realms/forward-setup/forward-auth/my%20wiki%3B").count() > 1, "{page}");
        assert!(!page.contains("wiki.example.com"), "{page}");
    }
    Ok(())
}
