//! Client policies: every condition and executor that runs. Tests that check a difference from Keycloak say so.

mod authorization;
mod conditions;
mod fapi_guide;
mod jwt_grant;
mod open_banking;
mod registration;
mod secret_rotation;
mod tokens;
mod unsupported;
mod urls;

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Person, Realm};
use serde_json::{Value, json};

use crate::support::shop::{Reply, Shop, reply};

/// An https redirect URI. Nothing connects to it.
const SECURE: &str = "https://app.example/callback";
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
/// The PKCE parameters for [`VERIFIER`] (RFC 7636 appendix B).
const S256: [(&str, &str); 2] =
    [("code_challenge", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"), ("code_challenge_method", "S256")];
const CLIENT_CREDENTIALS: [(&str, &str); 1] = [("grant_type", "client_credentials")];
const REJECTED: &str = "400 invalid_request: Request not allowed";

fn now() -> Result<u64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())
}

#[expect(clippy::needless_pass_by_value, reason = "callers write the JSON in place")]
fn condition(id: &str, configuration: Value) -> Value {
    json!({ "condition": id, "configuration": configuration })
}

fn any_client() -> Value {
    condition("any-client", json!({}))
}

/// Replaces the realm's policies by one that has these fields.
async fn set_policy(realm: &Realm<'_>, mut policy: Value) -> Result<()> {
    (policy["name"], policy["enabled"]) = (json!("policy"), json!(true));
    let policies = json!({ "policies": [policy] });
    realm.keyraft().admin(Method::PUT, &realm.path("/client-policies/policies"), Some(policies)).await?;
    Ok(())
}

/// Replaces the realm's policies by one that runs `executor` under `conditions`.
async fn enforce_if(
    realm: &Realm<'_>,
    conditions: &[Value],
    executor: &str,
    configuration: Value,
) -> Result<()> {
    let executors = json!([{ "executor": executor, "configuration": configuration }]);
    let profiles = json!({ "profiles": [{ "name": "profile", "executors": executors }] });
    realm.keyraft().admin(Method::PUT, &realm.path("/client-policies/profiles"), Some(profiles)).await?;
    set_policy(realm, json!({ "conditions": conditions, "profiles": ["profile"] })).await
}

/// Replaces the realm's policies by one that runs `executor` for every client.
pub(crate) async fn enforce(realm: &Realm<'_>, executor: &str, configuration: Value) -> Result<()> {
    enforce_if(realm, &[any_client()], executor, configuration).await
}

/// `ok`, or the status, error and description of an error response.
fn outcome(reply: &Reply) -> String {
    if reply.status < 300 {
        return "ok".to_owned();
    }
    let (status, error) = reply.refusal();
    format!("{status} {error}: {}", reply.body["error_description"].as_str().unwrap_or_default())
}

/// Sends a request to the admin API, which may refuse it.
async fn admin(realm: &Realm<'_>, method: Method, path: &str, body: &Value) -> Result<String> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
    let request = if body.is_null() { request } else { request.json(body) };
    Ok(outcome(&reply(request.bearer_auth(keyraft.token().await?)).await?))
}

/// Creates a client with a generated `clientId` through the admin API.
async fn create(realm: &Realm<'_>, client: Value) -> Result<String> {
    admin(realm, Method::POST, "/clients", &client).await
}

/// Sends a request to the client registration endpoint; an empty token is none.
async fn register(realm: &Realm<'_>, method: Method, path: &str, token: &str, body: &Value) -> Result<Reply> {
    let request =
        realm.keyraft().http().request(method, format!("{}/clients-registrations/{path}", realm.issuer()));
    let request = if body.is_null() { request } else { request.json(body) };
    reply(if token.is_empty() { request } else { request.bearer_auth(token) }).await
}

async fn initial_token(realm: &Realm<'_>) -> Result<String> {
    let path = realm.path("/clients-initial-access");
    let answer = realm.keyraft().admin(Method::POST, &path, Some(json!({ "count": 20 }))).await?;
    Ok(answer.json::<Value>().await?["token"].as_str().unwrap_or_default().to_owned())
}

/// Opens an authorization request: `login` for the login page, the error that the client gets, or an error page.
async fn open(realm: &Realm<'_>, url: &str) -> Result<String> {
    let answer = Agent::new(realm.keyraft()).open(url).await?;
    if answer.status == 200 {
        return Ok("login".to_owned());
    }
    if answer.status != 0 {
        return Ok(format!("page {}: {}", answer.status, answer.body));
    }
    let fields = answer.url.fragment().or(answer.url.query()).unwrap_or_default();
    let field = |name: &str| {
        let found = url::form_urlencoded::parse(fields.as_bytes()).find(|(key, _)| key == name);
        found.map_or_default(|(_, value)| value.into_owned())
    };
    Ok(format!("{}: {}", field("error"), field("error_description")))
}

async fn authorize(shop: &Shop<'_>, more: &[(&str, &str)]) -> Result<String> {
    open(shop.realm, &shop.authorize(more)?).await
}

#[track_caller]
fn assert_page(outcome: &str, text: &str) {
    assert!(outcome.starts_with("page 400") && outcome.contains(text), "{text}: {outcome}");
}

async fn password(shop: &Shop<'_>, user: &Person, scope: &str) -> Result<Reply> {
    let form = [
        ("grant_type", "password"),
        ("username", &user.name),
        ("password", &user.password),
        ("scope", scope),
    ];
    shop.token(&form).await
}

async fn public_client<'a>(realm: &'a Realm<'a>) -> Result<Shop<'a>> {
    Shop::open_with(realm, "kiosk", json!({ "publicClient": true, "serviceAccountsEnabled": false })).await
}
