//! nginx, Caddy and Traefik in front of Keyraft, with the settings and configurations of `docs/operate/reverse-proxy.md`.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
    process::Command,
};

use anyhow::{Context as _, Result};
use keyraft_harness::{Child, Keyraft, eventually, find_program, folder, free_port, ready_if, skip};
use serde_json::{Value, json};

use crate::{
    KEYRAFT,
    forward_auth::{Setup, configure_caddy, configure_nginx, configure_traefik, slow_program},
};

const HOST: &str = "id.example.com";
/// An address on loopback that is not the trusted proxy's.
const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 7));
const FORGED: [(&str, &str); 5] = [
    ("x-forwarded-for", "203.0.113.9"),
    ("x-forwarded-host", "other.example"),
    ("x-forwarded-proto", "http"),
    ("x-forwarded-port", "1234"),
    ("x-forwarded-prefix", "/other"),
];

#[tokio::test]
async fn nginx_serves_keyraft_as_the_manual_says() -> Result<()> {
    let Some(program) = find_program("nginx") else {
        skip("nginx is not installed");
        return Ok(());
    };
    serves_keyraft(program, "nginx", |command, folder, port, server| {
        let server = server.replace("listen 443", &format!("listen 127.0.0.1:{port}"));
        configure_nginx(command, folder, &server)
    })
    .await
}

#[tokio::test]
async fn caddy_serves_keyraft_as_the_manual_says() -> Result<()> {
    let Some(program) = slow_program("caddy", "2.11.2")? else { return Ok(()) };
    serves_keyraft(program, "caddyfile", |command, folder, port, text| {
        let options = format!("auto_https disable_redirects\nocsp_stapling off\nhttps_port {port}");
        configure_caddy(command, folder, &options, text)
    })
    .await
}

#[tokio::test]
async fn traefik_serves_keyraft_as_the_manual_says() -> Result<()> {
    let Some(program) = slow_program("traefik", "3.7.1")? else { return Ok(()) };
    serves_keyraft(program, "yaml", |command, folder, port, text| {
        configure_traefik(command, folder, &format!("websecure.address=127.0.0.1:{port}"), text)
    })
    .await
}

/// Returns the page's first code block in a language.
fn block<'a>(page: &'a str, language: &str) -> Result<&'a str> {
    let (_, rest) = page.split_once(&format!("```{language}\n")).context("no such block")?;
    rest.split("```").next().context("no end")
}

async fn serves_keyraft(program: PathBuf, language: &str, setup: Setup) -> Result<()> {
    let page = std::fs::read_to_string(folder().join("../docs/operate/reverse-proxy.md"))?;
    let exports =
        block(&page, "sh")?.lines().filter_map(|line| line.strip_prefix("export ")?.split_once('='));
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &exports.collect::<Vec<_>>()).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("shop", json!({ "eventsEnabled": true })).await?;
    let folder = Child::folder("proxy")?;
    let issued = rcgen::generate_simple_self_signed([HOST.to_owned()])?;
    std::fs::write(folder.join(format!("{HOST}.crt")), issued.cert.pem())?;
    std::fs::write(folder.join(format!("{HOST}.key")), issued.signing_key.serialize_pem())?;
    let (_, own_port) = keyraft.url().rsplit_once(':').context("no port")?;
    let text = block(&page, language)?
        .replace("/etc/tls", &folder.display().to_string())
        .replace("127.0.0.1:8080", &format!("127.0.0.1:{own_port}"));
    let port = free_port()?;
    let mut command = Command::new(program);
    setup(&mut command, &folder, port, &text)?;
    let mut proxy = Child::start("proxy", folder, &mut command)?;

    let client = reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only([reqwest::Certificate::from_der(issued.cert.der())?])
        .resolve(HOST, SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
        .local_address(CLIENT)
        .default_headers(
            FORGED.iter().map(|(name, value)| Ok((name.parse()?, value.parse()?))).collect::<Result<_>>()?,
        )
        .build()?;
    let issuer = format!("https://{HOST}/realms/shop");
    let discovery = || client.get(format!("{issuer}/.well-known/openid-configuration")).send();
    proxy.wait_until(async || discovery().await.is_ok_and(|answer| answer.status() == 200)).await?;
    let document: Value = discovery().await?.json().await?;
    let endpoint = format!("{issuer}/protocol/openid-connect/token");
    assert_eq!([&document["issuer"], &document["token_endpoint"]], [&issuer, &endpoint]);

    let login = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", "check"),
        ("password", "wrong"),
    ];
    client.post(endpoint).form(&login).send().await?;
    eventually(async || {
        let events = keyraft.read(&realm.path("/events?type=LOGIN_ERROR")).await?;
        ready_if!(events[0]["ipAddress"] == CLIENT.to_string(), "{events}")
    })
    .await
}
