//! Private CAs and outbound proxies, for HTTP and for mail. Every server here is a mock on loopback.

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Certificate, Keyraft, Mailbox, Realm};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use super::{BINARY, PRODUCTION};
use crate::operations::start_and_stop::Folder;

const NO_CONTENT: &[u8] = b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n";
/// `user:p@ss`, as in [`Proxy::url`].
const CREDENTIALS: &str = "Basic dXNlcjpwQHNz";

async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> Result<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await?);
    }
    Ok(String::from_utf8(head)?)
}

/// Answers 204 and reads the rest of the request, so that closing does not reset the connection.
async fn accept_request(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) -> Result<()> {
    stream.write_all(NO_CONTENT).await?;
    stream.flush().await?;
    stream.read_to_end(&mut Vec::new()).await?;
    Ok(())
}

/// Starts an HTTPS server that accepts every request, and returns its port.
async fn application(certificate: &Certificate) -> Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let acceptor = certificate.acceptor()?;
    let port = listener.local_addr()?.port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let handshake = acceptor.accept(stream);
            tokio::spawn(async move {
                let mut stream = handshake.await?;
                read_head(&mut stream).await?;
                accept_request(&mut stream).await
            });
        }
    });
    Ok(port)
}

/// An HTTP proxy that requires credentials, answers plain requests itself, and tunnels to the given loopback ports.
struct Proxy {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    async fn start(ports: Vec<u16>) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let proxy =
            Self { url: format!("http://user:p%40ss@{}", listener.local_addr()?), requests: Arc::default() };
        let requests = Arc::clone(&proxy.requests);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(Self::serve(stream, ports.clone(), Arc::clone(&requests)));
            }
        });
        Ok(proxy)
    }

    async fn serve(mut stream: TcpStream, ports: Vec<u16>, requests: Arc<Mutex<Vec<String>>>) -> Result<()> {
        let head = read_head(&mut stream).await?;
        let (request, _) = head.split_once(" HTTP/").context("a request line")?;
        requests.lock().unwrap_or_else(PoisonError::into_inner).push(request.to_owned());
        anyhow::ensure!(head.contains(CREDENTIALS), "no credentials");
        if !request.starts_with("CONNECT ") {
            return accept_request(&mut stream).await;
        }
        let Some(port) = ports.into_iter().find(|port| request.ends_with(&format!(":{port}"))) else {
            return Ok(stream.write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n").await?);
        };
        let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        tokio::io::copy_bidirectional(&mut stream, &mut server).await?;
        Ok(())
    }

    /// The method and target of each request since the last call.
    fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.requests.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Makes the server post to a client's admin URL, and returns whether that succeeded.
async fn can_post(realm: &Realm<'_>, url: &str) -> Result<bool> {
    let id = realm.client(&url.replace(['/', ':'], "-"), json!({ "adminUrl": url })).await?;
    let path = realm.path(&format!("/clients/{id}/push-revocation"));
    let result: Value = realm.keyraft().admin(Method::POST, &path, None).await?.json().await?;
    Ok(result["successRequests"][0] == url)
}

/// Makes the server send a test message with `ssl` or `starttls`, and returns whether that succeeded.
async fn can_mail(keyraft: &Keyraft, mailbox: &Mailbox, host: &str, security: &str) -> Result<bool> {
    let admins = keyraft.read("/admin/realms/master/users?username=admin").await?;
    let admin = format!("/admin/realms/master/users/{}", admins[0]["id"].as_str().context("no id")?);
    keyraft.admin(Method::PUT, &admin, Some(json!({ "email": "root@example.com" }))).await?;
    let mut settings = mailbox.settings();
    (settings["host"], settings[security]) = (json!(host), json!("true"));
    Ok(keyraft.admin(Method::POST, "/admin/realms/master/testSMTPConnection", Some(settings)).await.is_ok())
}

#[crate::ci_test]
async fn http_and_mail_trust_private_cas_directly_and_through_the_proxy() -> Result<()> {
    let certificate = Certificate::new()?;
    let unknown = Certificate::new()?;
    let folder = Folder::new()?;
    certificate.write_authority(folder.path())?;
    let app = application(&certificate).await?;
    let untrusted_app = application(&unknown).await?;
    let starttls = Mailbox::start_with_offer(&certificate).await?;
    let ssl = Mailbox::start_wrapped(&certificate).await?;
    let untrusted = Mailbox::start_wrapped(&unknown).await?;
    let denied = Mailbox::start_wrapped(&certificate).await?;
    let proxy = Proxy::start(vec![app, untrusted_app, starttls.port(), ssl.port(), untrusted.port()]).await?;
    let settings = [
        ("KC_TRUSTSTORE_PATHS", folder.path().to_str().context("a path")?),
        ("https_proxy", &proxy.url),
        ("no_proxy", "127.0.0.0/8"),
    ];
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &settings).await?;
    let realm = keyraft.realm("egress", json!({})).await?;

    for (host, is_proxied) in [("localhost", true), ("127.0.0.1", false)] {
        assert!(can_post(&realm, &format!("https://{host}:{app}")).await?, "{host}");
        assert!(!can_post(&realm, &format!("https://{host}:{untrusted_app}")).await?, "{host}");
        assert!(can_mail(&keyraft, &starttls, host, "starttls").await?, "{host}");
        assert!(can_mail(&keyraft, &ssl, host, "ssl").await?, "{host}");
        assert!(!can_mail(&keyraft, &untrusted, host, "ssl").await?, "{host}");
        assert!(
            can_mail(&keyraft, &denied, host, "ssl").await?,
            "a refused tunnel means a direct connection"
        );

        let ports = [app, untrusted_app, starttls.port(), ssl.port(), untrusted.port(), denied.port()];
        let tunnels: Vec<_> =
            ports.iter().filter(|_| is_proxied).map(|port| format!("CONNECT {host}:{port}")).collect();
        assert_eq!(proxy.take(), tunnels);
    }
    assert!(can_post(&realm, &format!("http://localhost:{app}")).await?);
    assert_eq!(proxy.take(), [format!("POST http://localhost:{app}/k_push_not_before")]);
    assert!(starttls.all().iter().chain(&ssl.all()).all(|mail| mail.secret) && untrusted.all().is_empty());
    assert!(!keyraft.whole_log().contains("p%40ss"));
    Ok(())
}

#[tokio::test]
async fn a_proxy_does_not_bypass_the_guard_and_can_be_required_for_mail() -> Result<()> {
    let proxy = Proxy::start(Vec::new()).await?;
    let mailbox = Mailbox::start().await?;
    let mappings = format!("--spi-connections-http-client--default--proxy-mappings=.*;{}", proxy.url);
    let line = [
        "start",
        "--hostname-strict=false",
        "--http-enabled=true",
        "--outbound-mail-proxy=require",
        &mappings,
    ];
    let keyraft = Keyraft::start_with(BINARY, &line, &PRODUCTION).await?;
    let realm = keyraft.realm("guarded", json!({})).await?;
    let port = mailbox.port();

    // `start` allows loopback for the SMTP server, but not for a client's URLs.
    assert!(!can_post(&realm, &format!("http://localhost:{port}")).await?);
    assert!(!can_post(&realm, &format!("http://127.0.0.1:{port}")).await?);
    assert!(!can_mail(&keyraft, &mailbox, "localhost", "debug").await?);
    assert!(!can_mail(&keyraft, &mailbox, "localhost\r\nX: y", "debug").await?);

    assert_eq!(proxy.take(), [format!("CONNECT localhost:{port}")]);
    assert!(mailbox.all().is_empty());
    Ok(())
}
