//! Sends every writing route its representation with `null` fields, and a twin realm the same with them left out.
//!
//! The routes and their fields come from the served `OpenAPI` description, so a new route needs a case here.

mod cases;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm, skip};
use serde_json::{Map, Value, json};

use self::cases::Case;
use super::{read, write};

/// The fields whose values are random or the current time.
const VOLATILE: [&str; 16] = [
    "previousSecretExpires",
    "rpt",
    "createdAt",
    "createdTimestamp",
    "expiresAt",
    "createdDate",
    "timestamp",
    "token",
    "secret",
    "client.secret.creation.time",
    "node",
    "kid",
    "time",
    "durationMs",
    "jwt.credential.certificate",
    "jwt.credential.private.key",
];

/// One of the two realms, with the ids that the server chose in it.
struct Twin<'a> {
    realm: Realm<'a>,
    variables: Vec<(&'static str, String)>,
}

impl<'a> Twin<'a> {
    async fn create(keyraft: &'a Keyraft, name: &str) -> Result<Self> {
        let realm = keyraft.realm(name, cases::realm()).await?;
        let flow = json!({"id": "probe", "alias": "probe", "providerId": "basic-flow", "topLevel": true});
        realm.create("/authentication/flows", flow).await?;
        let execution = json!({"parentFlow": "probe", "authenticator": "deny-access-authenticator"});
        let execution = realm.create("/authentication/executions", execution).await?;
        realm.create("/authentication/config", json!({"id": "probe", "alias": "probe"})).await?;
        realm.create("/components", cases::component("probe")).await?;
        let group = realm.create("/organizations/org/groups", json!({"name": "probe"})).await?;
        write(&realm, Method::POST, "/clients/probe/certificates/jwt.credential/generate", json!({})).await?;
        write(&realm, Method::DELETE, "/authentication/required-actions/idp_link", json!({})).await?;
        let role =
            read(&realm, "/clients/probe/roles/probe").await?["id"].as_str().context("no role")?.to_owned();
        let variables = vec![
            ("$EXECUTION", execution),
            ("$ORG_GROUP", group),
            ("$HOOK", realm.create("/hooks", cases::hook("probe")).await?),
            ("$WEBHOOK", realm.create("/webhooks", cases::webhook("probe")).await?),
            ("$WORKFLOW", realm.create("/workflows", cases::workflow("probe")).await?),
            ("$CLIENT_ROLE", role),
            ("$SERVER", keyraft.url().to_owned()),
            ("$REALM", name.to_owned()),
        ];
        Ok(Self { realm, variables })
    }

    fn fill(&self, text: &str, round: usize) -> String {
        let text = text.replace("$N", &round.to_string());
        self.variables.iter().fold(text, |text, (name, value)| text.replace(name, value))
    }

    /// The response to a request and the state that it leaves, without what differs between twins.
    async fn outcome(&self, case: &Case, body: &Value, round: usize) -> Result<Value> {
        let keyraft = self.realm.keyraft();
        let token = keyraft.token().await?;
        let url = |path: &str| format!("{}{}", keyraft.url(), self.fill(path, round));
        let body = if case.is_list { json!([body]) } else { body.clone() };
        let request = keyraft.http().request(case.method.clone(), url(&case.path)).bearer_auth(&token);
        let request =
            request.header("content-type", "application/json").body(self.fill(&body.to_string(), round));
        let response = request.send().await?;
        let status = response.status().as_u16();
        let location =
            response.headers().get("location").and_then(|url| url.to_str().ok()).map(str::to_owned);
        let answer: Value = response.json().await.unwrap_or_default();
        let state = case.state.as_deref().map(url).or(location).unwrap_or_else(|| url(&case.path));
        let state: Value = keyraft
            .http()
            .get(state)
            .header("accept", "application/json")
            .bearer_auth(&token)
            .send()
            .await?
            .json()
            .await
            .unwrap_or_default();
        Ok(json!({"status": status, "answer": self.comparable(answer), "state": self.comparable(state)}))
    }

    fn comparable(&self, value: Value) -> Value {
        match value {
            Value::String(text) => without_uuids(&text.replace(self.realm.name(), "$REALM")).into(),
            Value::Array(elements) => {
                let mut elements: Vec<_> =
                    elements.into_iter().map(|element| self.comparable(element)).collect();
                elements.sort_by_cached_key(Value::to_string);
                elements.into()
            }
            Value::Object(fields) => {
                let field = |(name, value): (String, Value)| {
                    let value =
                        if VOLATILE.contains(&name.as_str()) { json!("…") } else { self.comparable(value) };
                    (name, value)
                };
                let mut fields: Map<_, _> = fields.into_iter().map(field).collect();
                fields.sort_keys();
                fields.into()
            }
            other => other,
        }
    }
}

fn without_uuids(text: &str) -> String {
    let is_uuid = |part: &&str| part.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let found = (0..text.len()).filter_map(|start| text.get(start..start + 36)).find(is_uuid);
    found.map_or_else(|| text.to_owned(), |uuid| without_uuids(&text.replace(uuid, "$UUID")))
}

/// Follows a `$ref` of the description.
fn resolve<'a>(description: &'a Value, schema: &'a Value) -> &'a Value {
    let target = schema["$ref"].as_str().and_then(|pointer| description.pointer(&pointer[1..]));
    target.unwrap_or(schema)
}

/// A body with `null` for every field that it lacks, at every depth, as Java clients send it.
fn padded(description: &Value, schema: &Value, body: &Value) -> Value {
    let schema = resolve(description, schema);
    match (body, schema["properties"].as_object()) {
        (Value::Array(elements), _) => {
            elements.iter().map(|element| padded(description, &schema["items"], element)).collect()
        }
        (Value::Object(_), Some(fields)) => fields
            .iter()
            .map(|(name, field)| (name.clone(), padded(description, field, &body[name])))
            .collect(),
        (Value::Object(entries), None) => {
            let entry = &schema["additionalProperties"];
            entries.iter().map(|(name, value)| (name.clone(), padded(description, entry, value))).collect()
        }
        _ => body.clone(),
    }
}

/// The requests of one route: a label, a body without some fields, and the body with `null` in their place.
fn pairs(description: &Value, case: &Case) -> Vec<(String, Value, Value)> {
    let schema = &description["components"]["schemas"][case.class.as_str()];
    let fields = schema["properties"].as_object().or(case.body.as_object());
    let names: Vec<&String> = fields.into_iter().flat_map(Map::keys).collect();
    let mut pairs =
        vec![("the absent fields".to_owned(), case.body.clone(), padded(description, schema, &case.body))];
    // Creating two realms for each of some 150 fields is slow. The first pair covers those that the body lacks.
    let is_thorough = case.path != cases::REALMS || std::env::var_os("KEYRAFT_TEST_FULL").is_some();
    for name in names.iter().filter(|name| is_thorough || case.body.get(name.as_str()).is_some()) {
        let mut absent = case.body.clone();
        let mut null = case.body.clone();
        absent.as_object_mut().and_then(|fields| fields.shift_remove(*name));
        null[*name] = Value::Null;
        pairs.push(((*name).clone(), absent, null));
    }
    pairs.push(("all fields".to_owned(), json!({}), names.iter().map(|name| (*name, Value::Null)).collect()));
    pairs
}

/// Runs the cases that `is_selected` accepts, and returns their number.
async fn sweep(is_selected: fn(&Case) -> bool) -> Result<Option<usize>> {
    let keyraft = crate::keyraft().await?;
    if !keyraft.is_own() {
        skip("only Keyraft describes itself");
        return Ok(None);
    }
    let description = keyraft.read("/admin/openapi.json").await?;
    let (a, b) = tokio::try_join!(Twin::create(&keyraft, "absent"), Twin::create(&keyraft, "nulled"))?;
    let cases: Vec<_> = cases::all(&description)?.into_iter().filter(is_selected).collect();
    let mut round = 0;
    let mut different = Vec::new();
    for case in &cases {
        for (index, (label, absent, null)) in pairs(&description, case).into_iter().enumerate() {
            round += 1;
            let (expected, got) =
                tokio::try_join!(a.outcome(case, &absent, round), b.outcome(case, &null, round))?;
            let succeeded = expected["status"].as_u64() < Some(300);
            if index == 0 && succeeded == case.is_refused {
                different.push(format!("{} {} is no valid case: {expected}", case.method, case.path));
                break;
            }
            if expected != got {
                different
                    .push(format!("{} {} with {label} null:\n{expected}\n{got}", case.method, case.path));
                break;
            }
        }
    }
    assert!(different.is_empty(), "{}", different.join("\n\n"));
    Ok(Some(cases.len()))
}

#[crate::ci_test]
async fn null_field_is_absent_on_every_route_of_a_realm() -> Result<()> {
    let swept = sweep(|case| case.path != cases::REALMS).await?;
    assert!(swept.is_none_or(|routes| routes > 70), "{swept:?}");
    Ok(())
}

#[crate::ci_test]
async fn null_field_is_absent_when_a_realm_is_created() -> Result<()> {
    let swept = sweep(|case| case.path == cases::REALMS).await?;
    assert!(swept.is_none_or(|routes| routes == 1), "{swept:?}");
    Ok(())
}

#[crate::ci_test]
async fn null_map_entry_removes_the_stored_entry() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("entries", json!({})).await?;
    let client = realm.client("shop", json!({"attributes": {"a": "1", "b": "2"}})).await?;
    let mut component = cases::component("hosts");
    realm.create("/components", component.clone()).await?;
    component["config"] = json!({"trusted-hosts": null});

    write(&realm, Method::PUT, &format!("/clients/{client}"), json!({"attributes": {"a": null}})).await?;
    write(&realm, Method::PUT, "/components/hosts", component).await?;

    let attributes = &read(&realm, &format!("/clients/{client}")).await?["attributes"];
    assert_eq!((attributes.get("a"), &attributes["b"]), (None, &json!("2")));
    let config = &read(&realm, "/components/hosts").await?["config"];
    assert_eq!((config.get("trusted-hosts"), &config["client-uris-must-match"]), (None, &json!(["true"])));
    Ok(())
}
