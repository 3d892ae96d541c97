//! The long-lived tokens of the SCIM server: their life cycle, events and console pages.

mod administrators;
mod organizations;
mod transfer;

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Keyraft, Realm, provider::overridden};
use serde_json::{Value, json};

use crate::{
    admin::webhooks::call,
    console::Console,
    in_process,
    support::shop::{Reply, reply},
};

/// A directory that holds a token.
struct Directory<'a> {
    realm: &'a Realm<'a>,
    id: String,
    token: String,
}

impl<'a> Directory<'a> {
    async fn connect(realm: &'a Realm<'a>, settings: Value) -> Result<Self> {
        let issued =
            call(realm, Method::POST, "/scim-tokens", &overridden(json!({"name": "Entra"}), &settings))
                .await?;
        let text =
            |name: &str| issued.body[name].as_str().map(str::to_owned).with_context(|| format!("{issued:?}"));
        Ok(Self { realm, id: text("id")?, token: text("token")? })
    }

    /// The same token, presented to another realm.
    fn at<'b>(&self, realm: &'b Realm<'b>) -> Directory<'b> {
        Directory { realm, id: self.id.clone(), token: self.token.clone() }
    }

    fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        let url = format!("{}/scim/v2/{path}", self.realm.issuer());
        self.realm.keyraft().http().request(method, url).bearer_auth(&self.token)
    }

    async fn get(&self, path: &str) -> Result<Reply> {
        reply(self.request(Method::GET, path)).await
    }

    /// The ids in a list, sorted.
    async fn ids(&self, path: &str) -> Result<Vec<String>> {
        let list = self.get(path).await?;
        let resources = list.body["Resources"].as_array().into_iter().flatten();
        let mut ids: Vec<_> = resources.filter_map(|one| one["id"].as_str().map(str::to_owned)).collect();
        ensure!(list.body["totalResults"] == ids.len(), "{path}: {list:?}");
        ids.sort();
        Ok(ids)
    }

    /// Posts a `User` or a `Group`.
    async fn post(&self, kind: &str, mut body: Value) -> Result<Reply> {
        body["schemas"] = json!([format!("urn:ietf:params:scim:schemas:core:2.0:{kind}")]);
        reply(self.request(Method::POST, &format!("{kind}s")).json(&body)).await
    }

    async fn create(&self, kind: &str, body: Value) -> Result<String> {
        let created = self.post(kind, body).await?;
        created.body["id"].as_str().map(str::to_owned).with_context(|| format!("{created:?}"))
    }

    async fn patch(&self, resource: &str, op: &str, path: &str, value: Value) -> Result<u16> {
        let operations = json!([{"op": op, "path": path, "value": value}]);
        let body =
            json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations});
        Ok(reply(self.request(Method::PATCH, resource).json(&body)).await?.status)
    }

    async fn change_member(&self, op: &str, group: &str, user: &str) -> Result<u16> {
        self.patch(&format!("Groups/{group}"), op, "members", json!([{"value": user}])).await
    }

    async fn delete(&self, resource: &str) -> Result<u16> {
        Ok(reply(self.request(Method::DELETE, resource)).await?.status)
    }
}

async fn scim_realm<'a>(keyraft: &'a Keyraft, name: &str, settings: Value) -> Result<Realm<'a>> {
    keyraft
        .realm(name, overridden(json!({"scimApiEnabled": true, "editUsernameAllowed": true}), &settings))
        .await
}

/// An imported user whose id is their name.
fn user(name: &str, more: &Value) -> Value {
    overridden(json!({"id": name, "username": name, "enabled": true}), more)
}

#[crate::ci_test]
async fn token_is_shown_once_and_opens_only_its_own_scim_endpoint_until_revoked() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "own", json!({})).await?;
    let other = scim_realm(&keyraft, "other", json!({})).await?;
    let directory = Directory::connect(&realm, json!({})).await?;

    let listed = keyraft.read(&realm.path("/scim-tokens")).await?;
    assert_eq!(listed, json!([{"id": directory.id, "name": "Entra", "createdAt": listed[0]["createdAt"]}]));
    assert!(directory.token.starts_with("krscim_"));
    assert_eq!(directory.get("Users").await?.status, 200);
    assert_eq!(directory.at(&other).get("Users").await?.status, 401);
    let guessed = Directory { token: format!("krscim_{}", "a".repeat(43)), ..directory.at(&realm) };
    assert_eq!(guessed.get("Users").await?.status, 401);
    for url in [format!("{}{}", keyraft.url(), realm.path("/users")), realm.endpoint("userinfo")] {
        assert_eq!(reply(keyraft.http().get(&url).bearer_auth(&directory.token)).await?.status, 401, "{url}");
    }

    keyraft.admin(Method::DELETE, &realm.path(&format!("/scim-tokens/{}", directory.id)), None).await?;
    assert_eq!(directory.get("Users").await?.status, 401);
    Ok(())
}

#[crate::ci_test]
async fn token_records_a_use_hourly_and_expires() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "expiring", json!({})).await?;
    let directory = Directory::connect(&realm, json!({"expiration": 3 * 3_600})).await?;

    let mut last = Value::Null;
    for (minutes, status, is_recorded) in
        [(0, 200, true), (50, 200, false), (20, 200, true), (111, 401, false)]
    {
        keyraft.advance(Duration::from_mins(minutes)).await?;
        assert_eq!(directory.get("Users").await?.status, status, "{minutes}");
        let used = keyraft.read(&realm.path("/scim-tokens")).await?[0]["lastUsedAt"].take();
        assert_eq!(used != last, is_recorded, "{minutes}");
        last = used;
    }
    Ok(())
}

#[crate::ci_test]
async fn token_inputs_are_validated() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "inputs", json!({"organizationsEnabled": true})).await?;
    for wrong in [
        json!({"name": " "}),
        json!({"name": "a\nb"}),
        json!({"name": "x".repeat(101)}),
        json!({"name": "a", "expiration": -1}),
        json!({"name": "a", "expiration": i64::MAX}),
        json!({"name": "a", "organizationId": ""}),
        json!({"name": "a", "organizationId": "absent"}),
        json!({"name": "a", "organisationId": "misspelled"}),
    ] {
        assert_eq!(call(&realm, Method::POST, "/scim-tokens", &wrong).await?.status, 400, "{wrong}");
    }
    assert_eq!(keyraft.read(&realm.path("/scim-tokens")).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn admin_events_name_the_token_and_never_hold_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true});
    let realm = scim_realm(&keyraft, "audited", settings).await?;
    let mut console = Console::of(&realm).await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    directory.create("User", json!({"userName": "ann"})).await?;
    console.submit(&format!("scim/tokens/{}/revoke", directory.id), &[]).await?;

    let own = keyraft.read(&realm.path(&format!("/admin-events?authUser={}", directory.id))).await?;
    assert!(own[0]["details"]["scim_token"] == "Entra" && own[1].is_null(), "{own}");
    let all = keyraft.read(&realm.path("/admin-events")).await?.to_string();
    assert!(!all.contains("krscim_") && !all.contains("digest"), "{all}");
    let page = console.open("events/admin").await?.text();
    for sentence in [
        "created the SCIM token Entra",
        "The SCIM token Entra created the user ann",
        "deleted the SCIM token Entra",
    ] {
        assert!(page.contains(sentence), "{sentence}: {page}");
    }
    Ok(())
}

#[crate::ci_test]
async fn console_turns_scim_on_and_maps_an_attribute() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("mapped", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    assert_eq!(directory.get("Users").await?.status, 404);

    console.submit("scim", &[("scimApiEnabled", "true")]).await?;
    console
        .submit("settings/user-profile/new-attribute", &[("name", "job"), ("scimAttribute", "title")])
        .await?;
    console.submit("settings/user-profile/attributes/job", &[("displayName", "Job")]).await?;

    let id = directory.create("User", json!({"userName": "ann", "title": "Pilot"})).await?;
    assert_eq!(keyraft.read(&realm.path(&format!("/users/{id}"))).await?["attributes"]["job"][0], "Pilot");
    assert!(console.open("scim/attributes").await?.href("job").is_ok());
    console.submit("settings/user-profile/attributes/job", &[("scimAttribute", "")]).await?;
    assert!(console.open("scim/attributes").await?.href("job").is_err());
    Ok(())
}
