//! Measures the UMA grant for one resource, on resource servers of different sizes.

use std::fmt::Write as _;

use anyhow::Result;
use clap::Args;
use serde_json::{Value, json};

use crate::{
    lineup::{CONNECTIONS, Lineup, table_head},
    measure::{self, Contender},
    peer::Peer,
    print_line,
    scenario::Scenario,
    setup::{self, AdminClient, Target, USER},
    table::count,
};

/// The `client_id` and id of the resource server.
pub(crate) const AUDIENCE: &str = "bench-api";
/// The `permission` parameter of every request.
pub(crate) const PERMISSION: &str = "document-0#view";

const REALM: &str = "bench-uma";
const RESOURCE_TYPE: &str = "urn:bench:document";
/// The resources of one import request. Keycloak's time for a request grows faster than their number.
const BATCH: usize = 200;

#[derive(Args, Debug)]
pub(crate) struct Options {
    #[command(flatten)]
    lineup: Lineup,
    /// The numbers of resources.
    #[arg(long, value_delimiter = ',', default_value = "10,100000", value_parser = clap::value_parser!(u32).range(1..))]
    resources: Vec<u32>,
    /// Seconds of warm-up per scenario.
    #[arg(long, default_value_t = 10.0)]
    warm_up: f64,
}

/// Prints the operations per CPU-second of each server.
pub(crate) async fn run(options: &Options) -> Result<()> {
    let (_server, peers) = options.lineup.start(&[]).await?;
    let admin = options.lineup.admin();
    let settings = options.lineup.settings(CONNECTIONS, options.warm_up);
    let mut table = table_head(&["Per CPU-second", "Resources"], &peers);
    for &resources in &options.resources {
        let mut contenders = Vec::new();
        for peer in &peers {
            let target = prepare(peer, admin, resources).await?;
            contenders.push(Contender { targets: vec![target], pids: vec![peer.pid] });
        }
        for scenario in Scenario::UMA {
            write!(table, "\n| {} | {} |", scenario.name, count(f64::from(resources)))?;
            for measured in measure::run(scenario, &contenders, settings).await {
                write!(table, " {} |", count(measured?.per_cpu_second))?;
            }
        }
    }
    print_line(&table);
    Ok(())
}

/// Creates a realm whose user is granted every resource by one permission on their type.
async fn prepare(peer: &Peer, admin: (&str, &str), resources: u32) -> Result<Target> {
    let realm = json!({ "realm": REALM, "enabled": true, "ssoSessionIdleTimeout": 36000, "accessTokenLifespan": 3600 });
    let target = setup::realm(peer, admin, realm).await?;
    let client = json!({
        "id": AUDIENCE, "clientId": AUDIENCE, "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
    });
    AdminClient::open(&peer.url, admin).await?.post(&format!("realms/{REALM}/clients"), client).await?;
    let path = format!("realms/{REALM}/clients/{AUDIENCE}/authz/resource-server/import");
    // The admin token expires after a minute, so each request gets its own.
    let import =
        async |settings: Value| AdminClient::open(&peer.url, admin).await?.post(&path, settings).await;
    let policies = json!([
        { "name": "the user", "type": "user", "config": { "users": json!([USER.0]).to_string() } },
        {
            "name": "documents", "type": "resource",
            "config": { "defaultResourceType": RESOURCE_TYPE, "applyPolicies": r#"["the user"]"# },
        },
    ]);
    import(json!({ "scopes": [{ "name": "view" }], "policies": policies })).await?;
    let numbers: Vec<u32> = (0..resources).collect();
    for batch in numbers.chunks(BATCH) {
        let resource = |number: &u32| json!({ "name": format!("document-{number}"), "type": RESOURCE_TYPE, "scopes": [{ "name": "view" }] });
        import(json!({ "resources": batch.iter().map(resource).collect::<Value>() })).await?;
    }
    Ok(target)
}
