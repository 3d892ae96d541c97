//! The runs of workflows: their events, steps, timing and guards.

mod authors;
mod emails;
mod guards;
mod mistakes;
mod steps;
mod timing;
mod triggers;

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    admin::workflow_definitions::{STEP, WORKFLOW},
    in_process,
};

/// A realm with the users `ada`, `bob` and `cyd`. Every id is the entity's name.
struct Firm<'a>(Realm<'a>);

async fn server() -> Result<Keyraft> {
    in_process(&["--workflows-interval=100ms", "--outbound-allowed-networks=127.0.0.1/32"]).await
}

impl<'a> Firm<'a> {
    async fn open(keyraft: &'a Keyraft, name: &str) -> Result<Self> {
        Self::with_components(keyraft, name, json!({})).await
    }

    /// Imports the realm with the workflow `w`, which has that configuration and one step.
    async fn with_stored(keyraft: &'a Keyraft, name: &str, mut config: Value, step: Value) -> Result<Self> {
        config["name"] = json!(["w"]);
        let workflow =
            json!({"id": "w", "providerId": "default", "config": config, "subComponents": {STEP: [step]}});
        Self::with_components(keyraft, name, json!({WORKFLOW: [workflow]})).await
    }

    async fn with_components(keyraft: &'a Keyraft, name: &str, components: Value) -> Result<Self> {
        let user = |name| {
            json!({
                "id": name, "username": name, "enabled": true, "email": format!("{name}@example.test"),
                "firstName": "First", "lastName": "Last", "credentials": [{"type": "password", "value": name}],
            })
        };
        let named = |name| json!({"id": name, "name": name});
        let users = ["ada", "bob", "cyd"].map(user);
        let file = json!({
            "adminEventsEnabled": true, "users": users, "components": components,
            "clients": [{"id": "till", "clientId": "till", "secret": "till", "serviceAccountsEnabled": true}],
            "roles": {"realm": [named("trial"), named("gold")], "client": {"till": [named("refund")]}},
            "groups": [
                {"id": "staff", "name": "staff", "subGroups": [named("ops")]},
                {"id": "admins", "name": "admins", "clientRoles": {"realm-management": ["realm-admin"]}},
            ],
            "identityProviders": [{"alias": "corp", "providerId": "github", "config": {"clientId": "c"}}],
        });
        Ok(Self(keyraft.realm(name, file).await?))
    }

    async fn send(&self, method: Method, path: &str, body: Value) -> Result<()> {
        self.0.keyraft().admin(method, &self.0.path(path), (!body.is_null()).then_some(body)).await.map(drop)
    }

    /// Sends a request such as `PUT /users/ada` with a token, and returns the status.
    async fn try_as(&self, token: &str, request: &str, body: &Value) -> Result<u16> {
        let keyraft = self.0.keyraft();
        let (method, path) = request.split_once(' ').context("no method")?;
        let base = if path.starts_with("/scim/") {
            self.0.issuer()
        } else {
            format!("{}{}", keyraft.url(), self.0.path(""))
        };
        let request = keyraft.http().request(method.parse()?, format!("{base}{path}"));
        Ok(request.bearer_auth(token).json(body).send().await?.status().as_u16())
    }

    /// The errors and warnings of a workflow, as JSON text.
    async fn state(&self, id: &str) -> Result<String> {
        Ok(self.read(&format!("/workflows/{id}")).await?["state"].to_string())
    }

    /// Reads a path as JSON, also if it is an error.
    async fn read(&self, path: &str) -> Result<Value> {
        let keyraft = self.0.keyraft();
        let request = keyraft.http().get(format!("{}{}", keyraft.url(), self.0.path(path)));
        let request = request.bearer_auth(keyraft.token().await?).header("accept", "application/json");
        Ok(request.send().await?.json().await?)
    }

    async fn until(&self, path: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(async || {
            let found = self.read(path).await?;
            ready_if!(is_so(&found), "{path}: {found}")?;
            Ok(found)
        })
        .await
        .with_context(|| self.0.keyraft().log())
    }

    /// Waits until a user or client is in exactly these workflows.
    async fn until_in(&self, resource: &str, workflows: &[&str]) -> Result<Value> {
        self.until(&format!("/workflows/scheduled/{resource}"), |found| names(found) == workflows).await
    }

    /// The time of a step in the only run of a user or client.
    async fn due(&self, resource: &str, step: usize) -> Result<i64> {
        let found = self.read(&format!("/workflows/scheduled/{resource}")).await?;
        found[0]["steps"][step]["scheduled-at"].as_i64().with_context(|| found.to_string())
    }

    /// Waits until the first step of the only run is due after a time.
    async fn until_due_after(&self, resource: &str, time: i64) -> Result<Value> {
        let is_later = |found: &Value| found[0]["steps"][0]["scheduled-at"].as_i64() > Some(time);
        self.until(&format!("/workflows/scheduled/{resource}"), is_later).await
    }

    async fn define(&self, id: &str, mut workflow: Value) -> Result<()> {
        (workflow["id"], workflow["name"]) = (id.into(), id.into());
        self.send(Method::POST, "/workflows", workflow).await
    }

    async fn save(&self, id: &str, enabled: bool) -> Result<()> {
        let mut workflow = self.read(&format!("/workflows/{id}")).await?;
        workflow["enabled"] = enabled.into();
        self.send(Method::PUT, &format!("/workflows/{id}"), workflow).await
    }

    /// Starts a run of `USERS/id` or `CLIENTS/id`.
    async fn activate(&self, id: &str, target: &str) -> Result<()> {
        self.send(Method::POST, &format!("/workflows/{id}/activate/{target}"), Value::Null).await
    }

    /// Takes a user or client through the steps of a new workflow.
    async fn perform(&self, id: &str, target: &str, steps: Value) -> Result<()> {
        self.define(id, json!({"steps": steps})).await?;
        self.activate(id, target).await?;
        let path = format!("/workflows/scheduled/{}", target.split_once('/').context("no type")?.1);
        self.until(&path, |found| !names(found).contains(&id)).await.map(drop)
    }

    /// Waits for a whole round of the runner, which attends to every workflow with a due step.
    async fn settle(&self) -> Result<()> {
        let idle = json!({"uses": "leave-group", "with": {"group": "none"}});
        self.perform("idle", "USERS/cyd", json!([idle, idle, idle])).await?;
        self.send(Method::DELETE, "/workflows/idle", Value::Null).await
    }

    async fn join(&self, user: &str, group: &str) -> Result<()> {
        self.send(Method::PUT, &format!("/users/{user}/groups/{group}"), Value::Null).await
    }

    async fn token(&self, form: &[(&str, &str)]) -> Result<String> {
        let answer: Value =
            self.0.keyraft().http().post(self.0.endpoint("token")).form(form).send().await?.json().await?;
        Ok(answer["access_token"].as_str().with_context(|| answer.to_string())?.to_owned())
    }

    async fn sign_in(&self, name: &str) -> Result<String> {
        self.token(&[
            ("grant_type", "password"),
            ("client_id", "admin-cli"),
            ("username", name),
            ("password", name),
        ])
        .await
    }

    async fn is_enabled(&self, user: &str) -> Result<bool> {
        self.read(&format!("/users/{user}")).await?["enabled"].as_bool().context("no user")
    }

    async fn pass_days(&self, days: u64) -> Result<()> {
        self.0.keyraft().advance(Duration::from_hours(24 * days)).await
    }

    /// Counts the admin events of a workflow's steps.
    async fn changes_by(&self, workflow: &str) -> Result<usize> {
        let events = self.read("/admin-events?max=1000").await?;
        Ok(events
            .as_array()
            .into_iter()
            .flatten()
            .filter(|event| event["details"]["workflow"] == workflow)
            .count())
    }
}

/// The sorted names in a list. An error has the name `?`.
fn names(list: &Value) -> Vec<&str> {
    let Some(list) = list.as_array() else { return vec!["?"] };
    let mut names: Vec<_> = list.iter().filter_map(|item| item["name"].as_str()).collect();
    names.sort_unstable();
    names
}

fn later(uses: &str) -> Value {
    json!([{"uses": uses, "after": "90d"}])
}

#[tokio::test]
async fn each_event_starts_only_the_workflows_that_name_it() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-events").await?;
    let roles = "/users/ada/role-mappings/clients/till";
    let refund = json!([{"name": "refund"}]);
    let group = "/users/ada/groups/ops";
    let link = "/users/ada/federated-identity/corp";
    let cases = [
        ("a", "user-role-granted(till/refund)", Method::POST, roles, refund.clone()),
        ("b", "user-role-revoked(refund)", Method::DELETE, roles, refund),
        ("c", "user-group-membership-added(staff/ops)", Method::PUT, group, Value::Null),
        ("d", "user-group-membership-removed", Method::DELETE, group, Value::Null),
        (
            "e",
            "user-federated-identity-added(corp)",
            Method::POST,
            link,
            json!({"userId": "1", "userName": "a"}),
        ),
        ("f", "user-federated-identity-removed", Method::DELETE, link, Value::Null),
    ];
    let others = "user-role-granted(gold) or user-group-membership-added(/staff) or user-authenticated(till)";
    let more = [("g", "user-authenticated(admin-cli)"), ("joiner", "user_created"), ("never", others)];
    for (id, on) in cases.iter().map(|case| (case.0, case.1)).chain(more) {
        firm.define(id, json!({"on": on, "steps": later("disable-user")})).await?;
    }
    for on in ["client-created", "client-authenticated"] {
        firm.define(on, json!({"on": on, "steps": later("disable-client")})).await?;
    }
    // Leaving a group that one is not in is no event.
    firm.send(Method::DELETE, group, Value::Null).await?;

    let mut started = Vec::new();
    for (id, _, method, path, body) in cases {
        firm.send(method, path, body).await?;
        started.push(id);
        firm.until_in("ada", &started).await?;
    }
    firm.sign_in("bob").await?;
    firm.until_in("bob", &["g"]).await?;
    firm.until_in(&firm.0.person("dan").await?.id, &["joiner"]).await?;
    firm.until_in(&firm.0.create("/clients", json!({"clientId": "app"})).await?, &["client-created"]).await?;
    firm.token(&[("grant_type", "client_credentials"), ("client_id", "till"), ("client_secret", "till")])
        .await?;
    firm.until_in("till", &["client-authenticated"]).await?;
    let users = json!({"users": [{"id": "eve", "username": "eve", "groups": ["/staff/ops"]}]});
    firm.send(Method::POST, "/partialImport", users).await?;
    firm.until_in("eve", &["c"]).await?;
    firm.send(Method::DELETE, "/users/ada", Value::Null).await?;
    firm.until_in("ada", &[]).await.map(drop)
}
