//! The rules against passwords that are easy to guess, or known from a data breach.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use anyhow::Result;
use axum::{Router, extract::Path, routing::get};
use http::{HeaderMap, Method, StatusCode};
use keyraft_crypto::{digest, encoding};
use keyraft_harness::{Agent, Realm};
use serde_json::json;

use crate::{console::Console, in_process, keyraft, support::shop::Shop};

const STRONG: &str = "harbour lentil oboe";
const BREACHED: &str = "correct horse battery staple";

/// Sets a password on every path of the admin API, and returns the common answer.
async fn set(realm: &Realm<'_>, user: &str, password: &str) -> Result<String> {
    let credential = json!({"type": "password", "value": password});
    let new = json!({"username": keyraft_crypto::random::uuid(), "credentials": [credential]});
    let mut answers = Vec::new();
    for (method, path, body) in [
        (Method::PUT, format!("/users/{user}/reset-password"), credential.clone()),
        (Method::PUT, format!("/users/{user}"), json!({"credentials": [credential]})),
        (Method::POST, "/users".to_owned(), new),
    ] {
        let said = realm
            .keyraft()
            .admin(method, &realm.path(&path), Some(body))
            .await
            .err()
            .map(|error| error.to_string());
        let causes = ["easy to guess", "data breach", "unavailable"];
        let cause =
            said.as_deref().map(|said| causes.into_iter().find(|cause| said.contains(cause)).unwrap_or(said));
        answers.push(cause.unwrap_or("accepted").to_owned());
    }
    // Creating a user answers with Keycloak's one message for every rule.
    assert_eq!(answers[0] == "accepted", answers[2] == "accepted", "{answers:?}");
    assert_eq!(answers[0] == "accepted", answers[1] == "accepted", "{answers:?}");
    Ok(answers.swap_remove(0))
}

#[crate::ci_test]
async fn guessable_password_is_refused_once_the_console_says_so() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("guessable", json!({"registrationAllowed": true})).await?;
    let alice = realm.person("alice").await?;
    assert_eq!(set(&realm, &alice.id, "password1234").await?, "accepted");

    let rule = [("attributes/keyraft.passwords.refuse-common", "true")];
    Console::of(&realm).await?.submit("authentication/password-policy", &rule).await?;
    assert_eq!(set(&realm, &alice.id, "password1234").await?, "easy to guess");
    assert_eq!(set(&realm, &alice.id, STRONG).await?, "accepted");

    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
    for (name, value) in
        [("username", "bob"), ("email", "bob@example.test"), ("firstName", "B"), ("lastName", "B")]
    {
        form.fill(name, value);
    }
    form.fill("password", "Password1234!");
    form.fill("password-confirm", "Password1234!");
    let page = agent.send(&form).await?.body;
    assert!(page.contains("This password is too easy to guess."), "{page}");
    Ok(())
}

#[tokio::test]
async fn breached_password_is_refused_and_the_realm_decides_what_an_outage_does() -> Result<()> {
    let hash = |password: &str| encoding::hex(&digest::sha1(password.as_bytes())).to_uppercase();
    let asked = Arc::new(Mutex::new(Vec::new()));
    let is_down = Arc::new(AtomicBool::new(false));
    // The documented rules: a prefix has 5 hexadecimal digits, a user agent is required, and padding has the count 0.
    let range = {
        let asked = Arc::clone(&asked);
        let is_down = Arc::clone(&is_down);
        move |Path(prefix): Path<String>, headers: HeaderMap| async move {
            asked.lock().unwrap().push(prefix.clone());
            if is_down.load(Ordering::SeqCst) {
                return Err(StatusCode::SERVICE_UNAVAILABLE);
            }
            if prefix.len() != 5
                || !headers.contains_key("user-agent")
                || !headers.contains_key("add-padding")
            {
                return Err(StatusCode::BAD_REQUEST);
            }
            Ok(format!("{}:391\r\n{}:0", &hash(BREACHED)[5..], &hash(STRONG)[5..]))
        }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let option = format!("--outbound-pwned-passwords-url=http://{}", listener.local_addr()?);
    tokio::spawn(axum::serve(listener, Router::new().route("/range/{prefix}", get(range))).into_future());
    let keyraft = in_process(&[&option]).await?;

    for (mode, while_down) in
        [("if-available", "accepted"), ("required", "unavailable"), ("requird", "unavailable")]
    {
        let realm = keyraft.realm(mode, json!({})).await?;
        let alice = realm.person("alice").await?;
        let patch = json!({"attributes": {"keyraft.passwords.pwned": mode}});
        keyraft.admin(Method::PATCH, &realm.path(""), Some(patch)).await?;
        asked.lock().unwrap().clear();
        is_down.store(false, Ordering::SeqCst);
        assert_eq!(set(&realm, &alice.id, BREACHED).await?, "data breach", "{mode}");
        assert_eq!(asked.lock().unwrap()[0], hash(BREACHED)[..5]);
        assert_eq!(set(&realm, &alice.id, STRONG).await?, "accepted", "{mode}");
        is_down.store(true, Ordering::SeqCst);
        assert_eq!(set(&realm, &alice.id, STRONG).await?, while_down, "{mode}");
    }
    Ok(())
}
