//! Many tabs, long URLs, CORS preflights and offline scopes, and the requests of ingress-nginx.

use std::collections::VecDeque;

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{WIKI, protect, visitor};
use crate::keyraft;

#[crate::ci_test]
async fn forward_auth_returns_every_restored_tab_to_its_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-tabs", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;
    let alice = realm.person("alice").await?;

    for in_turns in [false, true] {
        let mut browser = visitor(&keyraft, &realm);
        let mut tabs = VecDeque::new();
        for tab in 0..11 {
            let page = format!("/explore/{tab}?share=100%&q={}", "x".repeat(tab * 200));
            tabs.push_back((browser.navigate(&page).await?.header("location")?.to_owned(), page));
            assert!(browser.cookie_header().len() < 2_500);
        }
        while let Some((login, page)) = tabs.pop_front() {
            let callback = browser.agent.sign_in(&login, &alice).await?;
            let verdict = browser.navigate(callback.as_str().trim_start_matches(WIKI)).await?;
            let next = verdict.header("location")?;
            if next.starts_with(&realm.endpoint("auth")) {
                tabs.insert(if in_turns { tabs.len() } else { 0 }, (next.to_owned(), page));
            } else {
                assert_eq!(next, format!("{WIKI}{page}"));
                assert_eq!(browser.navigate(&page).await?.status, 200);
            }
        }
    }
    Ok(())
}

/// The previous release finds the cookie by that name alone.
#[crate::ci_test]
async fn forward_auth_names_a_small_cookie_after_the_state_for_urls_of_any_length() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-state", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;
    let alice = realm.person("alice").await?;

    for length in [10, 198, 199, 380, 2_048] {
        let mut browser = visitor(&keyraft, &realm);
        let page = format!("{:x<length$}", "/page?q=");
        let callback = browser.callback(&page, &alice).await?;
        let state = crate::support::shop::parameter(&format!("{WIKI}{callback}").parse()?, "state")?;
        let cookie = browser.cookie_header();

        assert!(cookie.contains(&format!(".{state}=")) && cookie.len() < 850, "{cookie}");
        assert_eq!(browser.navigate(&callback).await?.header("location")?, format!("{WIKI}{page}"));
    }
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_redirect_for_the_longest_url_fits_into_4_kib() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-size", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;

    for path in [5, 75, 375] {
        let page = format!("{:x<2048}", format!("/{}?q=", "p".repeat(path)));
        let started = visitor(&keyraft, &realm).navigate(&page).await?;
        let size: usize =
            started.headers.iter().map(|(name, value)| name.as_str().len() + value.len() + 4).sum();
        assert!(started.status == 302 && size < 4_070, "{path}: {size}");
    }
    Ok(())
}

#[tokio::test]
async fn forward_auth_drops_the_cookies_of_tabs_that_opened_at_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-at-once", json!({})).await?;
    protect(&realm, "wiki", json!({})).await?;
    let mut browser = visitor(&keyraft, &realm);
    let callback = browser.callback("/first", &realm.person("alice").await?).await?;
    for tab in 0..30 {
        let mut other = visitor(&keyraft, &realm);
        other.navigate(&format!("/explore/{tab}")).await?;
        browser.cookies.extend(other.cookies);
    }

    assert_eq!(browser.navigate(&callback).await?.header("location")?, format!("{WIKI}/first"));

    assert!(browser.cookie_header().len() < 2_500);
    assert_eq!(browser.status().await?, 200);
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_with_default_offline_access_keeps_the_online_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-offline", json!({})).await?;
    let client = json!({
        "redirectUris": [format!("{WIKI}/*")], "attributes": { super::ENABLED: "true" },
        "defaultClientScopes": ["profile", "offline_access"], "optionalClientScopes": [],
    });
    let client = realm.path(&format!("/clients/{}", realm.client("wiki", client).await?));
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let roles = realm.path(&format!("/users/{}/role-mappings/realm", bob.id));
    keyraft.admin(Method::DELETE, &roles, Some(keyraft.read(&roles).await?)).await?;

    for user in [alice, bob] {
        let mut browser = visitor(&keyraft, &realm);
        assert_eq!(browser.sign_in("/page", &user).await?, format!("{WIKI}/page"));
        assert_eq!(browser.status().await?, 200);
        keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", user.id)), None).await?;
        assert_eq!(browser.status().await?, 401);
    }
    assert_eq!(keyraft.read(&format!("{client}/offline-session-count")).await?["count"], 0);
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_passes_only_allowed_preflights_and_without_identity() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forward-cors", json!({})).await?;
    let client = realm.path(&format!("/clients/{}", protect(&realm, "wiki", json!({})).await?));
    keyraft.admin(Method::PUT, &client, Some(json!({ "webOrigins": ["https://app.example"] }))).await?;
    let origin = ("origin", "https://app.example");
    let asks = ("access-control-request-method", "PUT");
    let forwarded = ("x-forwarded-method", "OPTIONS");
    let original = ("x-original-method", "OPTIONS");
    let url = ("x-original-url", "https://wiki.example/api");
    let mut browser = visitor(&keyraft, &realm);
    browser.sign_in("/", &realm.person("alice").await?).await?;

    assert_eq!(browser.request("/api", &[origin, asks, forwarded]).await?.status, 401);
    let on = json!({ "attributes": { "keyraft.forward-auth.preflights": "true" } });
    keyraft.admin(Method::PUT, &client, Some(on)).await?;
    let passed = browser.request("/api", &[origin, asks, forwarded]).await?;
    assert_eq!((passed.status, passed.header("remote-user")?, passed.header("remote-roles")?), (200, "", ""));

    for (dialect, headers, status) in [
        ("", vec![origin, asks, forwarded], 200),
        ("", vec![("origin", "https://other.example"), asks, forwarded], 401),
        ("", vec![asks, forwarded], 401),
        ("", vec![origin, forwarded], 401),
        ("", vec![origin, asks, original], 401),
        ("", vec![origin, asks, forwarded, ("x-forwarded-method", "GET")], 401),
        ("", vec![origin, asks, forwarded, ("remote-user", "root")], 403),
        ("", vec![origin, asks, forwarded, ("remote_user", "root")], 403),
        ("/nginx", vec![origin, asks, forwarded, original], 401),
        ("/envoy/api", vec![("host", "wiki.example"), origin, asks, forwarded, original], 401),
        ("/ingress-nginx", vec![url, origin, asks, forwarded], 401),
        ("/ingress-nginx", vec![url, origin, asks, original], 200),
    ] {
        let mut caller = visitor(&keyraft, &realm);
        caller.endpoint.push_str(dialect);
        assert_eq!(caller.request("/api", &headers).await?.status, status, "{dialect} {headers:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn forward_auth_signs_in_through_ingress_nginx_by_its_own_headers() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "attributes": { "frontendUrl": keyraft.url() } });
    let realm = keyraft.realm("forward-ingress", settings).await?;
    protect(&realm, "wiki", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut browser = visitor(&keyraft, &realm);
    let mut agent = browser.agent.clone();
    let plain = browser.endpoint.clone();
    // The caller's own `X-Forwarded-Host`, which this controller passes on.
    browser.origin = "https://docs.example".to_owned();
    let mut ask = async |path: &str, header: (&str, &str)| {
        browser.endpoint = format!("{plain}{path}");
        browser.request("/", &[header, ("sec-fetch-mode", "navigate")]).await
    };
    let page = ("x-original-url", "https://wiki.example/a%20b?c=1&d=2");
    let host = ("host", "wiki.example");
    let sign_in = |url: &str| format!("/ingress-nginx/_keyraft/sign-in?rd={url}");

    assert_eq!(ask("/ingress-nginx", page).await?.status, 401);
    let started = ask(&sign_in("https://wiki.example%2Fa%2520b%3Fc%3D1%26d%3D2"), host).await?;
    let callback = agent.sign_in(started.header("location")?, &alice).await?;
    let finished = ask(&callback.as_str().replacen(WIKI, "/ingress-nginx", 1), host).await?;
    assert_eq!(finished.header("location")?, page.1);
    assert_eq!(ask("/ingress-nginx", page).await?.header("remote-user")?, "alice");

    assert_eq!(ask("/nginx", page).await?.status, 401, "other dialects ignore X-Original-URL");
    for (url, status) in [
        ("https://docs.example/x", 401),
        ("https://other.example/x", 403),
        ("https://wiki.example@other.example/x", 403),
        ("", 403),
    ] {
        assert_eq!(ask("/ingress-nginx", ("x-original-url", url)).await?.status, status, "{url}");
        assert_eq!(ask(&sign_in(url), host).await?.header("location")?, "https://wiki.example/");
    }
    let unrouted = ("x-original-url", "https://wiki.example/_keyraft/sign-in");
    assert_eq!(ask("/ingress-nginx", unrouted).await?.status, 403, "401 would cause a redirect loop");
    Ok(())
}
