//! Replays the decisions that were recorded from Keycloak in `tests/authorization`, through the admin API's import and
//! the token endpoint: every 25th policy set, or all with `KEYRAFT_TEST_FULL`.

use std::{
    collections::HashMap,
    io::{BufRead as _, BufReader},
};

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use flate2::read::GzDecoder;
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use crate::{keyraft, support::shop::reply};

const REALM: &str = include_str!("../../../authorization/realm.json");
const REQUESTERS: &str = include_str!("../../../authorization/requesters.json");
const SETS: &[u8] = include_bytes!("../../../authorization/sets.jsonl.gz");

type Form = Vec<(&'static str, String)>;

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Returns a string without its quotes, and any other value as JSON.
fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Returns permissions as sorted `id#scope,scope`, with a `+` after those that have claims.
fn summary(permissions: &Value) -> Vec<String> {
    let line = |permission: &Value| {
        let mut scopes: Vec<_> = list(&permission["scopes"]).map(text).collect();
        scopes.sort();
        let id = permission["rsid"].as_str().unwrap_or_default();
        format!("{id}#{}{}", scopes.join(","), if permission["claims"].is_object() { "+" } else { "" })
    };
    let mut lines: Vec<_> = list(permissions).map(line).collect();
    lines.sort();
    lines
}

/// Spells out the groups and time ranges that Keycloak 26.7.3 reads differently; see `tests/authorization/README.md`.
fn as_keycloak_reads(mut settings: Value) -> Value {
    for policy in settings["policies"].as_array_mut().into_iter().flatten() {
        if policy["config"] == json!({"hour": "23", "hourEnd": "0"}) {
            policy["config"] = json!({"hour": "24"});
        } else if policy["config"] == json!({"minuteEnd": "-1"}) {
            policy["config"] = json!({"minuteEnd": "59"});
        }
        let groups = text(&policy["config"]["groups"]);
        if policy["config"]["groupsClaim"].is_string()
            && groups.contains(r#""/staff/sales""#)
            && !groups.contains(r#""/partners/sales""#)
        {
            policy["config"]["groups"] = groups.replacen('[', r#"[{"path":"/partners/sales"},"#, 1).into();
        }
    }
    settings
}

async fn sign_in(realm: &Realm<'_>, user: &str, client: &str, scope: &str) -> Result<String> {
    let mut form = vec![("client_id", client), ("client_secret", "secret")];
    form.extend((!scope.is_empty()).then_some(("scope", scope)));
    if user.starts_with("service-account-") {
        form.push(("grant_type", "client_credentials"));
    } else {
        form.extend([("grant_type", "password"), ("username", user), ("password", "password")]);
    }
    let answer = reply(realm.keyraft().http().post(realm.endpoint("token")).form(&form)).await?;
    Ok(answer.body["access_token"].as_str().with_context(|| format!("{user}: {}", answer.body))?.to_owned())
}

/// A client into which one policy set has been imported.
struct Server<'a> {
    realm: &'a Realm<'a>,
    client_id: String,
    token: String,
}

impl<'a> Server<'a> {
    async fn load(realm: &'a Realm<'a>, case: &Value) -> Result<Self> {
        let client_id = format!("server-{}", case["seed"]);
        let client = json!({ "secret": "secret", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true });
        let uuid = realm.client(&client_id, client).await?;
        let import = realm.path(&format!("/clients/{uuid}/authz/resource-server/import"));
        realm
            .keyraft()
            .admin(Method::POST, &import, Some(as_keycloak_reads(case["settings"].clone())))
            .await?;
        let token = sign_in(realm, &format!("service-account-{client_id}"), &client_id, "").await?;
        let server = Self { realm, client_id, token };
        for ticket in list(&case["tickets"]) {
            server.protection("permission/ticket", ticket).await?;
        }
        Ok(server)
    }

    async fn protection(&self, path: &str, body: &Value) -> Result<Value> {
        let url = format!("{}/authz/protection/{path}", self.realm.issuer());
        let answer = reply(self.realm.keyraft().http().post(url).bearer_auth(&self.token).json(body)).await?;
        ensure!(answer.status < 300, "{path} {body}: {} {}", answer.status, answer.body);
        Ok(answer.body)
    }

    async fn grant(&self, bearer: &str, mut form: Form) -> Result<Value> {
        form.push(("grant_type", "urn:ietf:params:oauth:grant-type:uma-ticket".to_owned()));
        form.push(("audience", self.client_id.clone()));
        let request = self.realm.keyraft().http().post(self.realm.endpoint("token"));
        Ok(reply(request.bearer_auth(bearer).form(&form)).await?.body)
    }

    /// Sends a recorded request, and returns the granted permissions or the error code.
    async fn answer(&self, bearer: &str, request: &Value) -> Result<Vec<String>> {
        let mut form =
            vec![("response_mode", "permissions".to_owned()), ("submit_request", "false".to_owned())];
        form.extend(list(&request["permission"]).map(|entry| ("permission", text(entry))));
        form.extend(request.get("scope").map(|scope| ("scope", text(scope))));
        form.extend(request.get("limit").map(|limit| ("response_permissions_limit", text(limit))));
        if let Some(claims) = request.get("claims") {
            form.push(("claim_token", URL_SAFE_NO_PAD.encode(claims.to_string())));
            form.push(("claim_token_format", "urn:ietf:params:oauth:token-type:jwt".to_owned()));
        }
        if let Some(ticket) = request.get("ticket") {
            form.push(("ticket", text(&self.protection("permission", ticket).await?["ticket"])));
        }
        if request.get("previous").is_some() {
            form.push(("rpt", text(&self.grant(bearer, Form::new()).await?["access_token"])));
        }
        let body = self.grant(bearer, form).await?;
        Ok(if body.is_array() { summary(&body) } else { vec![text(&body["error"])] })
    }
}

#[crate::ci_test]
async fn recorded_policy_sets_get_keycloaks_decisions() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-sets", serde_json::from_str(REALM)?).await?;
    let mut requesters: HashMap<String, Value> = serde_json::from_str(REQUESTERS)?;
    requesters.remove("server");
    let mut tokens = HashMap::new();
    for (name, requester) in requesters {
        let user = text(&requester["claims"]["preferred_username"]);
        let client = text(&requester["claims"]["azp"]);
        tokens.insert(name, sign_in(&realm, &user, &client, &text(&requester["scope"])).await?);
    }
    let step = if std::env::var_os("KEYRAFT_TEST_FULL").is_some() { 1 } else { 25 };
    let mut decisions = 0;
    let mut differences = Vec::new();

    for line in BufReader::new(GzDecoder::new(SETS)).lines().step_by(step) {
        let case: Value = serde_json::from_str(&line?)?;
        let server = Server::load(&realm, &case).await.with_context(|| format!("set {}", case["seed"]))?;
        for request in list(&case["requests"]) {
            let ours =
                server.answer(tokens.get(&text(&request["by"])).unwrap_or(&server.token), request).await?;
            if json!(ours) != request["answer"] {
                differences.push(format!("set {}: {ours:?} for {request}", case["seed"]));
            }
            decisions += 1;
        }
    }

    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
    assert_eq!(decisions, 12_000 / step);
    Ok(())
}
