//! Prepares a provider of one or several nodes for the comparison: its realm, its users and its workers.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use tokio::sync::Mutex;

use super::Options;
use crate::{
    browser::Browser,
    http::Http,
    measure::SharedWorker,
    peer::Peer,
    process,
    scenario::{Operation, Scenario},
    setup::{self, AdminClient, BENCH, Target, USER},
    worker::{Users, Worker},
};

const REALM: &str = "bench";

/// A provider that is ready to be measured.
pub(super) struct Deployment {
    /// At least one.
    nodes: Vec<Peer>,
    /// The main process of its PostgreSQL instance.
    pub(super) database_pid: Option<u32>,
    /// Resident bytes before any load; `None` if an earlier run has used the provider.
    pub(super) idle_bytes: Option<f64>,
    /// `None` for an issuer without Keycloak's admin API, which has a single user.
    admin: Option<(String, String)>,
    target: Target,
}

impl Deployment {
    /// Creates the realm and its users, and checks that several nodes are one cluster.
    pub(super) async fn prepare(nodes: Vec<Peer>, admin: (&str, &str), options: &Options) -> Result<Self> {
        let first = nodes.first().context("no node")?;
        let idle: f64 = nodes.iter().map(|node| process::resident_bytes(node.pid)).sum::<Result<_>>()?;
        let (target, admin, idle_bytes) = if let Ok(target) = setup::discover(&first.url).await {
            (target, None, Some(idle))
        } else if options.keep_realm && setup::has_users(first, admin, REALM, options.users).await? {
            (setup::discover(&format!("{}/realms/{REALM}", first.url)).await?, Some(admin), None)
        } else {
            // Keycloak stores every unfinished login. Those of the login page's row must not fill its heap.
            let realm = json!({
                "realm": REALM, "enabled": true, "ssoSessionIdleTimeout": 36000, "accessTokenLifespan": 3600,
                "accessCodeLifespanLogin": 60, "accessCodeLifespanUserAction": 60,
            });
            let target = setup::realm(first, admin, realm).await?;
            setup::add_users(first, admin, REALM, options.users).await?;
            (target, Some(admin), Some(idle))
        };
        if admin.is_some() {
            // Keycloak generates a missing key on first use. Concurrent requests would each add one to its JWKS.
            for scenario in
                Scenario::ALL.into_iter().filter(|it| it.operation == Operation::ClientCredentials)
            {
                let http = Http::via(&[&first.url]);
                Worker::start_for(scenario, target.clone(), http, Users::SINGLE).await?.once().await?;
            }
        }
        if nodes.len() > 1 {
            // The page, the password and the code each go to another node, which only a cluster can serve.
            let urls: Vec<_> = nodes.iter().map(|node| &node.url).collect();
            let login = Browser::default().sign_in(&mut Http::via(&urls), &target, BENCH, USER.0).await;
            login.context("a login across the nodes failed; are they one cluster?")?;
        }
        let database = options.database_pids.iter().find(|(name, _)| *name == first.name);
        let admin = admin.map(|(name, password)| (name.to_owned(), password.to_owned()));
        Ok(Self { nodes, database_pid: database.map(|(_, pid)| *pid), idle_bytes, admin, target })
    }

    /// Adds up a statistic of the nodes' processes.
    pub(super) fn sum_over_nodes(&self, read: fn(u32) -> Result<f64>) -> Result<f64> {
        self.nodes.iter().map(|node| read(node.pid)).sum()
    }

    /// Starts the workers of a scenario. Each stays on one node with its users, as behind a sticky load balancer.
    pub(super) async fn workers(&self, scenario: Scenario, options: &Options) -> Result<Vec<SharedWorker>> {
        self.set_rotation(scenario.operation == Operation::RotatingRefresh).await?;
        let count = scenario.operation.concurrency(options.connections.max(1)) * self.nodes.len();
        let each = options.active_users.div_ceil(count as u64).max(1);
        let workers = (0..).zip(self.nodes.iter().cycle().take(count)).map(|(index, node)| async move {
            let users = match self.admin {
                Some(_) => Users { count: options.users, signed_in: index * each..(index + 1) * each },
                None => Users::SINGLE,
            };
            let worker =
                Worker::start_for(scenario, self.target.clone(), Http::via(&[&node.url]), users).await;
            worker.map(|worker| Arc::new(Mutex::new(worker)))
        });
        stream::iter(workers).buffered(Operation::BrowserLogin.concurrency(count)).try_collect().await
    }

    /// Sets `revokeRefreshToken` if it differs. A needless update would empty the server's caches.
    async fn set_rotation(&self, rotates: bool) -> Result<()> {
        let Some((name, password)) = &self.admin else {
            ensure!(!rotates, "no admin API to enable rotation");
            return Ok(());
        };
        let mut admin = AdminClient::open(&self.nodes[0].url, (name, password)).await?;
        let path = format!("realms/{REALM}");
        if admin.get(&path).await?.ok()?.json()?["revokeRefreshToken"] != rotates {
            admin.put(&path, json!({ "revokeRefreshToken": rotates })).await?;
        }
        Ok(())
    }
}
