//! Disabling and deleting users: what each origin ends, and what cannot undo it.

mod ldap;
mod restoring;
mod scim;
mod table;
mod user_store;

use anyhow::{Result, ensure};
use http::{Method, StatusCode};
use keyraft_harness::{
    Keyraft, Realm, eventually, hooks::MockHook, provider::overridden, ready_if, recorder::Recorder,
};
use serde_json::{Value, json};

use crate::{
    admin::webhooks::call,
    in_process,
    support::shop::{Reply, Shop, claims, reply},
};

const PASSWORD: &str = "the password here";
const OLD_PASSWORD: &str = "the password in the store";

async fn server() -> Result<Keyraft> {
    in_process(&["--workflows-interval=100ms"]).await
}

async fn realm(keyraft: &Keyraft, settings: Value) -> Result<Realm<'_>> {
    let cheap_hash = "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)";
    let defaults = json!({"scimApiEnabled": true, "passwordPolicy": cheap_hash});
    keyraft.realm("leaving", overridden(defaults, &settings)).await
}

/// A user whose id is their name.
fn user(name: &str) -> Value {
    json!({
        "id": name, "username": name, "enabled": true, "email": format!("{name}@example.com"),
        "firstName": "Kim", "lastName": "Ray", "realmRoles": ["offline_access"],
        "credentials": [{"type": "password", "value": PASSWORD}],
    })
}

/// An organization whose id is the name of its only member, whom it manages.
fn organization_of(name: &str) -> Value {
    json!({
        "id": name, "name": name, "alias": name, "domains": [{"name": format!("{name}.test")}],
        "members": [{"username": name, "membershipType": "MANAGED"}],
    })
}

async fn admin(realm: &Realm<'_>, method: Method, path: &str, body: Value) -> Result<()> {
    realm
        .keyraft()
        .admin(method, &realm.path(path), Some(body).filter(|body| !body.is_null()))
        .await
        .map(drop)
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

async fn is_enabled(realm: &Realm<'_>, id: &str) -> Result<bool> {
    Ok(read(realm, &format!("/users/{id}")).await?["enabled"] == true)
}

async fn set_enabled(realm: &Realm<'_>, id: &str, enabled: bool) -> Result<()> {
    admin(realm, Method::PUT, &format!("/users/{id}"), json!({"enabled": enabled})).await
}

async fn grant(shop: &Shop<'_>, name: &str, password: &str, scope: &str) -> Result<Reply> {
    shop.token(&[("grant_type", "password"), ("username", name), ("password", password), ("scope", scope)])
        .await
}

async fn signs_in(shop: &Shop<'_>, name: &str, password: &str) -> Result<bool> {
    let answer = grant(shop, name, password, "openid").await?;
    ensure!(answer.status == 200 || answer.refusal().1 == "invalid_grant", "{answer:?}");
    Ok(answer.status == 200)
}

/// The refresh tokens of an online and of an offline session.
struct Sessions(Vec<String>);

impl Sessions {
    async fn start(shop: &Shop<'_>, name: &str, password: &str) -> Result<Self> {
        let mut tokens = Vec::new();
        for scope in ["openid", "offline_access"] {
            tokens.push(grant(shop, name, password, scope).await?.text("refresh_token")?.to_owned());
        }
        Ok(Self(tokens))
    }

    async fn alive(&self, shop: &Shop<'_>) -> Result<[bool; 2]> {
        Ok([shop.refresh(&self.0[0]).await?.status == 200, shop.refresh(&self.0[1]).await?.status == 200])
    }
}

/// An application with a back-channel logout URL.
struct Listener<'a> {
    shop: Shop<'a>,
    recorder: Recorder,
}

impl<'a> Listener<'a> {
    async fn start(realm: &'a Realm<'a>) -> Result<Self> {
        let recorder = Recorder::start(|_| (StatusCode::OK, Value::Null)).await?;
        let attributes =
            json!({"backchannel.logout.url": recorder.url, "client_credentials.use_refresh_token": "true"});
        Ok(Self {
            shop: Shop::open_with(realm, "listener", json!({"attributes": attributes})).await?,
            recorder,
        })
    }

    /// Waits for that many logout tokens for a user.
    async fn until_notified(&self, user: &str, sessions: usize) -> Result<()> {
        eventually(async || {
            let requests = self.recorder.requests();
            let tokens = requests
                .iter()
                .filter_map(|request| claims(request.body().strip_prefix("logout_token=")?).ok());
            let count = tokens.filter(|token| token["sub"] == user).count();
            ready_if!(count == sessions, "{count} logout tokens arrived for {user}, not {sessions}")
        })
        .await
    }
}

/// Adds a legacy user store that has an account of every name, and returns its hook and its id.
async fn add_store(realm: &Realm<'_>) -> Result<(MockHook, String)> {
    let hook = MockHook::start().await?;
    hook.register(realm, "legacy", "user-store").await?;
    serve_accounts(&hook, json!({}));
    let store = json!({
        "name": "old", "providerId": "keyraft-user-store", "providerType": "org.keycloak.storage.UserStorageProvider",
        "config": {"keyraft.userStore.hook": ["legacy"]},
    });
    Ok((hook, realm.create("/components", store).await?))
}

fn serve_accounts(hook: &MockHook, changes: Value) {
    hook.answer_with(move |call| {
        match call["data"]["name"].as_str().and_then(|name| name.split('@').next()) {
            Some(name) => (200, json!({"user": overridden(user(name), &changes)})),
            None => (200, json!({"valid": call["data"]["password"] == OLD_PASSWORD})),
        }
    });
}

/// The holder of a SCIM token.
struct Directory<'a> {
    realm: &'a Realm<'a>,
    token: String,
}

impl<'a> Directory<'a> {
    async fn connect(realm: &'a Realm<'a>, settings: Value) -> Result<Self> {
        let issued =
            call(realm, Method::POST, "/scim-tokens", &overridden(json!({"name": "HR"}), &settings)).await?;
        Ok(Self { realm, token: issued.text("token")?.to_owned() })
    }

    async fn send(&self, method: Method, path: &str, body: Value) -> Result<Reply> {
        let url = format!("{}/scim/v2/{path}", self.realm.issuer());
        let request = self.realm.keyraft().http().request(method, url).bearer_auth(&self.token);
        reply(if body.is_null() { request } else { request.json(&body) }).await
    }

    async fn patch(&self, path: &str, operations: &[Value]) -> Result<Reply> {
        self.send(Method::PATCH, path, json!({"Operations": operations})).await
    }

    async fn set_active(&self, id: &str, active: bool) -> Result<u16> {
        Ok(self.patch(&format!("Users/{id}"), &[op("replace", "active", active)]).await?.status)
    }

    async fn delete(&self, id: &str) -> Result<u16> {
        Ok(self.send(Method::DELETE, &format!("Users/{id}"), Value::Null).await?.status)
    }
}

fn op(op: &str, path: &str, value: impl Into<Value>) -> Value {
    json!({"op": op, "path": path, "value": value.into()})
}
