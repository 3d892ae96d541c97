//! Measures the server's CPU time for admin operations, with few entities of a kind and with ten times as many.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};
use hyper::Method;
use keyraft_crypto::{encoding, random};
use serde_json::{Value, json};
use url::Url;

use crate::{
    http::{Http, HttpRequest, HttpResponse},
    peer::Peer,
    print_line, process, realms,
    server::Server,
    setup::{self, BENCH, CALLBACK, Target},
};

const ADMIN: (&str, &str) = ("admin", "a long walk for a benchmark");

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary.
    #[arg(long)]
    server: PathBuf,
    /// An empty PostgreSQL or CockroachDB database to use instead of the embedded one.
    #[arg(long)]
    database: Option<String>,
    /// The kinds of entities.
    #[arg(long, value_delimiter = ',', default_value = "groups,roles,organizations,providers,realms")]
    only: Vec<Kind>,
    /// The larger size, in percent of 100,000 groups, 50,000 roles or organizations, 10,000 providers and 500 realms.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100))]
    percent: u32,
    /// The repetitions of each operation. Their total CPU time is known to 10 ms.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    operations: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Kind {
    Groups,
    Roles,
    Organizations,
    Providers,
    Realms,
}

impl Kind {
    fn full_size(self) -> u32 {
        match self {
            Self::Groups => 100_000,
            Self::Roles | Self::Organizations => 50_000,
            Self::Providers => 10_000,
            Self::Realms => 500,
        }
    }

    /// The path of its list, below `/admin/realms`.
    fn path(self, realm: &str) -> String {
        match self {
            Self::Groups => format!("/{realm}/groups"),
            Self::Roles => format!("/{realm}/roles"),
            Self::Organizations => format!("/{realm}/organizations"),
            Self::Providers => format!("/{realm}/identity-provider/instances"),
            Self::Realms => String::new(),
        }
    }

    fn entity(self, number: u32, text: &str) -> Value {
        let name = format!("e{number}");
        match self {
            Self::Groups | Self::Roles => json!({"name": name, "description": text}),
            Self::Organizations => json!({
                "name": name, "alias": name, "description": text, "domains": [{"name": format!("{name}.test")}],
            }),
            Self::Providers => json!({
                "alias": name, "displayName": text, "providerId": "github", "enabled": true, "hideOnLogin": true,
                "config": {"clientId": name, "clientSecret": "unused"},
            }),
            Self::Realms => json!({"realm": name, "displayName": text, "enabled": true}),
        }
    }
}

/// Prints a row for each kind and size.
pub(crate) async fn run(options: &Options) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let folder = std::env::temp_dir().join(format!("keyraft-growth-{}", std::process::id()));
    tokio::fs::create_dir_all(&folder).await?;
    let key = encoding::base64(&random::bytes::<32>());
    let url = options.database.as_deref().map(|url| ("KEYRAFT_DB_URL", url));
    let variables: Vec<_> = url.into_iter().chain([("KEYRAFT_MASTER_KEY", key.as_str())]).collect();
    let server = Server::start_in(&options.server, folder, &variables, ADMIN).await?;
    let mut driver = Driver::open(server.peer()).await?;
    print_line(
        "| CPU ms | Size | Create + token | Update + token | Delete + token | First page | Login page |",
    );
    print_line("|---|---:|---:|---:|---:|---:|---:|");
    for &kind in &options.only {
        let large = kind.full_size() * options.percent / 100;
        for size in [large / 10, large] {
            let times = driver.measure(kind, size, options.operations).await?;
            let cells: Vec<_> = times.iter().map(|millis| format!("{millis:.1}")).collect();
            print_line(&format!("| {kind:?} | {size} | {} |", cells.join(" | ")));
        }
    }
    Ok(())
}

/// The administrator's connection.
struct Driver {
    peer: Peer,
    http: Http,
    token: String,
    /// The keys that all realms share, because generating them would take most of the time.
    components: Value,
    /// The number of realms that were created to reach a size.
    realms: u32,
}

impl Driver {
    async fn open(peer: Peer) -> Result<Self> {
        let components = json!({"org.keycloak.keys.KeyProvider": realms::key_providers()?});
        let master = Url::parse(&format!("{}/admin/realms/master", peer.url))?;
        let mut driver = Self { peer, http: Http::default(), token: String::new(), components, realms: 0 };
        driver.sign_in().await?;
        let lifespans = json!({"accessTokenLifespan": 36_000, "ssoSessionIdleTimeout": 36_000});
        driver.send(Method::PUT, &master, Some(lifespans)).await?;
        driver.sign_in().await?;
        Ok(driver)
    }

    async fn sign_in(&mut self) -> Result<()> {
        self.token = format!("Bearer {}", setup::admin_token(&mut self.http, &self.peer.url, ADMIN).await?);
        Ok(())
    }

    async fn send(&mut self, method: Method, url: &Url, body: Option<Value>) -> Result<HttpResponse> {
        let request =
            body.as_ref().map_or_else(HttpRequest::plain, HttpRequest::json).authorized(&self.token);
        self.http.send(method, url, request).await?.ok().with_context(|| url.to_string())
    }

    /// Creates an entity and returns its URL.
    async fn create(&mut self, kind: Kind, list: &Url, number: u32) -> Result<Url> {
        let mut entity = kind.entity(number, "new");
        if kind == Kind::Realms {
            entity["components"] = self.components.clone();
        }
        let response = self.send(Method::POST, list, Some(entity)).await?;
        let location = response.headers.get("location").context("the response has no Location")?;
        Ok(list.join(Url::parse(location.to_str()?)?.path())?)
    }

    async fn client_token(&mut self, target: &Target) -> Result<()> {
        let basic = BENCH.basic();
        let request = HttpRequest::form(&[("grant_type", "client_credentials")]).authorized(&basic);
        self.http.post(&target.token, request).await?.ok().map(drop)
    }

    /// Creates a realm and `size` entities. Returns the realm's endpoints and the URL of the entities' list.
    async fn prepare(&mut self, kind: Kind, size: u32) -> Result<(Target, Url)> {
        let name = format!("{kind:?}-{size}");
        let list = Url::parse(&format!("{}/admin/realms{}", self.peer.url, kind.path(&name)))?;
        let mut realm = json!({"realm": name, "enabled": true, "components": self.components});
        realm["organizationsEnabled"] = (kind == Kind::Organizations).into();
        let all: Value = (0..size).map(|number| kind.entity(number, "")).collect();
        match kind {
            Kind::Groups => realm["groups"] = all,
            Kind::Roles => realm["roles"] = json!({"realm": all}),
            Kind::Organizations => realm["organizations"] = all,
            Kind::Providers => realm["identityProviders"] = all,
            Kind::Realms => {
                while self.realms < size {
                    self.create(kind, &list, self.realms).await?;
                    self.realms += 1;
                }
            }
        }
        let target = setup::realm(&self.peer, ADMIN, realm).await?;
        // The server may have closed the idle connection meanwhile.
        self.http = Http::default();
        // The first change after an import reloads the realm.
        let first = self.create(kind, &list, size).await?;
        self.send(Method::DELETE, &first, None).await?;
        self.client_token(&target).await?;
        Ok((target, list))
    }

    /// Returns the milliseconds of each column. The token after a change makes the server read what has changed.
    async fn measure(&mut self, kind: Kind, size: u32, operations: u32) -> Result<Vec<f64>> {
        let (target, list) = self.prepare(kind, size).await?;
        let pid = self.peer.pid;
        let mut created = Vec::new();
        let mut marks = vec![process::cpu_seconds(pid)?];
        for number in size..size + operations {
            created.push((number, self.create(kind, &list, number).await?));
            self.client_token(&target).await?;
        }
        marks.push(process::cpu_seconds(pid)?);
        for method in [Method::PUT, Method::DELETE] {
            for (number, url) in &created {
                let body = (method == Method::PUT).then(|| kind.entity(*number, "changed"));
                self.send(method.clone(), url, body).await?;
                self.client_token(&target).await?;
            }
            marks.push(process::cpu_seconds(pid)?);
        }
        let login = format!("?client_id={}&response_type=code&redirect_uri={CALLBACK}", BENCH.id);
        for page in
            [list.join("?first=0&max=20&briefRepresentation=true")?, target.authorization.join(&login)?]
        {
            for _ in 0..operations {
                self.send(Method::GET, &page, None).await?;
            }
            marks.push(process::cpu_seconds(pid)?);
        }
        Ok(marks.windows(2).map(|pair| (pair[1] - pair[0]) * 1_000.0 / f64::from(operations)).collect())
    }
}
