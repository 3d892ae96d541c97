//! Measures the check of forward authentication, beside oauth2-proxy's `/oauth2/auth`.
//!
//! The load generator plays the reverse proxy. Each check carries a signed-in user's cookie and must return their name.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use serde_json::json;
use url::{Position, Url};

use crate::{
    browser::Browser,
    http::{Http, HttpRequest},
    measure::{self, Contender, RunSettings},
    ports::free_port,
    print_line, process,
    scenario::Scenario,
    server::Server,
    setup::{self, AdminClient, Target, USER},
};

const ADMIN: (&str, &str) = ("admin", "admin");
const REALM: &str = "bench-forward-auth";
const SECRET: &str = "bench-secret";

/// The time allowed for oauth2-proxy's start.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary, which is started, measured first, and stopped.
    #[arg(long)]
    server: PathBuf,
    /// The binary of oauth2-proxy, which is started with Keyraft as its provider.
    #[arg(long)]
    oauth2_proxy: Option<PathBuf>,
    /// Seconds per round.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Seconds of warm-up.
    #[arg(long, default_value_t = 3.0)]
    warm_up: f64,
}

/// A proxy's question about a signed-in user's request.
#[derive(Clone, Debug)]
pub(crate) struct Check {
    url: Url,
    cookies: Vec<String>,
    /// The response header with the username.
    header: &'static str,
}

/// A running oauth2-proxy. It is stopped on drop.
struct Oauth2Proxy(Child);

impl Drop for Oauth2Proxy {
    fn drop(&mut self) {
        process::end(&mut self.0);
    }
}

impl Check {
    /// Asks once, and requires that the user is admitted.
    pub(crate) async fn send(&self, http: &mut Http) -> Result<()> {
        let response = http.get(&self.url, forwarded("/page", &self.cookies)).await?.ok()?;
        ensure!(response.headers.get(self.header).is_some_and(|name| name == USER.0), "no {}", self.header);
        Ok(())
    }
}

/// Prints the checks per CPU-second of each program.
pub(crate) async fn run(options: &Options) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let (server, _) = Server::start(&options.server, ADMIN).await?;
    let peer = server.peer();
    let realm = json!({ "realm": REALM, "enabled": true, "accessTokenLifespan": 3600 });
    let target = setup::realm(&peer, ADMIN, realm).await?;
    let contender = |check: Check, pid: u32| Contender {
        targets: vec![Target { check: Some(check), ..target.clone() }],
        pids: vec![pid],
    };
    let mut names = vec!["Keyraft"];
    let mut contenders = vec![contender(keyraft(&peer.url).await?, peer.pid)];
    let mut proxies = Vec::new();
    if let Some(binary) = &options.oauth2_proxy {
        for (name, is_minimal) in [("oauth2-proxy", false), ("oauth2-proxy, minimal cookie", true)] {
            let (proxy, check) = oauth2_proxy(binary, &peer.url, is_minimal).await?;
            names.push(name);
            contenders.push(contender(check, proxy.0.id()));
            proxies.push(proxy);
        }
    }
    let settings = RunSettings {
        connections: 16,
        warm_up: Duration::from_secs_f64(options.warm_up),
        round: Duration::from_secs_f64(options.seconds),
        rounds: 3,
    };
    let results = measure::run(Scenario::FORWARD_AUTH, &contenders, settings).await;
    drop(proxies);
    print_line(Scenario::FORWARD_AUTH.name);
    for (name, measured) in names.into_iter().zip(results) {
        print_line(&format!("  {name:<28} {}", measured.context(name)?.summary()));
    }
    Ok(())
}

/// Returns a proxy's request about a navigation to `target`.
fn forwarded(target: &str, cookies: &[String]) -> HttpRequest<'static> {
    let headers = [
        ("x-forwarded-proto", "http"),
        ("x-forwarded-host", "app.example"),
        ("x-forwarded-uri", target),
        ("accept", "text/html"),
    ];
    let headers = headers.map(|(name, value)| (name, value.to_owned())).to_vec();
    HttpRequest { headers, ..HttpRequest::plain() }.with_cookies(cookies)
}

/// Creates a client that admits only users with a role, and signs in to its application.
async fn keyraft(base: &str) -> Result<Check> {
    let client = json!({
        "clientId": "app", "redirectUris": ["http://app.example/*"],
        "attributes": { "keyraft.forward-auth.enabled": "true", "keyraft.access.realm-roles": "offline_access" },
    });
    AdminClient::open(base, ADMIN).await?.post(&format!("realms/{REALM}/clients"), client).await?;
    let url = Url::parse(&format!("{base}/realms/{REALM}/forward-auth/app"))?;
    let mut http = Http::default();
    let mut jar = Browser::default();
    let login = jar.redirected(&http.get(&url, forwarded("/", &[])).await?)?;
    let callback = Browser::default().sign_in_at(&mut http, &login).await?;
    let response = http.get(&url, forwarded(&callback[Position::BeforePath..], jar.cookies())).await?;
    jar.redirected(&response)?;
    Ok(Check { url, cookies: jar.cookies().to_vec(), header: "remote-user" })
}

/// Starts oauth2-proxy with sessions in cookies and without request logs, and signs in to it. A minimal cookie holds
/// no tokens.
async fn oauth2_proxy(binary: &Path, base: &str, is_minimal: bool) -> Result<(Oauth2Proxy, Check)> {
    let address = format!("127.0.0.1:{}", free_port()?);
    let client_id = format!("proxy-{is_minimal}");
    let site = format!("http://{address}/oauth2");
    let client =
        json!({ "clientId": client_id, "secret": SECRET, "redirectUris": [format!("{site}/callback")] });
    AdminClient::open(base, ADMIN).await?.post(&format!("realms/{REALM}/clients"), client).await?;
    let child = Command::new(binary)
        .args(["--provider=oidc", "--client-id", &client_id, "--client-secret", SECRET, "--email-domain=*"])
        .args(["--cookie-secret=0123456789abcdef0123456789abcdef", "--cookie-secure=false"])
        .args(["--code-challenge-method=S256", "--set-xauthrequest", "--upstream=static://200"])
        .args(["--request-logging=false", "--auth-logging=false"])
        .arg(format!("--session-cookie-minimal={is_minimal}"))
        .arg(format!("--oidc-issuer-url={base}/realms/{REALM}"))
        .arg(format!("--redirect-url={site}/callback"))
        .arg(format!("--http-address={address}"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn();
    let proxy = Oauth2Proxy(child.with_context(|| format!("cannot start {}", binary.display()))?);
    let mut http = Http::default();
    let mut jar = Browser::default();
    let start = Url::parse(&format!("{site}/start"))?;
    let began = Instant::now();
    while let Err(error) = http.get(&start, HttpRequest::plain()).await {
        ensure!(began.elapsed() < TIMEOUT, "oauth2-proxy does not respond: {error:#}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let login = jar.redirected(&http.get(&start, HttpRequest::plain()).await?)?;
    let callback = Browser::default().sign_in_at(&mut http, &login).await?;
    let response = http.get(&callback, HttpRequest::plain().with_cookies(jar.cookies())).await?;
    jar.take_cookies(&response);
    let url = Url::parse(&format!("{site}/auth"))?;
    let header = "x-auth-request-preferred-username";
    Ok((proxy, Check { url, cookies: jar.cookies().to_vec(), header }))
}
