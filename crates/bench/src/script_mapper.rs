//! Measures a token with and without a script mapper. The CPU time of script workers counts as the server's.

use std::fmt::Write as _;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use keyraft_crypto::jose;
use serde_json::json;

use crate::{
    http::{Http, HttpRequest},
    lineup::{CONNECTIONS, Lineup, table_head},
    measure::{self, Contender},
    peer::Peer,
    print_line,
    scenario::Scenario,
    setup::{self, AdminClient, Target},
    table::count,
};

const REALM: &str = "bench-script";
const SCENARIO: Scenario = Scenario::SCRIPT_MAPPER;

#[derive(Args, Debug)]
pub(crate) struct Options {
    #[command(flatten)]
    lineup: Lineup,
    /// Keyraft's providers folder. A peer needs the same script.
    #[arg(long, default_value = "tests/fixtures/bench-providers")]
    providers: String,
    /// Requests in flight.
    #[arg(long, default_value_t = CONNECTIONS)]
    connections: usize,
    /// Seconds of warm-up per row.
    #[arg(long, default_value_t = 60.0)]
    warm_up: f64,
}

/// Prints the tokens per CPU-second of each server.
pub(crate) async fn run(options: &Options) -> Result<()> {
    let variables = [("KC_FEATURES", "scripts"), ("KEYRAFT_PROVIDERS_DIR", options.providers.as_str())];
    let (_server, peers) = options.lineup.start(&variables).await?;
    let admin = options.lineup.admin();
    let settings = options.lineup.settings(options.connections, options.warm_up);
    let mut table = table_head(&["Per CPU-second"], &peers);
    for (row, has_script) in [(SCENARIO.name, false), ("The same with a script mapper", true)] {
        let mut contenders = Vec::new();
        for peer in &peers {
            let target = setup::realm(peer, admin, json!({ "realm": REALM, "enabled": true })).await?;
            if has_script {
                add_mapper(peer, admin)
                    .await
                    .with_context(|| format!("is bench.js deployed at {}?", peer.name))?;
                check_claim(&target).await?;
            }
            contenders.push(Contender { targets: vec![target], pids: vec![peer.pid] });
        }
        write!(table, "\n| {row} |")?;
        for measured in measure::run(SCENARIO, &contenders, settings).await {
            write!(table, " {} |", count(measured?.per_cpu_second))?;
        }
    }
    print_line(&table);
    Ok(())
}

async fn add_mapper(peer: &Peer, admin: (&str, &str)) -> Result<()> {
    let mut api = AdminClient::open(&peer.url, admin).await?;
    let found =
        api.get(&format!("realms/{REALM}/clients?clientId={}", SCENARIO.client.id)).await?.ok()?.json()?;
    let id = found[0]["id"].as_str().context("the client is missing")?;
    let mapper = json!({
        "name": "script", "protocol": "openid-connect", "protocolMapper": "script-bench.js",
        "config": { "claim.name": "principal", "jsonType.label": "String", "access.token.claim": "true" },
    });
    api.post(&format!("realms/{REALM}/clients/{id}/protocol-mappers/models"), mapper).await
}

/// Requires the script's claim, because Keycloak also issues a token if the script fails.
async fn check_claim(target: &Target) -> Result<()> {
    let basic = SCENARIO.client.basic();
    let request = HttpRequest::form(&[("grant_type", "client_credentials")]).authorized(&basic);
    let response = Http::default().post(&target.token, request).await?.ok()?.json()?;
    let token = jose::decode_unverified(response["access_token"].as_str().context("no access token")?)?;
    let expected = format!("SERVICE-ACCOUNT-{}@{REALM}", SCENARIO.client.id.to_uppercase());
    ensure!(
        token.claims.get("principal") == Some(&json!(expected)),
        "{} did not run the script",
        target.token
    );
    Ok(())
}
