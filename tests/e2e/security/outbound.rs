//! The outbound guard distinguishes an administrator's URLs from those of dynamic registration and of requests.
//!
//! Loopback stands in for a private network: `start-dev` allows it for administrators, and for other sources only if
//! `outbound.allowed_networks` lists it.

mod tls;

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Result, ensure};
use axum::{Json, Router, http::Uri};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Realm, eventually, ready_if};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::{
    keyraft,
    support::shop::{REDIRECT, Reply, SECRET, Shop, reply},
};

/// A server on 127.0.0.1 that records the paths requested from it and answers with a sector identifier document.
struct Mock {
    url: String,
    paths: Arc<Mutex<Vec<String>>>,
}

impl Mock {
    async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mock = Self { url: format!("http://{}", listener.local_addr()?), paths: Arc::default() };
        let paths = Arc::clone(&mock.paths);
        let router = Router::new().fallback(move |uri: Uri| {
            paths.lock().unwrap_or_else(PoisonError::into_inner).push(uri.path().to_owned());
            std::future::ready(Json([REDIRECT]))
        });
        tokio::spawn(axum::serve(listener, router).into_future());
        Ok(mock)
    }

    /// The paths requested since the last call.
    fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.paths.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Client settings with URLs of this server.
    fn settings(&self) -> Value {
        let url = &self.url;
        json!({ "adminUrl": url, "attributes": {
            "use.jwks.url": "true", "jwks.url": format!("{url}/jwks"),
            "request.uris": format!("{url}/request##{url}/any/*"),
            "backchannel.logout.url": format!("{url}/logout"),
        } })
    }
}

async fn register(realm: &Realm<'_>, provider: &str, client: &Value) -> Result<Reply> {
    let path = realm.path("/clients-initial-access");
    let initial: Value = realm.keyraft().admin(Method::POST, &path, Some(json!({}))).await?.json().await?;
    let request = realm.keyraft().http().post(format!("{}/clients-registrations/{provider}", realm.issuer()));
    reply(request.bearer_auth(initial["token"].as_str().unwrap_or_default()).json(client)).await
}

async fn register_with_sector(realm: &Realm<'_>, mock: &Mock) -> Result<Reply> {
    let sector = format!("{}/sector", mock.url);
    let client =
        json!({ "redirect_uris": [REDIRECT], "subject_type": "pairwise", "sector_identifier_uri": sector });
    register(realm, "openid-connect", &client).await
}

/// Makes the server use the client's request URIs, JWKS URL and admin URL. Returns the paths that arrived.
async fn fetched(shop: &Shop<'_>, mock: &Mock) -> Result<Vec<String>> {
    let keyraft = shop.realm.keyraft();
    let signed = [r#"{"alg":"RS256"}"#, "{}", "signature"].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
    for (name, value) in [
        ("request_uri", format!("{}/request", mock.url)),
        ("request_uri", format!("{}/any/path", mock.url)),
        ("request", signed),
    ] {
        Agent::new(keyraft).open(&shop.authorize(&[(name, &value)])?).await?;
    }
    keyraft
        .admin(Method::POST, &shop.realm.path(&format!("/clients/{}/push-revocation", shop.uuid)), None)
        .await?;
    Ok(mock.take())
}

#[crate::ci_test]
async fn outbound_guard_keeps_registered_clients_out_of_unlisted_networks() -> Result<()> {
    let settings = [("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.2")];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let realm = keyraft.realm("outbound", json!({})).await?;
    let mock = Mock::start().await?;
    let mut client = mock.settings();
    (client["clientId"], client["secret"]) = (json!("registered"), json!(SECRET));
    client["redirectUris"] = json!([REDIRECT]);
    let made = register(&realm, "default", &client).await?;
    let registered = Shop { realm: &realm, client_id: "registered".into(), uuid: made.text("id")?.into() };

    // The registrant cannot clear the mark.
    client["registrationAccessToken"] = Value::Null;
    let update = keyraft.http().put(format!("{}/clients-registrations/default/registered", realm.issuer()));
    let updated = reply(update.bearer_auth(made.text("registrationAccessToken")?).json(&client)).await?;
    ensure!(updated.status == 200, "{updated:?}");
    assert_eq!(fetched(&registered, &mock).await?, [""; 0]);
    assert_eq!(register_with_sector(&realm, &mock).await?.refusal(), (400, "invalid_client_metadata"));

    let refusals = || keyraft.whole_log().matches("outbound connection refused").count();
    let before = refusals();
    let alice = realm.person("alice").await?;
    registered.sign_in(&alice).await?;
    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;
    eventually(async || ready_if!(refusals() != before, "the back-channel logout was not refused")).await?;
    assert_eq!(mock.take(), [""; 0]);

    // The same URLs work for an administrator's client, except the one that the request chose.
    let managed = Shop::open_with(&realm, "managed", mock.settings()).await?;
    assert_eq!(fetched(&managed, &mock).await?, ["/request", "/jwks", "/k_push_not_before"]);
    Ok(())
}

#[tokio::test]
async fn outbound_guard_allows_listed_networks_for_registered_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("outbound", json!({})).await?;
    let mock = Mock::start().await?;

    let made = register_with_sector(&realm, &mock).await?;

    assert_eq!(made.status, 201, "{made:?}");
    assert!(mock.take().contains(&"/sector".to_owned()));
    Ok(())
}
