//! Provisioning keeps its credential out of its log, and unproven addresses from its application.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent,
    provisioning::{CLIENT_SECRET, Mode},
};
use serde_json::{Value, json};

use super::{Sending, TARGET};
use crate::{fresh_keyraft, keyraft, support::shop::Shop};

#[tokio::test]
async fn provisioning_log_masks_a_token_that_the_application_quotes() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;
    it.app.set(Mode::QuoteCredential);
    let grant = json!({"tokenUrl": it.receiving.endpoint("token"), "tokenClientId": "directory", "secret": CLIENT_SECRET});

    for (user, settings) in [("ann", it.app.settings()), ("bob", grant)] {
        it.put(TARGET, settings).await?;
        it.put(&format!("/users/{user}"), json!({"firstName": "New"})).await?;
        it.logs(user, "rejected").await?;

        let message = it.read(&format!("/messages/user.{user}")).await?;
        let last = message["attempts"].as_array().and_then(|all| all.last()).context("no attempt")?;
        let error = last["error"].as_str().unwrap_or_default();
        assert!(error.trim_end_matches('"').ends_with("rejected \"Bearer **********"), "{error}");
    }
    Ok(())
}

/// Returns the address that the application has for a user, once everything is sent.
async fn received_email(it: &Sending<'_>, username: &str) -> Result<Value> {
    it.until("/messages/count", |counts| counts["pending"] == 0).await?;
    let user = it.first_received(&format!("/users?username={username}")).await?;
    assert_eq!(user["username"], username);
    Ok(user["email"].clone())
}

#[crate::ci_test]
async fn provisioning_withholds_an_address_that_its_user_typed_until_it_is_verified() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;
    it.realm.change(json!({"registrationAllowed": true})).await?;
    it.put("/default-groups/staff", json!({})).await?;
    it.put(TARGET, json!({"unverifiedEmails": true})).await?;
    let shop = Shop::open(&it.realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
    for (name, value) in [
        ("username", "joe"),
        ("password", "joe likes long walks"),
        ("email", "CEO@example.com"),
        ("firstName", "Joe"),
        ("lastName", "Lee"),
    ] {
        form.fill(name, value);
    }
    let code = crate::support::shop::parameter(&agent.send(&form).await?.url, "code")?;
    let tokens = shop.redeem(&code).await?;
    let joe = keyraft.read(&it.realm.path("/users?username=joe")).await?[0].take();
    let path = format!("/users/{}", joe["id"].as_str().unwrap_or_default());
    assert!(!joe.to_string().contains("typedEmail"), "{joe}");

    assert_eq!(received_email(&it, "joe").await?, Value::Null);
    for (change, expected) in [
        (json!({"email": "ceo@example.com", "lastName": "Saved"}), Value::Null),
        (json!({"emailVerified": true}), json!("ceo@example.com")),
        (json!({"email": "joe@example.com", "emailVerified": false}), json!("joe@example.com")),
    ] {
        it.put(&path, change).await?;
        assert_eq!(received_email(&it, "joe").await?, expected);
    }

    let own = json!({"username": "joe", "email": "cfo@example.com", "firstName": "Joe", "lastName": "Lee"});
    let request = keyraft.http().post(format!("{}/account", it.realm.issuer())).json(&own);
    request.bearer_auth(tokens.text("access_token")?).send().await?.error_for_status()?;
    assert_eq!(received_email(&it, "joe").await?, Value::Null);

    // The record survives an export and an import.
    let file = keyraft.inside().context("a server of the test's own")?.1.join("export.json");
    let mut export = tokio::process::Command::from(keyraft.command().context("a server of the test's own")?);
    let output = export.args(["export", "--realm", it.realm.name(), "--file"]).arg(&file).output().await?;
    assert!(output.status.success(), "{output:?}");
    let exported: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    let joe = exported["users"].as_array().into_iter().flatten().find(|user| user["username"] == "joe");
    let copy = json!({"username": "copy", "enabled": true, "groups": ["/staff"], "email": "cfo@example.com", "attributes": joe.context("no joe")?["attributes"]});
    it.delete(&path).await?;
    it.send(Method::POST, "/partialImport", json!({"users": [copy]})).await?;
    assert_eq!(received_email(&it, "copy").await?, Value::Null);
    Ok(())
}
