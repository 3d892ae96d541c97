//! Tests against an in-memory provider. The social providers' answers are written by hand, not recorded.

mod diagnosis;
mod entra;
mod id_token;
mod keys;
mod logout;
mod openid;
mod parsers;
mod requests;
mod social;
mod spellings;

use std::{
    collections::HashMap,
    sync::{LazyLock, Mutex},
};

use keyraft_crypto::{
    jose::{self, HeaderFields},
    keys::{Curve, KeyMaterial, RsaBits},
};
use serde_json::{Value, json};
use url::Url;

use super::*;

const NOW: i64 = 1_800_000_000;
const ISSUER: &str = "https://op.test";
const TOKEN: &str = "https://op.test/token";
const USER_INFO: &str = "https://op.test/userinfo";
const JWKS: &str = "https://op.test/jwks";
/// The code verifier is that of RFC 7636 appendix B.
const EXCHANGE: AuthorizationExchange<'static> = AuthorizationExchange {
    redirect_uri: "https://id.test/endpoint",
    nonce: "the-nonce",
    code_verifier: "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk",
};

/// The key of the provider, and also of the realm.
static KEY: LazyLock<SigningKey> = LazyLock::new(|| {
    KeyMaterial::generate_rsa(RsaBits::B2048, "op", 0).unwrap().signing_key(Algorithm::RS256).unwrap()
});

fn other_key() -> SigningKey {
    KeyMaterial::generate_ec(Curve::P256).unwrap().signing_key(Algorithm::ES256).unwrap()
}

fn sign(key: &SigningKey, claims: &Value) -> String {
    jose::sign(key, HeaderFields::typ("JWT"), claims).unwrap()
}

fn key_set(keys: &[&SigningKey]) -> Value {
    json!({"keys": keys.iter().map(|key| key.jwk()).collect::<Vec<_>>()})
}

/// Applies changes to an object; `null` removes a member.
fn with(mut object: Value, changes: &Value) -> Value {
    let members = object.as_object_mut().unwrap();
    members.extend(changes.as_object().unwrap().clone());
    members.retain(|_, value| !value.is_null());
    object
}

fn id_claims(changes: &Value) -> Value {
    let claims = json!({
        "iss": ISSUER, "aud": "shop", "sub": "u-1", "iat": NOW, "exp": NOW + 60, "nonce": EXCHANGE.nonce,
    });
    with(claims, changes)
}

fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// Reads a query or form, in which no name may repeat.
fn form(encoded: &[u8]) -> Value {
    let all: Vec<_> = url::form_urlencoded::parse(encoded).into_owned().collect();
    let unique: HashMap<_, _> = all.iter().cloned().collect();
    assert_eq!(unique.len(), all.len(), "{all:?}");
    json!(unique)
}

/// Asserts that a result is an error whose `Debug` form starts with `variant` and contains `reason`.
#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, UpstreamError>, variant: &str, reason: &str) {
    let error = format!("{:?}", result.expect_err(reason));
    assert!(
        error.starts_with(variant) && error.contains(reason),
        "expected {variant} with {reason:?}: {error}"
    );
}

/// A provider, and the realm that calls it. A request to a URL without an answer times out.
struct Mock {
    provider: IdentityProvider,
    state: ProviderState,
    /// The responses by URL, without its query.
    answers: Mutex<HashMap<String, HttpResponse>>,
    requests: Mutex<Vec<(HttpRequest, UrlOrigin)>>,
}

impl Mock {
    fn of(provider_id: &str, config: &Value) -> Self {
        let config = with(json!({"clientId": "shop", "clientSecret": "s:e c"}), config);
        let provider = json!({"alias": "up", "providerId": provider_id, "config": config});
        Self {
            provider: serde_json::from_value(provider).unwrap(),
            state: ProviderState::default(),
            answers: Mutex::default(),
            requests: Mutex::default(),
        }
    }

    /// An `oidc` provider without a userinfo endpoint that issues a valid ID token.
    fn oidc(config: &Value) -> Self {
        let usual = json!({
            "issuer": ISSUER, "authorizationUrl": "https://op.test/auth", "tokenUrl": TOKEN, "jwksUrl": JWKS,
            "useJwksUrl": "true", "validateSignature": "true",
        });
        let mock = Self::of("oidc", &with(usual, config));
        mock.json(JWKS, &key_set(&[&KEY])).issues(&sign(&KEY, &id_claims(&json!({}))));
        mock
    }

    fn answer(&self, url: &str, status: u16, header: (&str, &str), body: impl Into<Vec<u8>>) -> &Self {
        let response = http::Response::builder().status(status).header(header.0, header.1).body(body.into());
        self.answers.lock().unwrap().insert(url.to_owned(), response.unwrap());
        self
    }

    fn status(&self, url: &str, status: u16, body: &Value) -> &Self {
        self.answer(url, status, ("content-type", "application/json"), body.to_string())
    }

    fn json(&self, url: &str, body: &Value) -> &Self {
        self.status(url, 200, body)
    }

    fn issues(&self, id_token: &str) -> &Self {
        self.json(TOKEN, &json!({"access_token": "at", "token_type": "Bearer", "id_token": id_token}))
    }

    fn requests(&self, url: &str) -> Vec<HttpRequest> {
        let requests = self.requests.lock().unwrap();
        requests.iter().map(|(request, _)| request).filter(|request| place(request) == url).cloned().collect()
    }

    fn client(&self) -> Upstream<'_> {
        Upstream::new(&self.provider, &self.state, self).unwrap()
    }

    async fn authorization_url(&self, parameters: &[(&str, &str)]) -> Url {
        let parameters = &pairs(parameters);
        let request = AuthorizationRequest { exchange: EXCHANGE, state: "st", parameters, locale: "de" };
        self.client().authorization_url(request).await.unwrap().parse().unwrap()
    }

    async fn authorization_query(&self, parameters: &[(&str, &str)]) -> Value {
        form(self.authorization_url(parameters).await.query().unwrap().as_bytes())
    }

    async fn redeem(&self) -> Result<BrokeredIdentity, UpstreamError> {
        self.redeem_with(&[], &[]).await
    }

    async fn redeem_with(
        &self,
        parameters: &[(&str, &str)],
        response: &[(&str, &str)],
    ) -> Result<BrokeredIdentity, UpstreamError> {
        let parameters = &pairs(parameters);
        let response = &pairs(&[response, &[("code", "c0de")]].concat());
        self.client().redeem(Callback { exchange: EXCHANGE, parameters, response }).await
    }
}

fn place(request: &HttpRequest) -> String {
    request.uri().to_string().split('?').next().unwrap().to_owned()
}

static ENCRYPTION_KEY: LazyLock<KeyMaterial> =
    LazyLock::new(|| KeyMaterial::generate_ecdh(Curve::P256).unwrap());

impl BrokerHost for Mock {
    fn send(
        &self,
        request: HttpRequest,
        origin: UrlOrigin,
    ) -> BoxFuture<'_, Result<HttpResponse, UpstreamError>> {
        let answer = self.answers.lock().unwrap().get(&place(&request)).cloned();
        self.requests.lock().unwrap().push((request, origin));
        Box::pin(async move {
            if answer.is_none() {
                tokio::time::sleep(std::time::Duration::from_secs(5)).await;
            }
            answer.ok_or_else(|| UpstreamError::Unreachable("no answer in time".to_owned()))
        })
    }

    fn now(&self) -> i64 {
        NOW
    }

    fn signing_key(&self, algorithm: Algorithm) -> Option<&SigningKey> {
        (algorithm == Algorithm::RS256).then_some(&KEY)
    }

    fn decrypt(&self, token: &EncryptedToken<'_>) -> Option<Vec<u8>> {
        token.decrypt([&*ENCRYPTION_KEY])
    }

    /// Knows only alternatives.
    fn matches_any(&self, pattern: &str, texts: &[String]) -> Option<bool> {
        (!pattern.contains('(')).then(|| pattern.split('|').any(|one| texts.iter().any(|text| text == one)))
    }

    fn is_email(&self, text: &str) -> bool {
        text.contains('@')
    }
}
