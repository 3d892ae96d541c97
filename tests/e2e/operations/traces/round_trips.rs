//! Pins how often each common operation waits for a PostgreSQL server. On a distant one, that decides its speed.

use anyhow::{Context as _, Result};
use http::{HeaderMap, Method};
use keyraft_harness::{Agent, Database, Keyraft, Realm, eventually, not_yet, ready_if, skip};
use opentelemetry_proto::tonic::trace::v1::{Span, span::SpanKind};
use serde_json::{Value, json};

use super::{Recorder, start, terminate, traceparent};
use crate::support::shop::{Shop, parameter};

/// The round trips of each operation, with `BEGIN` and `COMMIT`, in a realm that stores events.
const EXPECTED: [(&str, usize); 14] = [
    ("create user", 4),
    ("create user with a password", 4),
    ("disable user", 5),
    ("join group", 4),
    ("grant role", 4),
    ("delete user", 7),
    ("create client", 4),
    ("create group", 3),
    ("create subgroup", 6),
    ("create role", 3),
    ("create organization", 3),
    ("create provider", 4),
    ("first login", 3),
    ("registration", 6),
];
/// Each operation runs this often. The cheapest run counts, because the first one fills caches.
const RUNS: usize = 3;

/// Sends each operation's requests in a trace of their own.
struct Run<'a> {
    keyraft: &'a Keyraft,
    realm: &'a Realm<'a>,
    number: usize,
}

fn trace(operation: &str, run: usize) -> Result<u128> {
    let position =
        EXPECTED.iter().position(|(name, _)| *name == operation).context("an unknown operation")?;
    Ok(u128::try_from(1 + position * RUNS + run)?)
}

impl Run<'_> {
    fn headers(&self, operation: &str) -> Result<HeaderMap> {
        let value = traceparent(trace(operation, self.number)?, 1).parse()?;
        Ok(HeaderMap::from_iter([(http::HeaderName::from_static("traceparent"), value)]))
    }

    /// Returns the last segment of the response's `Location`, if it has one.
    async fn admin(&self, operation: &str, method: Method, path: &str, body: Value) -> Result<String> {
        let url = format!("{}{}", self.keyraft.url(), self.realm.path(path));
        let request = self.keyraft.http().request(method, url).bearer_auth(self.keyraft.token().await?);
        let response =
            request.headers(self.headers(operation)?).json(&body).send().await?.error_for_status()?;
        let location = response.headers().get("location").map(|value| value.to_str()).transpose()?;
        Ok(location.and_then(|url| url.rsplit('/').next()).unwrap_or_default().to_owned())
    }

    async fn administer(&self) -> Result<()> {
        let name = format!("name{}", self.number);
        let create =
            async |operation, path: &str, body| self.admin(operation, Method::POST, path, body).await;
        let named = json!({ "name": name });
        create("create client", "/clients", json!({ "clientId": name })).await?;
        create("create role", "/roles", named.clone()).await?;
        let group = create("create group", "/groups", named.clone()).await?;
        create("create subgroup", &format!("/groups/{group}/children"), named.clone()).await?;
        let organization = json!({ "name": name, "domains": [{ "name": format!("{name}.example.org") }] });
        create("create organization", "/organizations", organization).await?;
        let config = json!({ "clientId": "a", "clientSecret": "b" });
        let provider = json!({ "alias": name, "providerId": "github", "config": config });
        create("create provider", "/identity-provider/instances", provider).await?;

        let credentials = json!([{ "type": "password", "value": "a long walk home" }]);
        let with_password = json!({ "username": format!("p{name}"), "credentials": credentials });
        create("create user with a password", "/users", with_password).await?;
        let user = json!({ "username": name, "email": format!("{name}@example.com"), "enabled": true });
        let user = format!("/users/{}", create("create user", "/users", user).await?);
        self.admin("join group", Method::PUT, &format!("{user}/groups/{group}"), json!({})).await?;
        create("grant role", &format!("{user}/role-mappings/realm"), json!([named])).await?;
        self.admin("disable user", Method::PUT, &user, json!({ "enabled": false })).await?;
        self.admin("delete user", Method::DELETE, &user, json!({})).await.map(drop)
    }

    async fn sign_in(&self, shop: &Shop<'_>) -> Result<()> {
        let person = self.realm.person(&format!("known{}", self.number)).await?;
        let mut agent = Agent::new(self.keyraft).with_headers(self.headers("first login")?);
        parameter(&agent.sign_in(&shop.authorize(&[])?, &person).await?, "code")?;

        let mut agent = Agent::new(self.keyraft).with_headers(self.headers("registration")?);
        let mut form = agent.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
        let name = format!("new{}", self.number);
        for field in ["username", "firstName", "lastName"] {
            form.fill(field, &name);
        }
        form.fill("email", &format!("{name}@example.com"));
        form.fill("password", "a long walk home");
        parameter(&agent.send(&form).await?.url, "code").map(drop)
    }
}

/// Returns the names of the round trips of a trace.
fn round_trips(spans: &[Span], trace: u128) -> Vec<&str> {
    let own = spans.iter().filter(|span| span.trace_id == trace.to_be_bytes());
    let names = own.flat_map(|span| match span.name.strip_prefix("keyraft_store::") {
        // After a change, the disk cache's task and the first request that needs the realm share one read of its journal.
        // The span belongs to whichever is first, so it cannot be pinned to an operation.
        Some("realm_journal::reading::FIND") => Vec::new(),
        Some(statement) => vec![statement],
        None if span.name.ends_with(" transaction") => vec!["BEGIN", "COMMIT"],
        None => Vec::new(),
    });
    names.collect()
}

#[tokio::test]
async fn common_operations_take_a_fixed_number_of_round_trips() -> Result<()> {
    let Some(database) = Database::on_postgres()? else {
        skip("KEYRAFT_TEST_PG_URL is not set");
        return Ok(());
    };
    let collector = Recorder::start().await?;
    let keyraft = start(&collector.url, &[("KEYRAFT_DB_URL", &database.url())]).await?;
    let settings = json!({
        "registrationAllowed": true, "organizationsEnabled": true, "eventsEnabled": true, "adminEventsEnabled": true,
    });
    let realm = keyraft.realm("trips", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;

    for number in 0..RUNS {
        Run { keyraft: &keyraft, realm: &realm, number }.sign_in(&shop).await?;
    }
    for number in 0..RUNS {
        Run { keyraft: &keyraft, realm: &realm, number }.administer().await?;
    }

    terminate(&keyraft)?;
    let last = trace("delete user", RUNS - 1)?.to_be_bytes();
    let spans = eventually(async || {
        let spans = collector.spans().map_err(not_yet)?;
        let has_last = spans.iter().any(|span| span.trace_id == last && span.kind() == SpanKind::Server);
        ready_if!(has_last, "the last span was not flushed").map(|()| spans)
    })
    .await?;
    let mut wrong = Vec::new();
    for (operation, expected) in EXPECTED {
        let runs = (0..RUNS).map(|run| Ok(round_trips(&spans, trace(operation, run)?)));
        let fewest = runs.collect::<Result<Vec<_>>>()?.into_iter().min_by_key(Vec::len).unwrap_or_default();
        if fewest.len() != expected {
            wrong.push(format!("{operation}: {} instead of {expected}: {fewest:?}", fewest.len()));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    Ok(())
}
