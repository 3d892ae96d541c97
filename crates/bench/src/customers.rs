//! Measures the server's CPU time for a customer's pages, in a realm with few organizations and in one with many.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use keyraft_crypto::{encoding, random};
use serde_json::{Value, json};
use url::Url;

use crate::{
    browser::Browser,
    http::Http,
    peer::Peer,
    print_line, process,
    server::Server,
    setup::{self, BENCH, CALLBACK, USER},
};

const ADMIN: (&str, &str) = ("admin", "a long walk for a benchmark");
const PARTS: [&str; 8] = ["members", "invitations", "roles", "domains", "sso", "rules", "scim", "events"];
const VIEWS: [&str; 8] = ["members", "invitations", "groups", "domains", "sso", "rules", "scim", "events"];

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary.
    #[arg(long)]
    server: PathBuf,
    /// An empty PostgreSQL or CockroachDB database to use instead of the embedded one.
    #[arg(long)]
    database: Option<String>,
    /// The numbers of organizations. Each has a domain, a group, a provider and an administrator.
    #[arg(long, value_delimiter = ',', default_value = "10,10000")]
    sizes: Vec<u32>,
    /// The requests for each page. Their total CPU time is known to 10 ms.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    requests: u32,
}

/// Prints a row for each size.
pub(crate) async fn run(options: &Options) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let folder = std::env::temp_dir().join(format!("keyraft-customers-{}", std::process::id()));
    tokio::fs::create_dir_all(&folder).await?;
    let key = encoding::base64(&random::bytes::<32>());
    let url = options.database.as_deref().map(|url| ("KEYRAFT_DB_URL", url));
    let variables: Vec<_> = url.into_iter().chain([("KEYRAFT_MASTER_KEY", key.as_str())]).collect();
    let server = Server::start_in(&options.server, folder, &variables, ADMIN).await?;
    print_line(&format!("| CPU ms | {} | security | login |", VIEWS.join(" | ")));
    print_line(&format!("|---{}|", "|---:".repeat(VIEWS.len() + 2)));
    for &size in &options.sizes {
        let times = measure(&server.peer(), size, options.requests).await?;
        let cells: Vec<_> = times.iter().map(|millis| format!("{millis:.2}")).collect();
        print_line(&format!("| {size} organizations | {} |", cells.join(" | ")));
    }
    Ok(())
}

fn realm(name: &str, size: u32) -> Value {
    let each =
        |entity: fn(&str) -> Value| (0..size).map(|number| entity(&format!("c{number}"))).collect::<Value>();
    let attributes: Value =
        PARTS.iter().map(|part| (format!("keyraft.organizations.self-service.{part}"), "true")).collect();
    let mut users = each(|name| {
        json!({
            "username": name, "enabled": true, "email": format!("it@{name}.test"), "firstName": "A", "lastName": "B",
            "clientRoles": {"account": ["manage-account"]},
        })
    });
    users[0]["credentials"] = json!([{"type": "password", "value": USER.1}]);
    let providers = each(|name| {
        json!({
            "alias": format!("org-{name}"), "providerId": "oidc", "enabled": true, "hideOnLogin": true,
            "config": {
                "keyraft.customer": "true", "clientId": name, "clientSecret": "unused", "issuer": format!("https://{name}.test"),
                "authorizationUrl": format!("https://{name}.test/auth"), "tokenUrl": format!("https://{name}.test/token"),
            },
        })
    });
    let organizations = each(|name| {
        json!({
            "id": name, "name": name, "alias": name, "domains": [{"name": format!("{name}.test")}],
            "groups": [{"name": "staff"}], "identityProviders": [{"alias": format!("org-{name}")}],
            "members": [{"username": name, "attributes": {"keyraft.organization-roles": ["admin"]}}],
        })
    });
    json!({
        "realm": name, "enabled": true, "organizationsEnabled": true, "scimApiEnabled": true, "attributes": attributes,
        "users": users, "identityProviders": providers, "organizations": organizations,
    })
}

/// Returns the milliseconds of each page.
async fn measure(peer: &Peer, size: u32, requests: u32) -> Result<Vec<f64>> {
    let name = format!("customers-{size}");
    let target = setup::realm(peer, ADMIN, realm(&name, size.max(1))).await?;
    let account = Url::parse(&format!("{}/realms/{name}/account/", peer.url))?;
    let mut http = Http::default();
    let mut customer = Browser::default();
    customer.sign_in_to_console(&mut http, &account, ("c0", USER.1)).await?;
    let mut pages = Vec::new();
    for view in VIEWS {
        pages.push(account.join(&format!("organization?org=c0&view={view}"))?);
    }
    pages.push(account.join("security")?);
    let login = format!("?client_id={}&response_type=code&redirect_uri={CALLBACK}&prompt=login", BENCH.id);
    pages.push(target.authorization.join(&login)?);
    let mut times = Vec::new();
    for page in &pages {
        let (reached, _) = customer.open(&mut http, page).await?;
        ensure!(reached.path() == page.path(), "{page} leads to {reached}");
        let before = process::cpu_seconds(peer.pid)?;
        for _ in 0..requests {
            customer.open(&mut http, page).await?;
        }
        times.push((process::cpu_seconds(peer.pid)? - before) * 1_000.0 / f64::from(requests));
    }
    Ok(times)
}
