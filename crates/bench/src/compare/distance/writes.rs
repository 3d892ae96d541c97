//! Sends admin requests that each write another entity.

use std::time::Duration;

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use hyper::Method;
use keyraft_crypto::random;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Cells, Options};
use crate::{
    peer::Peer,
    print_line,
    relay::Network,
    setup::{self, AdminClient},
    table::count,
};

const REALM: &str = "bench-writes";
const GROUP: &str = "5f0c7c0e-0000-4000-8000-000000000001";
const ROLE: &str = "5f0c7c0e-0000-4000-8000-000000000002";
const CLIENTS: usize = 16;
const FAR: Duration = Duration::from_millis(10);
/// The delay by which round trips are counted, and the number of requests of which the fastest counts.
const PROBE: Duration = Duration::from_millis(60);
const PROBES: usize = 4;

/// The request of an operation, for a new name or the id of a user.
type Request = fn(&str, &str) -> (Method, String, Option<Value>);

/// The operations. The first creates the users of the next four.
const OPERATIONS: [(&str, Request); 9] = [
    ("create user", |name, _| {
        let email = format!("{name}@example.com");
        post(
            "users",
            json!({ "username": name, "email": email, "firstName": "A", "lastName": "B", "enabled": true }),
        )
    }),
    ("disable user", |_, user| (Method::PUT, format!("users/{user}"), Some(json!({ "enabled": false })))),
    ("join group", |_, user| (Method::PUT, format!("users/{user}/groups/{GROUP}"), None)),
    ("grant role", |_, user| {
        post(&format!("users/{user}/role-mappings/realm"), json!([{ "id": ROLE, "name": "staff" }]))
    }),
    ("delete user", |_, user| (Method::DELETE, format!("users/{user}"), None)),
    ("create client", |name, _| post("clients", json!({ "clientId": name }))),
    ("create group", |name, _| post("groups", json!({ "name": name }))),
    ("create role", |name, _| post("roles", json!({ "name": name }))),
    ("create organization", |name, _| {
        post("organizations", json!({ "name": name, "domains": [{ "name": format!("{name}.example.com") }] }))
    }),
];

fn post(path: &str, document: Value) -> (Method, String, Option<Value>) {
    (Method::POST, path.to_owned(), Some(document))
}

/// A connection, with the users that it has created.
struct Client {
    admin: AdminClient,
    users: Vec<String>,
}

impl Client {
    /// Sends an operation `times` times, and returns its shortest latency.
    async fn repeat(&mut self, request: Request, times: usize) -> Result<Duration> {
        let mut fastest = Duration::MAX;
        for number in 0..times {
            let user = self.users.get(number).map_or("", String::as_str);
            let (method, path, document) = request(&random::uuid(), user);
            let began = Instant::now();
            let response =
                self.admin.send(method, &format!("realms/{REALM}/{path}"), document).await?.ok()?;
            fastest = fastest.min(began.elapsed());
            if path == "users" {
                let location = response.headers.get("location").context("no location")?.to_str()?;
                self.users.extend(location.rsplit('/').next().map(str::to_owned));
            }
        }
        Ok(fastest)
    }
}

/// The timing of one operation.
struct Timing {
    per_second: f64,
    fastest: Duration,
}

/// Runs every operation `times` times on each of `clients` connections.
async fn pass(peer: &Peer, admin: (&str, &str), clients: usize, times: usize) -> Result<Vec<Timing>> {
    let mut all = Vec::new();
    for _ in 0..clients {
        all.push(Client { admin: AdminClient::open(&peer.url, admin).await?, users: Vec::new() });
    }
    let mut timings = Vec::new();
    for (name, request) in OPERATIONS {
        let began = Instant::now();
        let latencies =
            try_join_all(all.iter_mut().map(|client| client.repeat(request, times))).await.context(name)?;
        let per_second = (clients * times) as f64 / began.elapsed().as_secs_f64();
        timings.push(Timing { per_second, fastest: latencies.into_iter().min().unwrap_or_default() });
    }
    Ok(timings)
}

/// Returns the round trips of each operation, and its rates without and with a delay. One failed request is an error.
pub(super) async fn measure(
    peer: &Peer,
    admin: (&str, &str),
    network: &Network,
    options: &Options,
) -> Result<Cells> {
    let lifespans = json!({ "accessTokenLifespan": 3600, "ssoSessionIdleTimeout": 3600 });
    AdminClient::open(&peer.url, admin).await?.put("realms/master", lifespans).await?;
    let realm = json!({
        "realm": REALM, "enabled": true, "organizationsEnabled": true,
        "groups": [{ "id": GROUP, "name": "staff" }], "roles": { "realm": [{ "id": ROLE, "name": "staff" }] },
    });
    setup::realm(peer, admin, realm).await?;
    setup::add_users(peer, admin, REALM, options.common.users).await?;
    let times = usize::try_from(options.requests)?.div_ceil(CLIENTS);
    for _ in 0..options.warm_up_passes {
        pass(peer, admin, CLIENTS, times).await?;
    }
    let near = pass(peer, admin, CLIENTS, times).await?;
    let alone = pass(peer, admin, 1, PROBES).await?;
    network.set_round_trip(FAR);
    let far = pass(peer, admin, CLIENTS, times).await?;
    network.set_round_trip(PROBE);
    let probed = pass(peer, admin, 1, PROBES).await?;
    network.set_round_trip(Duration::ZERO);

    let mut rows = Vec::new();
    for (position, (name, _)) in OPERATIONS.into_iter().enumerate() {
        let round_trips =
            probed[position].fastest.saturating_sub(alone[position].fastest).div_duration_f64(PROBE);
        let cells = [round_trips, near[position].per_second, far[position].per_second].map(count);
        print_line(&format!("{}: {name}: {}", peer.name, cells.join(", ")));
        rows.push((name, cells.into()));
    }
    Ok(rows)
}
