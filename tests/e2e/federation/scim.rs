//! The SCIM server, used with a service account's token.

mod access;
mod attributes;
mod directories;
mod providers;
mod writes;

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Keyraft, Realm, provider::overridden};
use serde_json::{Value, json};

use crate::support::shop::{Reply, Shop, reply};

const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";

/// Creates a realm with the users `ada` and `bob` and the group `staff`, whose ids are their names.
async fn realm_with(keyraft: &Keyraft, settings: Value) -> Result<Realm<'_>> {
    let users = ["ada", "bob"].map(|name| json!({"id": name, "username": name, "enabled": true}));
    let usual = json!({"scimApiEnabled": true, "users": users, "groups": [{"id": "staff", "name": "staff"}]});
    keyraft.realm("scim", overridden(usual, &settings)).await
}

/// The mappers that address a client's tokens to the SCIM server of a realm.
fn audience(realm: &Realm<'_>) -> Value {
    let config = json!({"included.custom.audience": format!("{}/scim/v2", realm.issuer()), "access.token.claim": "true"});
    json!([{"name": "scim", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper", "config": config}])
}

async fn client_uuid(realm: &Realm<'_>, client_id: &str) -> Result<String> {
    Ok(id_of(&realm.keyraft().read(&realm.path(&format!("/clients?clientId={client_id}"))).await?[0]))
}

/// Gives an admin role to `users/{id}` or `groups/{id}`.
async fn grant(realm: &Realm<'_>, holder: &str, role: &str) -> Result<()> {
    let client = client_uuid(realm, "realm-management").await?;
    let role = realm.keyraft().read(&realm.path(&format!("/clients/{client}/roles/{role}"))).await?;
    let path = realm.path(&format!("/{holder}/role-mappings/clients/{client}"));
    realm.keyraft().admin(Method::POST, &path, Some(json!([role]))).await.map(drop)
}

fn id_of(resource: &Value) -> String {
    resource["id"].as_str().unwrap_or_default().to_owned()
}

/// One field of each element of a list.
fn each(list: &Value, name: &str) -> Value {
    list.as_array().into_iter().flatten().map(|element| element[name].clone()).collect()
}

/// A SCIM client.
struct Scim<'a> {
    realm: &'a Realm<'a>,
    account: String,
    token: String,
}

impl<'a> Scim<'a> {
    /// Registers a client whose service account has an admin role.
    async fn with_role(realm: &'a Realm<'a>, role: &str) -> Result<Self> {
        let settings = json!({"serviceAccountsEnabled": true, "protocolMappers": audience(realm)});
        let client = Shop::open_with(realm, role, settings).await?;
        let token =
            client.token(&[("grant_type", "client_credentials")]).await?.text("access_token")?.to_owned();
        let account = crate::support::shop::claims(&token)?["sub"].as_str().unwrap_or_default().to_owned();
        grant(realm, &format!("users/{account}"), role).await?;
        Ok(Self { realm, account, token })
    }

    async fn manager(realm: &'a Realm<'a>) -> Result<Self> {
        Self::with_role(realm, "manage-users").await
    }

    async fn send(&self, method: Method, path: &str, body: &Value) -> Result<Reply> {
        let url = format!("{}/scim/v2/{path}", self.realm.issuer());
        let request = self.realm.keyraft().http().request(method, url).bearer_auth(&self.token);
        let request = request.header("content-type", "application/scim+json; charset=utf-8");
        reply(if body.is_null() { request } else { request.body(body.to_string()) }).await
    }

    async fn status(&self, method: Method, path: &str) -> Result<u16> {
        Ok(self.send(method, path, &Value::Null).await?.status)
    }

    async fn get(&self, path: &str) -> Result<Value> {
        body_of(200, self.send(Method::GET, path, &Value::Null).await?)
    }

    /// The ids of the resources that match a filter.
    async fn find(&self, path: &str, filter: &str) -> Result<Value> {
        Ok(each(&self.get(&format!("{path}?filter={filter}")).await?["Resources"], "id"))
    }

    async fn members(&self, group: &str) -> Result<Value> {
        Ok(each(&self.get(group).await?["members"], "value"))
    }

    async fn create(&self, path: &str, body: &Value) -> Result<String> {
        Ok(id_of(&body_of(201, self.send(Method::POST, path, body).await?)?))
    }

    async fn put(&self, path: &str, body: &Value) -> Result<Value> {
        body_of(200, self.send(Method::PUT, path, body).await?)
    }

    async fn try_patch(&self, path: &str, operations: Value) -> Result<Reply> {
        let body =
            json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations});
        self.send(Method::PATCH, path, &body).await
    }

    async fn patch(&self, path: &str, operations: Value) -> Result<Value> {
        body_of(200, self.try_patch(path, operations).await?)
    }
}

fn body_of(status: u16, reply: Reply) -> Result<Value> {
    ensure!(reply.status == status, "{reply:?}");
    Ok(reply.body)
}

fn op(op: &str, path: &str, value: impl Into<Value>) -> Value {
    json!({"op": op, "path": path, "value": value.into()})
}

/// Adds attributes to the user profile, which only administrators may edit unless one says otherwise.
async fn declare(realm: &Realm<'_>, attributes: &[Value]) -> Result<()> {
    let path = realm.path("/users/profile");
    let mut profile = realm.keyraft().read(&path).await?;
    let new =
        attributes.iter().map(|attribute| overridden(json!({"permissions": {"edit": ["admin"]}}), attribute));
    profile["attributes"] =
        profile["attributes"].as_array().into_iter().flatten().cloned().chain(new).collect();
    realm.keyraft().admin(Method::PUT, &path, Some(profile)).await.map(drop)
}
