//! Options of the listeners: monitoring paths, TLS, path normalization, the PROXY protocol and proxy headers.

use anyhow::Result;
use keyraft_harness::{Keyraft, free_port, skip};
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpSocket,
};

use super::{BINARY, PRODUCTION, health, status};
use crate::operations::start_and_stop::{Folder, Server};

/// Sends bytes from a loopback address, and returns the response's status; `None` if the server just closes.
async fn raw_status(from: &str, base: &str, bytes: &str) -> Result<Option<u16>> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(format!("{from}:0").parse()?)?;
    let port = url::Url::parse(base)?.port().unwrap_or_default();
    let mut stream = socket.connect(([127, 0, 0, 1], port).into()).await?;
    stream.write_all(bytes.as_bytes()).await?;
    let mut response = [0; "HTTP/1.1 200".len()];
    let read = stream.read_exact(&mut response).await;
    Ok(read.ok().and_then(|_| String::from_utf8_lossy(&response[9..]).parse().ok()))
}

fn request(method: &str, path: &str) -> String {
    format!("{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n")
}

#[crate::ci_test]
async fn monitoring_moves_to_the_main_port_or_below_its_own_path() -> Result<()> {
    let port = free_port()?.to_string();
    let settings = [("KC_HTTP_RELATIVE_PATH", "/auth"), ("KC_HTTP_MANAGEMENT_PORT", &port)];
    let split = ["start-dev", "--http-management-health-enabled=false", "--http-management-relative-path=m"];
    let keyraft = Keyraft::start_with(BINARY, &split, &settings).await?;
    let main = keyraft.url();
    let management = format!("http://localhost:{port}");

    for (url, expected) in [
        (format!("{main}/health/ready"), 200),
        (format!("{main}/metrics"), 404),
        (format!("{management}/m/metrics"), 200),
        (format!("{management}/m/health/ready"), 404),
        (format!("{management}/auth/metrics"), 404),
    ] {
        assert_eq!(status(&keyraft, &url).await?, expected, "{url}");
    }
    assert_eq!(health(&keyraft)?, Some(0));
    drop(keyraft);

    let legacy = ["start-dev", "--legacy-observability-interface=true", "--metrics-enabled=true"];
    let keyraft = Keyraft::start_with(BINARY, &legacy, &settings[1..]).await?;
    for path in ["/health/live", "/metrics"] {
        assert_eq!(status(&keyraft, &format!("{}{path}", keyraft.url())).await?, 200, "{path}");
    }
    assert!(status(&keyraft, &management).await.is_err());
    let unknown = keyraft.http().get(format!("{}/unknown", keyraft.url())).send().await?;
    assert!(unknown.text().await?.contains("Unable to find matching"));
    Ok(())
}

#[tokio::test]
async fn a_keystore_serves_its_chain_on_the_https_and_management_ports() -> Result<()> {
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/../crypto/testdata/keystores");
    let file = format!("{fixtures}/keytool.p12");
    let https = free_port()?.to_string();
    let management = free_port()?.to_string();
    let settings = [
        ("KC_HTTPS_KEY_STORE_FILE", file.as_str()),
        ("KC_HTTPS_PORT", &https),
        ("KC_HTTP_MANAGEMENT_PORT", &management),
    ];
    let _keyraft = Keyraft::start_with(BINARY, &["start-dev"], &settings).await?;
    let root = reqwest::Certificate::from_der(&std::fs::read(format!("{fixtures}/root.der"))?)?;
    #[expect(clippy::disallowed_methods, reason = "the guard is for the server")]
    let client = reqwest::Client::builder().no_proxy().tls_certs_only([root]).build()?;

    for path in [format!("{https}/realms/master"), format!("{management}/health")] {
        assert_eq!(client.get(format!("https://localhost:{path}")).send().await?.status(), 200);
    }
    Ok(())
}

#[crate::ci_test]
async fn tls_versions_are_limited_and_the_management_port_inherits_the_certificate() -> Result<()> {
    let folder = Folder::new()?;
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    let pem = folder.path().join("tls.pem").display().to_string();
    std::fs::write(&pem, [made.cert.pem(), made.signing_key.serialize_pem()].concat())?;
    let https = free_port()?.to_string();
    let management = free_port()?.to_string();
    let mut settings = vec![
        ("KC_HTTPS_CERTIFICATE_FILE", pem.as_str()),
        ("KC_HTTPS_CERTIFICATE_KEY_FILE", &pem),
        ("KC_HTTPS_PORT", &https),
        ("KC_HTTP_MANAGEMENT_PORT", &management),
        ("KC_HTTPS_PROTOCOLS", "TLSv1.3"),
        ("KC_HTTPS_CIPHER_SUITES", "TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"),
        ("KC_HTTPS_MANAGEMENT_PROTOCOLS", "TLSv1.2"),
    ];
    let serves = async |url: String, newest| -> Result<bool> {
        #[expect(clippy::disallowed_methods, reason = "the guard is for the server")]
        let builder = reqwest::Client::builder().no_proxy().tls_version_max(newest);
        let client = builder.tls_certs_only([reqwest::Certificate::from_der(made.cert.der())?]).build()?;
        Ok(client.get(url).send().await.is_ok_and(|response| response.status() == 200))
    };
    let old = reqwest::tls::Version::TLS_1_2;
    let new = reqwest::tls::Version::TLS_1_3;

    for (scheme, serves_plain) in [("", true), ("inherited", false)] {
        settings.push(("KC_HTTP_MANAGEMENT_SCHEME", scheme));
        let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &settings).await?;

        assert!(serves(format!("https://localhost:{https}/realms/master"), new).await?);
        assert!(!serves(format!("https://localhost:{https}/realms/master"), old).await?);
        assert!(serves(format!("https://localhost:{management}/health"), old).await?);
        assert_eq!(serves(format!("http://localhost:{management}/health"), new).await?, serves_plain);
        assert_eq!(health(&keyraft)?, Some(0));
    }
    Ok(())
}

#[crate::ci_test]
async fn the_proxy_protocol_names_the_client_only_for_trusted_peers() -> Result<()> {
    if tokio::net::TcpListener::bind("127.0.0.2:0").await.is_err() {
        skip("127.0.0.2 is not an address of this machine");
        return Ok(());
    }
    let folder = Folder::new()?;
    let flags = ["--proxy-protocol-enabled=true", "--proxy-trusted-addresses=127.0.0.2"];
    let server = Server::start_with(&folder, &flags, &[]).await?;
    let token = request("POST", "/realms/master/protocol/openid-connect/token");
    let from = |client: &str| format!("PROXY TCP4 {client} 127.0.0.1 4711 80\r\n{token}");
    let direct = raw_status("127.0.0.1", &server.base, &token).await?;

    // The realm requires HTTPS of public addresses only.
    assert_eq!(raw_status("127.0.0.2", &server.base, &from("198.51.100.7")).await?, Some(403));
    assert_eq!(raw_status("127.0.0.2", &server.base, &from("10.0.0.7")).await?, direct);
    assert_eq!(raw_status("127.0.0.2", &server.base, &token).await?, None);
    assert_eq!(raw_status("127.0.0.1", &server.base, &from("198.51.100.7")).await?, Some(400));
    assert!(direct.is_some_and(|status| status != 403));
    Ok(())
}

#[crate::ci_test]
async fn without_a_strict_host_name_urls_follow_the_proxy_headers() -> Result<()> {
    let line = "start --hostname-strict=false --proxy-headers xforwarded --http-enabled=true \
                --http-accept-non-normalized-paths=true";
    let settings = [&PRODUCTION[..], &[("KC_HTTP_RELATIVE_PATH", "/auth")]].concat();
    let keyraft =
        Keyraft::start_with(BINARY, &line.split_whitespace().collect::<Vec<_>>(), &settings).await?;
    let get = |path: &str| {
        let request = keyraft.http().get(keyraft.url().replace("/auth", path)).header("accept", "text/html");
        request.header("x-forwarded-prefix", "/sso").header("x-forwarded-port", "8443").send()
    };

    let discovery: Value = get("/auth/realms/master/.well-known/openid-configuration").await?.json().await?;

    assert_eq!(discovery["issuer"], "http://localhost:8443/sso/auth/realms/master");
    assert_eq!(get("/").await?.headers()["location"], "/sso/auth");
    assert!(get("/auth/unknown").await?.text().await?.contains("\"/sso/auth/resources/"));
    assert!(keyraft.whole_log().contains("hostname.strict is false"));
    for (path, expected) in [("//auth/x/..//realms;a/master", 200), ("/auth/x/..;/realms/master", 400)] {
        assert_eq!(
            raw_status("127.0.0.1", keyraft.url(), &request("GET", path)).await?,
            Some(expected),
            "{path}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn the_default_listeners_serve_both_ip_versions_and_events_show_plain_ipv4() -> Result<()> {
    if std::net::TcpListener::bind("[::1]:0").is_err() {
        skip("this machine has no IPv6");
        return Ok(());
    }
    let management = free_port()?.to_string();
    // An empty variable is unset.
    let settings = [("KC_HTTP_HOST", ""), ("KC_HTTP_MANAGEMENT_PORT", &management), PRODUCTION[1]];
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &settings).await?;

    for (host, address) in [("127.0.0.1", "127.0.0.1"), ("[::1]", "::1")] {
        let base = keyraft.url().replace("localhost", host);
        let token = keyraft.http().post(format!("{base}/realms/master/protocol/openid-connect/token"));
        let refused =
            token.form(&[("grant_type", "client_credentials"), ("client_id", "unknown")]).send().await?;

        assert_eq!(refused.status(), 401);
        assert!(keyraft.whole_log().contains(&format!("ip=\"{address}\"")), "{}", keyraft.log());
        assert_eq!(status(&keyraft, &format!("http://{host}:{management}/health/live")).await?, 200);
    }
    assert_eq!(health(&keyraft)?, Some(0));
    Ok(())
}
