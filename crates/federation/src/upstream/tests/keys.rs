//! Stored keys, key rotation, and the bounds on requests.

use futures::future::join_all;
use keyraft_crypto::encoding::{base64, from_base64url};
use tokio::time::advance;

use super::*;
use crate::{
    document_cache::PAUSE,
    upstream::{documents::AGES, transport::MAX_REQUESTS},
};

#[tokio::test]
async fn stored_key_is_a_public_key_a_certificate_or_a_key_set() {
    let spki = base64(&KEY.verifying_key().public_key().unwrap().to_spki());
    let pem = format!("-----BEGIN PUBLIC KEY-----\n{spki}\n-----END PUBLIC KEY-----");
    let stored = |text: &str, kid: Option<&str>| {
        Mock::oidc(&json!({
            "useJwksUrl": "false", "publicKeySignatureVerifier": text, "publicKeySignatureVerifierKeyId": kid,
        }))
    };

    for text in [pem, base64(KEY.certificate().unwrap()), key_set(&[&other_key(), &KEY]).to_string()] {
        let mock = stored(&text, None);
        assert!(mock.redeem().await.is_ok() && mock.requests(JWKS).is_empty(), "{text}");
    }
    assert!(stored(&spki, Some(KEY.kid())).redeem().await.is_ok());
    assert_refused(stored(&spki, Some("other")).redeem().await, "Invalid", "no key fits");
    assert_refused(stored("junk", None).redeem().await, "Misconfigured", "no usable signature key");
    assert_refused(stored("", None).redeem().await, "Misconfigured", "is not set");
}

#[tokio::test]
async fn key_set_may_have_its_numbers_in_padded_standard_base64() {
    let mock = Mock::oidc(&json!({}));
    let mut set = key_set(&[&KEY]);
    let modulus = from_base64url(set["keys"][0]["n"].as_str().unwrap()).unwrap();
    set["keys"][0]["n"] = json!(base64(&modulus));

    assert!(mock.json(JWKS, &set).redeem().await.is_ok());
}

#[tokio::test]
async fn token_without_kid_is_tried_with_each_key() {
    let mock = Mock::oidc(&json!({}));
    let first = other_key();
    let second = other_key();
    let header = HeaderFields { kid: Some(""), ..HeaderFields::default() };
    let token = jose::sign(&second, header, &id_claims(&json!({}))).unwrap();

    assert_eq!(jose::decode_unverified(&token).unwrap().header.kid(), None);
    assert!(mock.json(JWKS, &key_set(&[&first, &second])).issues(&token).redeem().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn unknown_key_is_fetched_at_once_and_then_at_a_bounded_rate() {
    let mock = Mock::oidc(&json!({}));
    let rotate = || {
        let key = other_key();
        mock.json(JWKS, &key_set(&[&key])).issues(&sign(&key, &id_claims(&json!({}))));
    };
    let attempts = async || {
        let results = join_all((0..5).map(|_| mock.redeem())).await;
        (results.iter().flatten().count(), mock.requests(JWKS).len())
    };

    assert_eq!(attempts().await, (5, 1));
    rotate();
    assert_eq!(attempts().await, (5, 2));
    rotate();
    assert_eq!(attempts().await, (0, 2));
    advance(PAUSE).await;
    assert_eq!(attempts().await, (5, 3));
}

#[tokio::test(start_paused = true)]
async fn withdrawn_key_is_dropped_when_the_set_ages_or_is_reloaded() {
    for is_reloaded in [false, true] {
        let mock = Mock::oidc(&json!({}));
        mock.redeem().await.unwrap();

        assert!(mock.json(JWKS, &key_set(&[])).redeem().await.is_ok());
        if is_reloaded {
            assert!(mock.client().reload_keys().await);
        } else {
            advance(AGES.refresh_after).await;
        }
        assert_refused(mock.redeem().await, "Invalid", "no key fits");
    }
}

#[tokio::test(start_paused = true)]
async fn cached_keys_outlast_a_short_outage_but_not_a_new_url() {
    let mut mock = Mock::oidc(&json!({}));
    mock.redeem().await.unwrap();
    mock.status(JWKS, 503, &json!({}));

    advance(AGES.refresh_after).await;
    assert!(mock.redeem().await.is_ok() && mock.redeem().await.is_ok());
    assert_eq!(mock.requests(JWKS).len(), 2);
    advance(AGES.expire_after).await;
    assert_refused(mock.redeem().await, "Unreachable", "status 503");

    advance(PAUSE).await;
    mock.json(JWKS, &key_set(&[&KEY])).redeem().await.unwrap();
    mock.provider.config.as_mut().unwrap().insert("jwksUrl".into(), "https://op.test/new".into());
    assert_refused(mock.redeem().await, "Unreachable", "the JWKS URL");
}

#[tokio::test]
async fn keys_of_a_new_url_are_cached_and_replace_the_old_ones() {
    const NEW: &str = "https://op.test/new";
    let mut mock = Mock::oidc(&json!({}));
    mock.json(NEW, &key_set(&[&KEY]));

    for url in [JWKS, NEW, NEW, NEW, JWKS] {
        mock.provider.config.as_mut().unwrap().insert("jwksUrl".into(), url.into());
        mock.redeem().await.unwrap();
    }

    assert_eq!([JWKS, NEW].map(|url| mock.requests(url).len()), [2, 1]);
}

#[tokio::test(start_paused = true)]
async fn slow_provider_gets_a_bounded_number_of_requests_and_delays_no_other() {
    let slow = Mock::oidc(&json!({"tokenUrl": "https://op.test/slow"}));
    let other = Mock::oidc(&json!({}));
    let start = tokio::time::Instant::now();

    let flood = join_all((0..3 * MAX_REQUESTS).map(|_| slow.redeem()));
    let (results, delay) = tokio::join!(flood, async { other.redeem().await.map(|_| start.elapsed()) });

    assert!(results.iter().all(|result| matches!(result, Err(UpstreamError::Unreachable(_)))));
    assert_eq!(slow.requests("https://op.test/slow").len(), MAX_REQUESTS);
    assert!(delay.unwrap().is_zero());
}
