//! A resource server whose users own resources, for the tests of the protection API and of sharing.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Keyraft, Person, Realm};
use serde_json::{Value, json};

const PASSWORD: &str = "likes long walks";

/// A realm with the resource server `photos` and the users `ada`, `bea` and `cyd`. `cyd` lacks `uma_protection`.
pub(super) struct Photos<'a> {
    pub(super) realm: Realm<'a>,
}

/// The holder of an access token of `photos`.
pub(super) struct Holder<'a> {
    realm: &'a Realm<'a>,
    token: String,
}

impl<'a> Photos<'a> {
    pub(super) async fn open(keyraft: &'a Keyraft, name: &str) -> Result<Self> {
        let user = |name: &str, roles: &[&str]| {
            json!({
                "username": name, "enabled": true, "email": format!("{name}@example.test"), "emailVerified": true,
                "firstName": name, "lastName": "Owner", "credentials": [{ "type": "password", "value": PASSWORD }],
                "clientRoles": { "account": ["manage-account"], "photos": roles },
            })
        };
        let settings = json!({
            "userManagedAccessAllowed": true, "adminEventsEnabled": true,
            "clients": [{
                "clientId": "photos", "name": "Photos", "secret": "s", "directAccessGrantsEnabled": true,
                "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
                "authorizationSettings": { "allowRemoteResourceManagement": true },
            }],
            "roles": { "client": { "photos": [{ "name": "uma_protection" }] } },
            "users": [user("ada", &["uma_protection"]), user("bea", &["uma_protection"]), user("cyd", &[])],
        });
        Ok(Self { realm: keyraft.realm(name, settings).await? })
    }

    pub(super) fn person(name: &str) -> Person {
        Person { id: String::new(), name: name.into(), password: PASSWORD.into(), otp_secret: String::new() }
    }

    pub(super) async fn server(&self) -> Result<Holder<'_>> {
        self.holder(&[("grant_type", "client_credentials")]).await
    }

    pub(super) async fn user(&self, name: &str) -> Result<Holder<'_>> {
        self.holder(&[("grant_type", "password"), ("username", name), ("password", PASSWORD)]).await
    }

    /// Returns the path of the resource server in the admin API, below the realm.
    pub(super) async fn admin_path(&self) -> Result<String> {
        let found = self.realm.keyraft().read(&self.realm.path("/clients?clientId=photos")).await?;
        Ok(format!("/clients/{}/authz/resource-server", found[0]["id"].as_str().context("no client")?))
    }

    async fn holder(&self, form: &[(&str, &str)]) -> Result<Holder<'_>> {
        let request = self.realm.keyraft().http().post(self.realm.endpoint("token"));
        let body: Value = request.basic_auth("photos", Some("s")).form(form).send().await?.json().await?;
        let token = body["access_token"].as_str().with_context(|| body.to_string())?.to_owned();
        Ok(Holder { realm: &self.realm, token })
    }
}

impl Holder<'_> {
    /// Sends `METHOD path` with a path below the realm, and a body unless it is `null`.
    pub(super) async fn send(&self, line: &str, body: Value) -> Result<reqwest::Response> {
        let (method, path) = line.split_once(' ').context("no method")?;
        let url = format!("{}{path}", self.realm.issuer());
        let request = self.realm.keyraft().http().request(method.parse::<Method>()?, url);
        let request = request.bearer_auth(&self.token).header("accept", "application/json");
        Ok(if body.is_null() { request } else { request.json(&body) }.send().await?)
    }

    /// Like [`Self::send`], but requires a status and returns the response's body.
    pub(super) async fn expect(&self, status: u16, line: &str, body: Value) -> Result<Value> {
        let response = self.send(line, body).await?;
        let got = response.status();
        let text = response.text().await?;
        ensure!(got == status, "{line}: {got} {text}");
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    pub(super) async fn get(&self, path: &str) -> Result<Value> {
        self.expect(200, &format!("GET {path}"), Value::Null).await
    }

    /// Registers a resource that its owner may share, and returns its id.
    pub(super) async fn register(&self, name: &str, scopes: &[&str]) -> Result<String> {
        let resource = json!({ "name": name, "ownerManagedAccess": true, "resource_scopes": scopes });
        text(&self.expect(201, "POST /authz/protection/resource_set", resource).await?["_id"])
    }

    /// Whether the UMA grant gives the holder a scope of a resource, or the resource itself for an empty scope.
    pub(super) async fn may(&self, resource: &str, scope: &str) -> Result<bool> {
        let permission = if scope.is_empty() { resource.to_owned() } else { format!("{resource}#{scope}") };
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:uma-ticket"),
            ("audience", "photos"),
            ("permission", &permission),
            ("response_mode", "decision"),
        ];
        let request = self.realm.keyraft().http().post(self.realm.endpoint("token"));
        let response = request.bearer_auth(&self.token).form(&form).send().await?;
        let status = response.status();
        ensure!(status == 200 || status == 403, "{status} {}", response.text().await?);
        Ok(status == 200)
    }
}

pub(super) fn text(value: &Value) -> Result<String> {
    Ok(value.as_str().with_context(|| format!("no text: {value}"))?.to_owned())
}

/// Returns one field of each element of a list.
pub(super) fn column(list: &Value, field: &str) -> Value {
    list.as_array().into_iter().flatten().map(|element| element[field].clone()).collect()
}
