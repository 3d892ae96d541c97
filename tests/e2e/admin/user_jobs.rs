//! Imports of users and bulk actions, through `user-jobs` of the admin API.

mod bulk;
mod groups;
mod import;
mod lifecycle;
mod throttled;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Person, Realm, eventually, ready_if};
use serde_json::{Value, json};

/// An administrator's view of a realm's jobs.
pub(crate) struct Jobs<'a> {
    pub(crate) realm: &'a Realm<'a>,
    pub(crate) token: String,
}

impl<'a> Jobs<'a> {
    /// Acts as the server's administrator.
    pub(crate) async fn of(realm: &'a Realm<'a>) -> Result<Self> {
        Ok(Self { realm, token: realm.keyraft().token().await? })
    }

    /// Creates an administrator with one admin role, and acts as them.
    async fn as_new(realm: &'a Realm<'a>, name: &str, role: &str) -> Result<(Self, Person)> {
        let person = realm.person(name).await?;
        let path = admin_roles(realm, &person).await?;
        realm.keyraft().admin(Method::POST, &path, Some(json!([{"name": role}]))).await?;
        let tokens = sign_in(realm, name, &person.password).await?;
        Ok((Self { realm, token: tokens["access_token"].as_str().context("no token")?.to_owned() }, person))
    }

    /// Returns the status and the body of a request below the realm.
    async fn send(&self, method: Method, path: &str, body: &Value) -> Result<(u16, Value)> {
        let keyraft = self.realm.keyraft();
        let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), self.realm.path(path)));
        let request = if body.is_null() { request } else { request.json(body) };
        let response = request.bearer_auth(&self.token).send().await?;
        Ok((response.status().as_u16(), response.json().await.unwrap_or_default()))
    }

    pub(crate) async fn status(&self, method: Method, path: &str) -> Result<u16> {
        Ok(self.send(method, path, &Value::Null).await?.0)
    }

    async fn get(&self, path: &str) -> Result<Value> {
        let (status, body) = self.send(Method::GET, path, &Value::Null).await?;
        ensure!(status == 200, "{path}: {status} {body}");
        Ok(body)
    }

    /// Starts a job and returns its path.
    pub(crate) async fn start(&self, job: &Value) -> Result<String> {
        let (status, body) = self.send(Method::POST, "/user-jobs", job).await?;
        ensure!(status == 201, "{status} {body}");
        Ok(format!("/user-jobs/{}", body["id"].as_str().context("no id")?))
    }

    async fn until(&self, path: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(async || {
            let job = self.get(path).await?;
            ready_if!(is_so(&job), "{job}")?;
            Ok(job)
        })
        .await
        .with_context(|| self.realm.keyraft().log())
    }

    /// Waits for a job to finish, and returns its results.
    async fn results(&self, path: &str) -> Result<Value> {
        let job = self.until(path, |job| job["state"] != "running").await?;
        ensure!(job["state"] == "finished", "{job}");
        self.get(&format!("{path}/rows?max=1000")).await
    }

    pub(crate) async fn outcomes(&self, path: &str) -> Result<Vec<String>> {
        Ok(column(&self.results(path).await?, "/outcome"))
    }

    /// Runs a job dry and then with effect, and returns its results. The dry run must predict them and change no user.
    pub(crate) async fn rehearse_and_run(&self, mut job: Value) -> Result<Value> {
        let users = async || self.realm.keyraft().read(&self.realm.path("/users")).await;
        let before = users().await?;
        job["dryRun"] = true.into();
        let path = self.start(&job).await?;
        let predicted = self.results(&path).await?;
        assert_eq!(users().await?, before);
        assert_eq!(self.status(Method::POST, &format!("{path}/run")).await?, 200);
        let results = self.results(&path).await?;
        for pointer in ["/outcome", "/problems/0/message"] {
            assert_eq!(column(&predicted, pointer), column(&results, pointer));
        }
        Ok(results)
    }
}

/// Returns a text of each element; an empty one where it is missing.
pub(crate) fn column(list: &Value, pointer: &str) -> Vec<String> {
    let text =
        |element: &Value| element.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned();
    list.as_array().into_iter().flatten().map(text).collect()
}

/// Returns the path of a user's admin roles.
async fn admin_roles(realm: &Realm<'_>, person: &Person) -> Result<String> {
    let clients = realm.keyraft().read(&realm.path("/clients?clientId=realm-management")).await?;
    Ok(realm.path(&format!("/users/{}/role-mappings/clients/{}", person.id, column(&clients, "/id")[0])))
}

async fn sign_in(realm: &Realm<'_>, username: &str, password: &str) -> Result<Value> {
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", username),
        ("password", password),
    ];
    Ok(realm.keyraft().http().post(realm.endpoint("token")).form(&form).send().await?.json().await?)
}

/// Returns the row of a user with a complete profile and these further fields.
fn row(name: &str, mut user: Value) -> Value {
    let email = format!("{name}@example.test");
    for (field, value) in
        [("username", name), ("email", &email), ("firstName", "First"), ("lastName", "Last")]
    {
        if user.get(field).is_none() {
            user[field] = value.into();
        }
    }
    json!({"user": user})
}

fn rows(number: usize) -> Vec<Value> {
    (0..number).map(|number| row(&format!("user-{number:03}"), json!({}))).collect()
}

fn import_and_invite(rows: &[Value]) -> Value {
    json!({"action": {"type": "import", "invitation": {"actions": ["UPDATE_PASSWORD"]}}, "rows": rows})
}
