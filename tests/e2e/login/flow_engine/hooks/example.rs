//! Runs `docs/examples/hooks/login_hook.py`, which verifies calls with the Python package `standardwebhooks`.

use std::process::Command;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Child, folder, free_port, python_with, skip_without};
use serde_json::{Value, json};

use super::{BROWSER, NEW, REGISTRATION, assert_page, has_code, realm_with, sign_in, submit};
use crate::{admin::webhooks::call, keyraft, support::shop::Shop};

#[crate::ci_test]
async fn example_hook_verifies_calls_and_decides_logins_and_registrations() -> Result<()> {
    if skip_without(&["python3"]) {
        return Ok(());
    }
    let keyraft = keyraft().await?;
    let settings = json!({"registrationAllowed": true, "groups": [{"name": "suspended"}]});
    let realm = realm_with(&keyraft, &[BROWSER, REGISTRATION], settings).await?;
    let source = folder().join("../docs/examples/hooks");
    let port = free_port()?;
    let hook = json!({"name": "risk", "kind": "login", "url": format!("http://127.0.0.1:{port}"), "timeoutMs": 10_000});
    let created = call(&realm, Method::POST, "/hooks", &hook).await?;
    let mut command = Command::new(python_with("example-hook", &source.join("requirements.txt"))?);
    command
        .arg(source.join("login_hook.py"))
        .arg(port.to_string())
        .env("HOOK_SECRET", created.text("secret")?);
    let mut process = Child::start("hook", Child::folder("hook")?, &mut command)?;
    let test = async || call(&realm, Method::POST, "/hooks/risk/test", &Value::Null).await;
    process.wait_until(async || test().await.is_ok_and(|reply| reply.body["success"] == true)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person_with("bob", json!({"groups": ["/suspended"]})).await?;

    assert!(has_code(&sign_in(&realm, &shop, &alice, &[]).await?));
    assert_page(&sign_in(&realm, &shop, &bob, &[]).await?, 403, "Your subscription is suspended.");

    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[("prompt", "create")])?).await?;
    let page = submit(&mut agent, &page, &[&NEW[..], &[("email", "newbie@example.org")]].concat()).await?;
    assert_page(&page, 200, "Use your address at example.com.");
    assert!(has_code(&submit(&mut agent, &page, &NEW).await?));

    call(&realm, Method::POST, "/hooks/risk/secret", &json!({"gracePeriod": 0})).await?;
    assert_eq!(test().await?.body["error"], "the hook answered with status 401");
    Ok(())
}
