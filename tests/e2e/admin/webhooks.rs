//! Webhook endpoints: their queues, inputs, secrets, transfer and console pages.
//!
//! Their URLs lead to a path of the test's own server that answers 404. `tests/clients` has a real receiver.

mod responses;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    console::Console,
    keyraft,
    support::shop::{Reply, SECRET, Shop, reply},
};

const KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

fn url(realm: &Realm<'_>) -> String {
    format!("{}/no-receiver", realm.keyraft().url())
}

/// A valid endpoint, with the fields of `more` added or replaced.
fn webhook(realm: &Realm<'_>, id: &str, more: &Value) -> Value {
    let mut webhook = json!({"id": id, "name": id, "url": url(realm), "types": ["*"], "secret": KEY});
    for (name, value) in more.as_object().into_iter().flatten() {
        webhook[name] = value.clone();
    }
    webhook
}

pub(crate) async fn call(realm: &Realm<'_>, method: Method, path: &str, body: &Value) -> Result<Reply> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
    reply(request.bearer_auth(keyraft.token().await?).json(body)).await
}

/// The payloads of an endpoint's messages, ordered by type.
async fn payloads(realm: &Realm<'_>, id: &str) -> Result<Vec<Value>> {
    let keyraft = realm.keyraft();
    let path = realm.path(&format!("/webhooks/{id}/messages"));
    let listed = keyraft.read(&path).await?;
    let mut found = Vec::new();
    for message in listed.as_array().context("no list")? {
        let id = message["id"].as_str().context("no id")?;
        found.push(keyraft.read(&format!("{path}/{id}")).await?["payload"].clone());
    }
    found.sort_by_key(|payload| payload["type"].to_string());
    Ok(found)
}

fn types(payloads: &[Value]) -> Vec<&str> {
    payloads.iter().filter_map(|payload| payload["type"].as_str()).collect()
}

#[crate::ci_test]
async fn webhooks_get_their_selected_events_although_the_realm_stores_none() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("selected", json!({})).await?;
    for (id, settings) in [
        ("till", json!({"types": ["user.client_login"], "clientIds": ["till"]})),
        ("full", json!({"types": ["admin.client.*", "user.login_error"], "includeRepresentation": true})),
        ("brief", json!({"types": ["admin.client.create"]})),
        ("off", json!({"enabled": false})),
    ] {
        realm.create("/webhooks", webhook(&realm, id, &settings)).await?;
    }

    let till = Shop::open(&realm, "till").await?;
    let other = Shop::open(&realm, "other").await?;
    assert_eq!(call(&realm, Method::POST, "/clients", &json!({"clientId": "till"})).await?.status, 409);
    for shop in [&till, &other] {
        shop.token(&[("grant_type", "client_credentials")]).await?.text("access_token")?;
    }
    let long = "x".repeat(3_000);
    other.token(&[("grant_type", "password"), ("username", &long), ("password", "password-canary")]).await?;

    let of_till = payloads(&realm, "till").await?;
    let full = payloads(&realm, "full").await?;
    assert_eq!(
        (types(&of_till), &of_till[0]["data"]["clientId"]),
        (vec!["user.client_login"], &json!("till"))
    );
    assert_eq!(types(&full), ["admin.client.create", "admin.client.create", "user.login_error"]);
    let text = json!(full).to_string();
    assert!(full[0]["data"]["representation"].is_string(), "{text}");
    assert!(
        ![SECRET, "password-canary", &long[..1_001]].iter().any(|hidden| text.contains(hidden)),
        "{text}"
    );
    let brief = payloads(&realm, "brief").await?;
    assert!(brief.len() == 2 && brief[0]["data"].get("representation").is_none(), "{brief:?}");
    assert!(payloads(&realm, "off").await?.is_empty());
    for stored in ["/events", "/admin-events"] {
        assert_eq!(keyraft.read(&realm.path(stored)).await?, json!([]));
    }

    keyraft.admin(Method::DELETE, &realm.path("/webhooks/brief"), None).await?;
    realm.create("/webhooks", webhook(&realm, "brief", &json!({"enabled": false}))).await?;
    assert!(payloads(&realm, "brief").await?.is_empty(), "the messages outlive their endpoint");
    Ok(())
}

#[crate::ci_test]
async fn webhook_inputs_are_validated_and_limited() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("validated", json!({})).await?;
    for wrong in [
        json!({"id": "a.b"}),
        json!({"name": " "}),
        json!({"url": "file:///hook"}),
        json!({"url": url(&realm).replace("://", "://user:password@")}),
        json!({"types": []}),
        json!({"types": ["LOGIN"]}),
        json!({"clientIds": ["a##b"]}),
        json!({"secret": "whsec_c2hvcnQ="}),
    ] {
        let refused = call(&realm, Method::POST, "/webhooks", &webhook(&realm, "wrong", &wrong)).await?;
        assert!(refused.status == 400 && refused.body["errorMessage"].is_string(), "{wrong}: {refused:?}");
    }
    let create = async |id: usize| {
        let body = webhook(&realm, &format!("n{id}"), &json!({"enabled": false}));
        call(&realm, Method::POST, "/webhooks", &body).await.map(|reply| reply.status)
    };
    assert_eq!((create(0).await?, create(0).await?), (201, 409));
    for id in 1..=20 {
        assert_eq!(create(id).await?, if id < 20 { 201 } else { 400 });
    }
    for (method, path, body, status) in [
        (Method::POST, "/webhooks/n0/secret", json!({"gracePeriod": -1}), 400),
        (Method::GET, "/webhooks/n0/messages?state=lost", Value::Null, 400),
        (Method::GET, "/webhooks/n0/messages?first=20000", Value::Null, 400),
        (Method::POST, "/webhooks/n0/messages/none/resend", Value::Null, 404),
        // They are stored as components, but the roles for components do not apply.
        (Method::GET, "/components/n0", Value::Null, 404),
        (Method::PUT, "/components/n0", json!({"name": "taken over"}), 404),
        (Method::DELETE, "/components/n0", Value::Null, 404),
    ] {
        assert_eq!(call(&realm, method, path, &body).await?.status, status, "{path}");
    }
    Ok(())
}

#[tokio::test]
async fn deleting_a_webhook_with_the_realms_id_keeps_the_realms_components() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("namesake", json!({})).await?;
    let settings = keyraft.read(&realm.path("")).await?;
    let id = settings["id"].as_str().context("no id")?;
    realm.create("/webhooks", webhook(&realm, id, &json!({"enabled": false}))).await?;
    let components = keyraft.read(&realm.path("/components")).await?;

    keyraft.admin(Method::DELETE, &realm.path(&format!("/webhooks/{id}")), None).await?;

    assert_eq!(keyraft.read(&realm.path("/components")).await?, components);
    Ok(())
}

#[crate::ci_test]
async fn webhook_secrets_are_masked_and_endpoints_survive_export_and_import() -> Result<()> {
    let keyraft = keyraft().await?;
    let audited = json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true});
    let realm = keyraft.realm("exported", audited).await?;
    realm.create("/webhooks", webhook(&realm, "crm", &json!({"clientIds": ["a", "b"]}))).await?;
    // A tool replays a backup as an update.
    realm.change(json!({"attributes": {"keyraft.webhook.crm.secret": KEY}})).await?;

    let export = call(&realm, Method::POST, "/partial-export", &Value::Null).await?.body;
    let mut shown = vec![export.clone(), json!(payloads(&realm, "crm").await?)];
    for path in ["", "/webhooks", "/webhooks/crm", "/components", "/admin-events"] {
        shown.push(keyraft.read(&realm.path(path)).await?);
    }
    assert!(!json!(shown).to_string().contains(&KEY[6..]));
    assert!(!export["components"].to_string().contains("webhook"), "Keycloak refuses unknown components");

    let copy = keyraft.realm("imported", json!({"attributes": export["attributes"]})).await?;
    assert_eq!(keyraft.read(&copy.path("/webhooks")).await?, keyraft.read(&realm.path("/webhooks")).await?);
    assert!(!keyraft.read(&copy.path("")).await?.to_string().contains("keyraft.webhook"));
    let misspelled = json!({"attributes": {"keyraft.webhook.crm.type": "*"}});
    assert!(keyraft.realm("misspelled", misspelled).await.is_err());
    Ok(())
}

#[crate::ci_test]
async fn webhook_to_loopback_is_refused_by_the_guard_in_production() -> Result<()> {
    let settings = [
        ("KC_HTTP_ENABLED", "true"),
        ("KC_HOSTNAME", "https://sso.example.com"),
        ("KC_BOOTSTRAP_ADMIN_PASSWORD", "7Qm2vXk9Lr4T-hooks"),
        ("KEYRAFT_MASTER_KEY", "Zml4dHVyZSBtYXN0ZXIga2V5LCBub3QgYSBzZWNyZXQ="),
    ];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start"], &settings).await?;
    let realm = keyraft.realm("guarded", json!({})).await?;
    realm.create("/webhooks", webhook(&realm, "own", &json!({}))).await?;

    let tested = call(&realm, Method::POST, "/webhooks/own/test", &Value::Null).await?.body;

    assert_eq!(tested["state"], "failed");
    assert_eq!(tested["attempts"][0]["error"], "the host's IP address is not allowed for outbound requests");

    let path = format!("/clients/{}/provisioning/test", realm.client("app", json!({})).await?);
    let refused = call(&realm, Method::POST, &path, &json!({"url": url(&realm), "secret": "s"})).await?;
    assert_eq!(refused.body["error"], tested["attempts"][0]["error"]);

    realm.create("/hooks", json!({"name": "own", "kind": "login", "url": url(&realm)})).await?;
    let tested = call(&realm, Method::POST, "/hooks/own/test", &Value::Null).await?;
    assert!(tested.text("error")?.ends_with("is not allowed for outbound requests"), "{tested:?}");
    Ok(())
}

#[crate::ci_test]
async fn webhook_is_created_tested_rotated_and_deleted_in_the_console() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-webhooks", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let url = url(&realm);
    let read = async |path: &str| keyraft.read(&realm.path(&format!("/{path}"))).await;

    let refused =
        console.try_submit("webhooks/new", &[("name", "a"), ("url", &url), ("types", "LOGIN")]).await?;
    assert!(refused.status() == 400 && refused.has("[name='types'][aria-invalid]"));
    let created =
        console.submit("webhooks/new", &[("name", "CRM"), ("url", &url), ("types", "user.logout")]).await?;
    let secret = created.texts("pre").concat();
    assert!(secret.starts_with("whsec_"), "{secret}");
    let page = format!("webhooks/{}", read("webhooks").await?[0]["id"].as_str().context("no id")?);
    console.submit(&page, &[("clientIds", "till"), ("enabled", "")]).await?;
    let stored = read(&page).await?;
    assert_eq!((&stored["clientIds"], &stored["enabled"]), (&json!(["till"]), &json!(false)));

    let tested = console.submit(&format!("{page}/test"), &[]).await?;
    assert!(tested.text().contains("status 404"), "{}", tested.text());
    assert_eq!(
        console.open(&format!("{page}/messages?state=failed")).await?.texts("tbody th"),
        ["webhook.test"]
    );
    console.submit(&format!("{page}/resend-failed"), &[]).await?;
    assert_eq!(read(&format!("{page}/messages/count")).await?["pending"], 1);
    console.submit(&format!("{page}/messages/{}/resend", tested.last_segment()), &[]).await?;

    let rotated = console.submit(&format!("{page}/secret"), &[]).await?.texts("pre").concat();
    assert!(rotated.starts_with("whsec_") && rotated != secret, "{rotated}");
    let history = console.open(&format!("{page}/history")).await?;
    assert!(history.text().contains("previous secret also signs") && !history.0.body.contains("whsec_"));
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert_eq!(read("webhooks").await?, json!([]));
    Ok(())
}
