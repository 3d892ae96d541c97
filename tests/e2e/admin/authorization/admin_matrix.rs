//! Replays the role matrices of fine-grained admin permissions that were recorded from Keycloak.
//!
//! `tests/authorization/README.md` describes the files. Without `KEYRAFT_TEST_FULL`, every third case runs.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::Value;

use crate::{
    keyraft,
    support::shop::{Reply, reply},
};

/// The answers that differ from Keycloak's on purpose: a line for each, below a comment with the reason.
const DIFFERENCES: &str = include_str!("../../../authorization/admin_matrix/differences.txt");

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Sends a step or call: `[method, path, body, …]`.
async fn send(realm: &Realm<'_>, token: &str, step: &Value) -> Result<Reply> {
    let keyraft = realm.keyraft();
    let method: Method = step[0].as_str().context("no method")?.parse()?;
    let url = format!("{}{}", keyraft.url(), realm.path(step[1].as_str().context("no path")?));
    let request = keyraft.http().request(method, url).bearer_auth(token);
    reply(if step[2].is_null() { request } else { request.json(&step[2]) }).await
}

/// Runs steps as the administrator of `master`, and keeps the variables that they name.
async fn run(realm: &Realm<'_>, steps: &Value, variables: &mut BTreeMap<String, String>) -> Result<()> {
    for step in items(steps) {
        let fill =
            |text: String, (name, value): (&String, &String)| text.replace(&format!("{{{{{name}}}}}"), value);
        let step: Value = serde_json::from_str(&variables.iter().fold(step.to_string(), fill))?;
        let answer = send(realm, &realm.keyraft().token().await?, &step).await?;
        ensure!(answer.status < 300, "{step}: {} {}", answer.status, answer.body);
        for (name, pointer) in step[3].as_object().into_iter().flatten() {
            let value = pointer.as_str().and_then(|pointer| answer.body.pointer(pointer));
            let value = value.with_context(|| format!("{step}: no {pointer} in {}", answer.body))?;
            let fields =
                value.as_object().into_iter().flatten().map(|(key, field)| (format!("{name}.{key}"), field));
            let all = fields.chain([(name.clone(), value)]);
            variables.extend(all.filter_map(|(name, value)| Some((name, value.as_str()?.to_owned()))));
        }
    }
    Ok(())
}

/// The status, followed by a count or by the sorted names in a list.
fn summary(Reply { status, body }: &Reply) -> String {
    if let Some(list) = body.as_array() {
        let names = list
            .iter()
            .filter_map(|item| ["username", "clientId", "name"].iter().find_map(|key| item[key].as_str()));
        let mut names: Vec<_> = names.collect();
        names.sort_unstable();
        return format!("{status} [{}]", names.join(" "));
    }
    body.as_u64()
        .or(body["count"].as_u64())
        .map_or_else(|| status.to_string(), |count| format!("{status} {count}"))
}

async fn replay(keyraft: &Keyraft, version: &str, recording: &str) -> Result<()> {
    let lines = recording.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
    let (setup, cases) = lines.split_first().context("an empty recording")?;
    let realm = keyraft.realm("matrix", setup["realm"].clone()).await?;
    let mut variables = BTreeMap::new();
    run(&realm, &setup["preparation"], &mut variables).await?;
    let login = [("grant_type", "client_credentials"), ("client_id", "helper"), ("client_secret", "secret")];
    let stride = if std::env::var_os("KEYRAFT_TEST_FULL").is_some() { 1 } else { 3 };
    let mut mismatches = Vec::new();
    for case in cases.iter().step_by(stride) {
        let name = case["name"].as_str().context("no name")?;
        run(&realm, &case["before"], &mut variables).await?;
        let tokens = reply(keyraft.http().post(realm.endpoint("token")).form(&login)).await?;
        let areas =
            items(&case["areas"]).iter().filter_map(|area| setup["calls"][area.as_str()?].as_object());
        for (label, call) in areas.flatten().collect::<Vec<_>>() {
            let recorded = case["answers"].get(label).unwrap_or(&cases[0]["answers"][label]);
            let key = format!("{version} | {name} | {label} | ");
            let deliberate = DIFFERENCES.lines().find_map(|line| line.strip_prefix(&key));
            let actual = summary(&send(&realm, tokens.text("access_token")?, call).await?);
            if Some(actual.as_str()) != deliberate.or(recorded.as_str()) {
                mismatches.push(format!("{key}{actual} (Keycloak: {recorded})"));
            }
        }
        run(&realm, &case["after"], &mut variables).await?;
    }
    ensure!(mismatches.is_empty(), "{} answers differ:\n{}", mismatches.len(), mismatches.join("\n"));
    Ok(())
}

#[crate::ci_test]
async fn admin_permissions_v2_answer_as_keycloak() -> Result<()> {
    replay(&keyraft().await?, "v2", include_str!("../../../authorization/admin_matrix/v2.jsonl")).await
}

#[crate::ci_test]
async fn admin_permissions_v1_answer_as_keycloak() -> Result<()> {
    let keyraft = crate::in_process(&["--features=admin-fine-grained-authz:v1"]).await?;
    replay(&keyraft, "v1", include_str!("../../../authorization/admin_matrix/v1.jsonl")).await?;
    super::admin_lifecycle::version_1_permissions_follow_their_entities(&keyraft).await
}
