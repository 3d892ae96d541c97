//! Hooks as entities: their inputs, secrets, transfer and test calls. `login::flow_engine::hooks` has their flow steps.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Realm,
    hooks::{MockHook, SECRET},
    provider::overridden,
};
use serde_json::{Value, json};

use crate::{admin::webhooks::call, console::Console, keyraft};

/// Tests the hook `risk`, and returns its error or `null`.
async fn error_of_test(realm: &Realm<'_>) -> Result<Value> {
    let result = call(realm, Method::POST, "/hooks/risk/test", &Value::Null).await?.body;
    assert_eq!(result["success"], result["error"].is_null(), "{result}");
    Ok(result["error"].clone())
}

#[crate::ci_test]
async fn hook_inputs_are_validated_and_its_name_and_kind_are_fixed() -> Result<()> {
    let keyraft = keyraft().await?;
    let mock = MockHook::start().await?;
    let realm = keyraft.realm("hook-inputs", json!({})).await?;
    let valid = json!({"name": "risk", "kind": "login", "url": mock.url()});
    for wrong in [
        json!({"name": "a.b"}),
        json!({"name": "new"}),
        json!({"name": "x".repeat(31)}),
        json!({"kind": "other"}),
        json!({"url": "file:///hook"}),
        json!({"timeoutMs": 99}),
        json!({"timeoutMs": 10_001}),
        json!({"secret": "whsec_c2hvcnQ="}),
    ] {
        let refused = call(&realm, Method::POST, "/hooks", &overridden(valid.clone(), &wrong)).await?;
        assert!(refused.status == 400 && refused.body["errorMessage"].is_string(), "{wrong}: {refused:?}");
    }
    let namesake = json!({"id": "risk", "name": "risk", "url": mock.url(), "types": ["user.login"]});
    for (method, path, body, status) in [
        (Method::POST, "/hooks", valid.clone(), 201),
        (Method::POST, "/hooks", valid, 409),
        (Method::POST, "/webhooks", namesake, 201),
        (Method::PUT, "/hooks/risk", json!({"name": "other"}), 400),
        (Method::PUT, "/hooks/risk", json!({"kind": "sms"}), 400),
        (Method::GET, "/components/hook.risk", Value::Null, 404),
        (Method::PUT, "/components/hook.risk", json!({"name": "taken over"}), 404),
        (Method::DELETE, "/components/hook.risk", Value::Null, 404),
        (Method::DELETE, "/webhooks/hook.risk", Value::Null, 404),
        (Method::DELETE, "/hooks/risk", Value::Null, 204),
        (Method::GET, "/hooks/risk", Value::Null, 404),
        (Method::GET, "/webhooks/risk", Value::Null, 200),
    ] {
        assert_eq!(call(&realm, method, path, &body).await?.status, status, "{path} {body}");
    }
    Ok(())
}

#[crate::ci_test]
async fn hook_test_names_each_failure_and_passes_during_a_rotation() -> Result<()> {
    let keyraft = keyraft().await?;
    let mock = MockHook::start().await?;
    let realm = keyraft.realm("hook-test", json!({})).await?;
    mock.register(&realm, "risk", "login").await?;
    call(&realm, Method::POST, "/hooks/risk/secret", &json!({})).await?.text("secret")?;
    assert_eq!(error_of_test(&realm).await?, Value::Null);
    assert_eq!(mock.calls()[0]["type"], "hook.test");

    for (status, body, error) in [
        (302, json!({}), "the hook answered with status 302"),
        (200, json!([]), "the hook's answer is invalid: it is not a JSON object"),
        (200, json!({"text": "x".repeat(65_536)}), "the hook's answer is longer than 65536 bytes"),
    ] {
        mock.answer(status, body);
        assert_eq!(error_of_test(&realm).await?, error);
    }
    call(&realm, Method::POST, "/hooks/risk/secret", &json!({"gracePeriod": 0})).await?;
    assert_eq!(error_of_test(&realm).await?, "the hook answered with status 401");
    mock.hang();
    call(&realm, Method::PUT, "/hooks/risk", &json!({"timeoutMs": 100, "secret": SECRET})).await?;
    assert_eq!(error_of_test(&realm).await?, "the hook did not answer in time");
    Ok(())
}

#[crate::ci_test]
async fn hook_is_imported_and_exported_and_its_secret_is_never_shown() -> Result<()> {
    let keyraft = keyraft().await?;
    let mock = MockHook::start().await?;
    let attributes = json!({"keyraft.hook.risk.kind": "login", "keyraft.hook.risk.url": mock.url(), "keyraft.hook.risk.secret": SECRET, "keyraft.hook.risk.timeoutMs": 9_000});
    let file =
        json!({"attributes": attributes, "adminEventsEnabled": true, "adminEventsDetailsEnabled": true});
    let realm = keyraft.realm("hook-file", file).await?;
    assert_eq!(error_of_test(&realm).await?, Value::Null);
    mock.register(&realm, "texts", "sms").await?;
    realm.change(json!({"attributes": attributes})).await?;

    let exported = call(&realm, Method::POST, "/partial-export", &Value::Null).await?.body;
    assert_eq!(exported["attributes"]["keyraft.hook.texts.kind"], "sms");
    assert_eq!(exported["attributes"]["keyraft.hook.risk.timeoutMs"], "9000");
    assert!(!exported.to_string().contains(SECRET));
    assert!(keyraft.read(&realm.path("/admin-events")).await?.to_string().contains("hooks/texts"));
    for path in ["", "/hooks", "/hooks/risk", "/components", "/admin-events"] {
        assert!(!keyraft.read(&realm.path(path)).await?.to_string().contains(SECRET), "{path}");
    }
    Ok(())
}

#[tokio::test]
async fn console_creates_suggests_and_tests_a_hook() -> Result<()> {
    let keyraft = keyraft().await?;
    let mock = MockHook::start().await?;
    let realm = keyraft.realm("hook-console", json!({})).await?;
    let mut console = Console::of(&realm).await?;

    let form = console.open("hooks/new").await?;
    let typed = [("name", "risk"), ("kind", "login"), ("url", &mock.url()), ("timeoutMs", "10000")];
    assert!(console.post(&form, &typed).await?.ok()?.0.body.contains("whsec_"));
    assert!(console.agent.open(&format!("{}names/login-hook", console.base)).await?.body.contains("risk"));
    assert!(!console.agent.open(&format!("{}names/sms-hook", console.base)).await?.body.contains("risk"));

    let form = console.open("hooks/risk/test").await?;
    assert!(console.post(&form, &[]).await?.0.body.contains("answered with status 401"));
    call(&realm, Method::PUT, "/hooks/risk", &json!({"secret": SECRET})).await?;
    assert!(console.post(&form, &[]).await?.0.body.contains("The hook answered in"));
    Ok(())
}
