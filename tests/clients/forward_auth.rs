//! nginx, Traefik and Caddy in front of a page, in Chromium, with the configurations of the console's Setup tab.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};
use axum::Router;
use http::{HeaderMap, Method};
use keyraft_harness::{
    Browser, Child, Keyraft, Window,
    agent_access::{API_KEYS, create_key},
    conda_program, find_program, folder, free_port, skip,
};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{KEYRAFT, setup::tab::SetupTab};

/// The writer of a proxy's files, which also completes its command. It gets a folder, a port and the configuration.
pub(crate) type Setup = fn(&mut Command, &Path, u16, &str) -> Result<()>;

#[tokio::test]
async fn nginx_protects_a_page_by_forward_auth() -> Result<()> {
    let Some(program) = find_program("nginx") else {
        skip("nginx is not installed");
        return Ok(());
    };
    protects_a_page(program, "nginx", |command, folder, port, location| {
        configure_nginx(
            command,
            folder,
            &format!("server {{ listen 127.0.0.1:{port}; server_name 127.0.0.1;\n{location}}}"),
        )
    })
    .await
}

#[tokio::test]
async fn traefik_protects_a_page_by_forward_auth() -> Result<()> {
    let Some(program) = slow_program("traefik", "3.7.1")? else { return Ok(()) };
    protects_a_page(program, "Traefik", |command, folder, port, text| {
        configure_traefik(command, folder, &format!("web.address=127.0.0.1:{port}"), text)
    })
    .await
}

#[tokio::test]
async fn caddy_protects_a_page_by_forward_auth() -> Result<()> {
    let Some(program) = slow_program("caddy", "2.11.2")? else { return Ok(()) };
    protects_a_page(program, "Caddy", |command, folder, _, text| {
        configure_caddy(command, folder, "auto_https off", text)
    })
    .await
}

pub(crate) fn configure_nginx(command: &mut Command, folder: &Path, server: &str) -> Result<()> {
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let paths = paths.map(|name| format!("{name}_temp_path {name};")).concat();
    let text = format!("daemon off; pid pid; events {{}} http {{ access_log off; {paths} {server} }}");
    std::fs::write(folder.join("nginx.conf"), text)?;
    command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(folder);
    Ok(())
}

pub(crate) fn configure_traefik(
    command: &mut Command,
    folder: &Path,
    entry_point: &str,
    routes: &str,
) -> Result<()> {
    std::fs::write(folder.join("routes.yml"), routes)?;
    command
        .args(["--global.checknewversion=false", "--global.sendanonymoususage=false"])
        .arg(format!("--entrypoints.{entry_point}"))
        .arg(format!("--providers.file.filename={}", folder.join("routes.yml").display()));
    Ok(())
}

pub(crate) fn configure_caddy(command: &mut Command, folder: &Path, options: &str, site: &str) -> Result<()> {
    let text = format!("{{\nadmin off\n{options}\npersist_config off\ndefault_bind 127.0.0.1\n}}\n{site}");
    std::fs::write(folder.join("Caddyfile"), text)?;
    command.args(["run", "--config"]).arg(folder.join("Caddyfile"));
    command.env("XDG_DATA_HOME", folder).env("XDG_CONFIG_HOME", folder);
    Ok(())
}

#[test]
fn forward_auth_page_has_the_configurations_of_the_console() -> Result<()> {
    let page = std::fs::read_to_string(folder().join("../docs/guides/forward-auth.md"))?;
    for file in ["traefik.yml", "Caddyfile", "nginx.conf"] {
        assert!(page.contains(&configuration(file)?), "{file}");
    }
    Ok(())
}

/// Returns a configuration as the console shows it for the example's client.
fn configuration(file: &str) -> Result<String> {
    let path = folder().join("../crates/console/src/admin/pages/clients/setup/proxies").join(file);
    Ok(std::fs::read_to_string(path)?)
}

/// Returns a program from conda-forge, or skips the test.
pub(crate) fn slow_program(name: &str, version: &str) -> Result<Option<PathBuf>> {
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("KEYRAFT_TEST_FULL is not set");
        return Ok(None);
    }
    let program = conda_program(name, version)?;
    if program.is_none() {
        skip(&format!("neither {name} nor micromamba is installed"));
    }
    Ok(program)
}

/// Serves an application that shows some of its request headers, and returns its address.
async fn application() -> Result<String> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    let router = Router::new().fallback(async |headers: HeaderMap| {
        let values = ["remote-user", "remote-groups", "remote-email"].map(|name| {
            headers.get_all(name).iter().filter_map(|value| value.to_str().ok()).collect::<String>()
        });
        axum::response::Html(format!("<main>{}</main>", values.join("|")))
    });
    tokio::spawn(async move { axum::serve(listener, router).await });
    Ok(address)
}

/// Checks requests without `Host`, as over HTTP/3, and with one that did not select the server.
async fn names_its_own_host(port: u16) -> Result<()> {
    for head in ["GET / HTTP/1.0", "GET http://127.0.0.1/ HTTP/1.0\r\nhost: other.example"] {
        let mut stream = tokio::net::TcpStream::connect(("127.0.0.1", port)).await?;
        stream.write_all(format!("{head}\r\naccept: text/html\r\n\r\n").as_bytes()).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        assert!(response.starts_with("HTTP/1.1 302"), "{head}: {response}");
    }
    Ok(())
}

async fn protects_a_page(program: PathBuf, name: &str, setup: Setup) -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let realm = keyraft.realm("demo", json!({ "groups": [{ "id": "staff", "name": "staff" }] })).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"], "email": "" })).await?;
    let profile = realm.path("/authentication/required-actions/VERIFY_PROFILE");
    let off = json!({ "alias": "VERIFY_PROFILE", "providerId": "VERIFY_PROFILE", "enabled": false });
    keyraft.admin(Method::PUT, &profile, Some(off)).await?;
    // The server is on `localhost`, which makes the application another site.
    let port = free_port()?;
    let folder = Child::folder("proxy")?;
    let site = format!("http://127.0.0.1:{port}");
    let attributes = json!({
        "keyraft.forward-auth.enabled": "true", "keyraft.forward-auth.preflights": "true",
        "keyraft.access.groups": "/staff", API_KEYS: "true",
    });
    let mut uris = vec![format!("{site}/*")];
    uris.extend((name == "nginx").then(|| "http://127.0.0.1/*".to_owned()));
    let client =
        json!({ "redirectUris": uris, "webOrigins": ["https://app.example"], "attributes": attributes });
    let [text] = SetupTab::open(&realm, &realm.client("wiki", client).await?).await?.code(name).await?;
    let text = text
        .replace("keyraft:8080", keyraft.url().trim_start_matches("http://"))
        .replace("app:3000", &application().await?);
    let mut command = Command::new(program);
    setup(&mut command, &folder, port, &text)?;
    let mut proxy = Child::start("proxy", folder, &mut command)?;
    let anonymous = || keyraft.http().post(&site).header("remote-user", "root").body("text").send();
    proxy.wait_until(async || anonymous().await.is_ok_and(|answer| answer.status() == 401)).await?;

    for (method, status) in [(Method::OPTIONS, 200), (Method::GET, 401), (Method::HEAD, 401)] {
        let request = keyraft.http().request(method, &site).header("origin", "https://app.example");
        let request = request.header("access-control-request-method", "PUT");
        let answer = request.header("x-forwarded-method", "OPTIONS").send().await?;
        assert_eq!(answer.status(), status, "{}", proxy.log());
        assert_eq!(answer.text().await? == "<main>||</main>", status == 200);
    }
    if name == "nginx" {
        names_its_own_host(port).await?;
    }

    let page = format!("{site}/a%20page?x=1&y=%2F&z={}", "z".repeat(2_000));
    browser.go(&page).await?;
    browser.sign_in(&alice).await.with_context(|| proxy.log())?;
    browser.arrive(&page).await.with_context(|| proxy.log())?;
    assert_eq!(browser.text("main").await?, "alice|/staff|");
    assert_eq!(browser.run("return document.cookie").await?, "");
    let fetch = "return fetch('/api', { method: 'POST', body: 'text', headers: { 'Remote-User': 'root', \
                 'Remote-Email': 'root@example.com' } }).then(async r => r.ok ? await r.text() : r.status)";
    assert_eq!(browser.run(fetch).await?, "<main>alice|/staff|</main>", "{}", proxy.log());

    let key = create_key(&realm, &alice, "wiki", &[]).await?;
    let with_key = || keyraft.http().post(&site).bearer_auth(&key).header("remote-user", "root").send();
    assert_eq!(with_key().await?.text().await?, "<main>alice|/staff|</main>", "{}", proxy.log());

    let membership = realm.path(&format!("/users/{}/groups/staff", alice.id));
    keyraft.admin(Method::DELETE, &membership, None).await?;
    assert_eq!(browser.run(fetch).await?, 403);
    assert_eq!(with_key().await?.status(), 401);
    browser.go(&page).await?;
    browser.find("#kc-switch-user").await?;
    keyraft.admin(Method::PUT, &membership, None).await?;

    browser.go(&format!("{site}/_keyraft/sign-out")).await?;
    browser.press("#kc-logout").await?;
    browser.find("#password").await?;
    Ok(())
}
