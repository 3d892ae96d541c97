//! The keys at a client's JWKS URL are fetched once for many requests, and outlast a failure of the URL.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context as _, Result};
use axum::{Json, Router};
use futures::future::try_join_all;
use http::StatusCode;
use keyraft_crypto::{
    jose::jwe::EncryptedToken,
    keys::{Curve, KeyMaterial},
    random,
};
use keyraft_harness::Realm;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::{
    in_process,
    support::{
        forge::Forge,
        shop::{Reply, Shop, reply},
    },
};

const CONCURRENT_REQUESTS: usize = 20;
/// Long enough for all concurrent requests to arrive during the first fetch.
const RESPONSE_TIME: Duration = Duration::from_millis(500);
/// Longer than the pause between two fetches for a missing key.
const AFTER_PAUSE: Duration = Duration::from_secs(11);
/// Together with [`AFTER_PAUSE`], the minute for which a key set is cached.
const REST_OF_MINUTE: Duration = Duration::from_secs(49);

/// A slow server with one key.
struct JwksServer {
    url: String,
    key: Mutex<Value>,
    fetches: AtomicUsize,
    is_down: AtomicBool,
}

impl JwksServer {
    async fn start(key: Value) -> Result<Arc<Self>> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}/jwks", listener.local_addr()?);
        let server = Arc::new(Self {
            url,
            key: Mutex::new(key),
            fetches: AtomicUsize::new(0),
            is_down: AtomicBool::new(false),
        });

        let state = Arc::clone(&server);
        let router = Router::new().fallback(move || async move {
            state.fetches.fetch_add(1, SeqCst);
            if state.is_down.load(SeqCst) {
                return Err(StatusCode::SERVICE_UNAVAILABLE);
            }
            tokio::time::sleep(RESPONSE_TIME).await;
            let key = state.key.lock().expect("is not poisoned").clone();
            Ok(Json(json!({ "keys": [key] })))
        });
        tokio::spawn(axum::serve(listener, router).into_future());
        Ok(server)
    }

    fn fetches(&self) -> usize {
        self.fetches.load(SeqCst)
    }
}

/// Requests a token with a client assertion.
async fn authenticate(realm: &Realm<'_>, key: &Forge, kid: &str) -> Result<Reply> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let header = json!({ "alg": "RS256", "kid": kid });
    let claims = json!({
        "iss": "shop", "sub": "shop", "aud": realm.issuer(), "jti": random::uuid(), "iat": now,
        "exp": now + 60,
    });
    let assertion = key.rs256(&header.to_string(), &claims.to_string())?;

    let form = [
        ("grant_type", "client_credentials"),
        ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
        ("client_assertion", &assertion),
    ];
    reply(realm.keyraft().http().post(realm.endpoint("token")).form(&form)).await
}

#[crate::ci_test]
async fn client_signature_keys_are_fetched_once_and_outlast_a_failed_fetch_for_a_minute() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("signature-key-url", json!({})).await?;
    let key = Forge::new()?;
    let server = JwksServer::start(key.jwk("known")).await?;
    register_client(&realm, &server).await?;

    // Concurrent requests share one fetch.
    let requests = (0..CONCURRENT_REQUESTS).map(|_| authenticate(&realm, &key, "known"));
    for answer in try_join_all(requests).await? {
        assert_eq!(answer.status, 200, "{answer:?}");
    }
    assert_eq!(server.fetches(), 1);

    // A known key needs no fetch.
    server.is_down.store(true, SeqCst);
    keyraft.advance(AFTER_PAUSE).await?;
    assert_eq!(authenticate(&realm, &key, "known").await?.status, 200);
    assert_eq!(server.fetches(), 1);

    // Unknown keys cause one fetch, whose failure leaves the known key valid.
    for kid in ["unknown", "another"] {
        assert_eq!(authenticate(&realm, &key, kid).await?.status, 400);
    }
    assert_eq!(server.fetches(), 2);
    assert_eq!(authenticate(&realm, &key, "known").await?.status, 200);

    // The failure does not extend the minute, because the key may have been withdrawn.
    keyraft.advance(REST_OF_MINUTE).await?;
    let refused = authenticate(&realm, &key, "known").await?;
    assert_eq!(refused.text("error_description")?, "Unable to load public key");
    Ok(())
}

/// Creates the client `shop`, which authenticates with the keys of a server.
async fn register_client(realm: &Realm<'_>, server: &JwksServer) -> Result<()> {
    let attributes = json!({ "use.jwks.url": "true", "jwks.url": server.url });
    let client = json!({ "clientAuthenticatorType": "client-jwt", "attributes": attributes });
    Shop::open_with(realm, "shop", client).await.map(drop)
}

#[crate::ci_test]
async fn withdrawn_client_key_is_refused_after_a_minute() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("withdrawn-key", json!({})).await?;
    let old = Forge::new()?;
    let new = Forge::new()?;
    let server = JwksServer::start(old.jwk("old")).await?;
    register_client(&realm, &server).await?;
    assert_eq!(authenticate(&realm, &old, "old").await?.status, 200);

    *server.key.lock().expect("is not poisoned") = new.jwk("new");
    keyraft.advance(AFTER_PAUSE + REST_OF_MINUTE).await?;

    assert_eq!(authenticate(&realm, &old, "old").await?.status, 400);
    assert_eq!(authenticate(&realm, &new, "new").await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn clients_with_the_same_key_id_never_get_each_others_keys() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let home = keyraft.realm("home", json!({})).await?;
    let abroad = keyraft.realm("abroad", json!({})).await?;
    let home_key = Forge::new()?;
    let abroad_key = Forge::new()?;

    for (realm, key) in [(&home, &home_key), (&abroad, &abroad_key)] {
        let server = JwksServer::start(key.jwk("same")).await?;
        register_client(realm, &server).await?;
        assert_eq!(authenticate(realm, key, "same").await?.status, 200);
    }

    assert_eq!(authenticate(&home, &abroad_key, "same").await?.status, 400);
    assert_eq!(authenticate(&abroad, &home_key, "same").await?.status, 400);
    Ok(())
}

async fn request_id_token(shop: &Shop<'_>) -> Result<Reply> {
    shop.token(&[("grant_type", "client_credentials"), ("scope", "openid")]).await
}

fn assert_encrypted_to(answer: &Reply, key: &KeyMaterial) -> Result<()> {
    let encrypted = EncryptedToken::parse(answer.text("id_token")?)?;
    encrypted.decrypt([key]).map(drop).context("the ID token is not encrypted to the client's key")
}

#[tokio::test]
async fn client_encryption_keys_are_fetched_once_and_outlast_a_failed_fetch_for_a_minute() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("encryption-key-url", json!({})).await?;
    let key = KeyMaterial::generate_ecdh(Curve::P256)?;
    let server = JwksServer::start(json!(key.encryption_jwk("ECDH-ES")?)).await?;
    let settings = |algorithm: &str| {
        json!({ "attributes": {
            "use.jwks.url": "true", "jwks.url": server.url, "id.token.encrypted.response.alg": algorithm,
        } })
    };
    let shop = Shop::open_with(&realm, "shop", settings("ECDH-ES")).await?;
    let keyless = Shop::open_with(&realm, "keyless", settings("RSA-OAEP")).await?;

    // Concurrent requests share one fetch.
    for answer in try_join_all((0..CONCURRENT_REQUESTS).map(|_| request_id_token(&shop))).await? {
        assert_encrypted_to(&answer, &key)?;
    }
    assert_eq!(server.fetches(), 1);

    // A known key needs no fetch.
    server.is_down.store(true, SeqCst);
    keyraft.advance(AFTER_PAUSE).await?;
    assert_encrypted_to(&request_id_token(&shop).await?, &key)?;
    assert_eq!(server.fetches(), 1);

    // An algorithm without a key causes one fetch, whose failure leaves the known key in use.
    for _ in 0..2 {
        assert_eq!(request_id_token(&keyless).await?.refusal(), (400, "invalid_request"));
    }
    assert_eq!(server.fetches(), 2);
    assert_encrypted_to(&request_id_token(&shop).await?, &key)?;

    // The failure does not extend the minute, because the key may have been withdrawn.
    keyraft.advance(REST_OF_MINUTE).await?;
    assert_eq!(request_id_token(&shop).await?.refusal(), (400, "invalid_request"));
    Ok(())
}
