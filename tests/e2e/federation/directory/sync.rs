//! Syncs of users, and the mappers of groups and roles.

mod components;
mod console;
mod first_sign_in;
mod groups;
mod renames;
mod roles;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{
    Keyraft, Realm, eventually,
    ldap::{OpenLdap, mapper},
    ready_if,
};
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Reply, reply},
};

const FULL: &str = "sync?action=triggerFullSync";

/// A realm with one LDAP provider.
struct Lab<'a> {
    realm: Realm<'a>,
    provider: String,
}

impl<'a> Lab<'a> {
    async fn new(keyraft: &'a Keyraft, ldap: &OpenLdap, name: &str, settings: Value) -> Result<Self> {
        let realm = keyraft
            .realm(name, json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true}))
            .await?;
        let provider = realm.create("/components", ldap.provider(&settings)).await?;
        Ok(Self { realm, provider })
    }

    async fn call_with(&self, token: &str, method: Method, path: &str, body: Value) -> Result<Reply> {
        let keyraft = self.realm.keyraft();
        let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), self.realm.path(path)));
        reply(if body.is_null() { request } else { request.json(&body) }.bearer_auth(token)).await
    }

    async fn call(&self, method: Method, path: &str, body: Value) -> Result<Reply> {
        self.call_with(&self.realm.keyraft().token().await?, method, path, body).await
    }

    async fn read(&self, path: &str) -> Result<Value> {
        self.realm.keyraft().read(&self.realm.path(path)).await
    }

    async fn id(&self, path: &str) -> Result<String> {
        let found = self.read(path).await?;
        Ok(found.get(0).unwrap_or(&found)["id"]
            .as_str()
            .with_context(|| format!("nothing at {path}"))?
            .to_owned())
    }

    async fn user(&self, name: &str) -> Result<String> {
        self.id(&format!("/users?username={name}&exact=true")).await
    }

    /// The sorted values of one field of a list.
    async fn listed(&self, path: &str, field: &str) -> Result<Vec<String>> {
        let list = self.read(path).await?;
        let mut values: Vec<String> = list
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|item| Some(item[field].as_str()?.to_owned()))
            .collect();
        values.sort();
        Ok(values)
    }

    async fn mapper(&self, kind: &str, settings: Value) -> Result<String> {
        self.realm.create("/components", mapper(&self.provider, kind, kind, &settings)).await
    }

    /// Changes one setting of a component.
    async fn set(&self, id: &str, key: &str, value: &str) -> Result<()> {
        let path = format!("/components/{id}");
        let mut component = self.read(&path).await?;
        component["config"][key] = json!([value]);
        self.realm.keyraft().admin(Method::PUT, &self.realm.path(&path), Some(component)).await.map(drop)
    }

    async fn try_sync(&self, what: &str) -> Result<Reply> {
        self.call(Method::POST, &format!("/user-storage/{}/{what}", self.provider), Value::Null).await
    }

    /// Runs a sync that must succeed, and returns its `status`.
    async fn sync(&self, what: &str) -> Result<String> {
        let answer = self.try_sync(what).await?;
        ensure!(answer.status == 200, "{what}: {}", answer.body);
        Ok(answer.text("status")?.to_owned())
    }

    async fn until_users(&self, count: u64) -> Result<()> {
        eventually(async || {
            let found = self.read("/users/count").await?;
            ready_if!(found == count, "{found} users were imported, not {count}")
        })
        .await
    }
}

/// Adds the users `u0`, `u1` and so on, and returns their DNs.
fn people(ldap: &OpenLdap, count: usize) -> Result<Vec<String>> {
    let names: Vec<String> = (0..count).map(|number| format!("u{number}")).collect();
    ldap.apply(&names.iter().map(|name| OpenLdap::person_ldif(name)).collect::<String>())?;
    Ok(names.iter().map(|name| OpenLdap::person_dn(name)).collect())
}

#[tokio::test]
async fn ldap_sync_imports_page_by_page_and_reports_like_keycloak() -> Result<()> {
    let (Some(mut ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    people(&ldap, 6)?;
    ldap.person("taken")?;
    let realm = keyraft
        .realm("sync-users", json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true}))
        .await?;
    realm.person("taken").await?;
    let provider = realm.create("/components", ldap.provider(&json!({"batchSizeForSync": "3"}))).await?;
    let lab = Lab { realm, provider };

    let first = lab.try_sync(FULL).await?.body;

    let status = "6 imported users, 0 updated users, 1 users failed sync! See server log for more details";
    assert_eq!(
        first,
        json!({"ignored": false, "added": 6, "updated": 0, "removed": 0, "failed": 1, "status": status})
    );
    let event = &lab.read("/admin-events?operationTypes=ACTION").await?[0];
    assert_eq!(event["resourcePath"], format!("user-storage/{}/sync", lab.provider));
    let recorded: Value =
        serde_json::from_str(event["representation"].as_str().context("no representation")?)?;
    assert_eq!(recorded, json!({"action": "triggerFullSync", "result": first}));

    ldap.person("late")?;
    assert_eq!(lab.try_sync("sync?action=triggerChangedUsersSync").await?.body["added"], 1);
    assert!(ldap.log().contains("modifyTimestamp>="), "only changed entries are requested");
    assert_eq!(lab.try_sync("sync?action=nope").await?.refusal(), (400, "Unknown action: nope"));
    assert_eq!(lab.try_sync("mappers/nope/sync").await?.refusal(), (404, "Mapper model not found"));

    ldap.stop().await?;
    let failed = lab.try_sync(FULL).await?;
    assert_eq!((failed.status, failed.text("errorMessage")?), (400, "CommunicationError"));
    assert_eq!(lab.read("/users/count").await?, 8);
    Ok(())
}

#[crate::ci_test]
async fn ldap_sync_runs_once_at_a_time_and_outlives_its_request() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    people(&ldap, 2)?;
    let lab = Lab::new(&keyraft, &ldap, "sync-once", json!({})).await?;
    ldap.freeze(true)?;

    // The sync that has the lease waits for the directory, so the other answers first. Its connection is then closed.
    let answer = tokio::select! {
        answer = lab.try_sync(FULL) => answer?,
        answer = lab.try_sync(FULL) => answer?,
    };

    ldap.freeze(false)?;
    assert_eq!(answer.text("status")?, "Synchronization ignored as it's already in progress");
    lab.until_users(2).await
}

#[crate::ci_test]
async fn ldap_sync_runs_periodically() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    people(&ldap, 2)?;
    let lab = Lab::new(&keyraft, &ldap, "sync-period", json!({"changedSyncPeriod": "1"})).await?;

    lab.until_users(2).await?;

    lab.set(&lab.provider, "changedSyncPeriod", "-1").await
}
