//! Connections that are not used are closed, at every stage and on every HTTP listener.

use std::time::Duration;

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use keyraft_harness::{Child, Keyraft, free_port};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

/// Far above the configured timeouts, and below the default idle timeout.
const DEADLINE: Duration = Duration::from_secs(25);
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const SETTINGS: &[u8] = b"\0\0\0\x04\0\0\0\0\0";
const PING: &[u8] = b"\0\0\x08\x06\0\0\0\0\0pingpong";
/// `GET /` on stream 1.
const HEADERS: &[u8] = b"\0\0\x0e\x01\x05\0\0\0\x01\x82\x86\x84\x01\x09localhost";
const REQUEST: &[u8] = b"GET /realms/master HTTP/1.1\r\nhost: localhost\r\n\r\n";

/// A client that sends `first`, then `repeated` ten times per second, and returns once the server closes.
async fn stall(name: &str, port: u16, first: Vec<u8>, repeated: &[u8]) -> Result<()> {
    let (mut reader, mut writer) = TcpStream::connect(("127.0.0.1", port)).await?.into_split();
    writer.write_all(&first).await?;
    let sending = async {
        while writer.write_all(repeated).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let mut received = Vec::new();
    let closed = async {
        tokio::select! {
            () = sending => {}
            _ = reader.read_to_end(&mut received) => {}
        }
    };
    timeout(DEADLINE, closed).await.with_context(|| format!("{name}: the connection is still open"))
}

#[tokio::test]
async fn connection_timeouts_close_stalled_clients_and_free_their_slots() -> Result<()> {
    let folder = Child::folder("tls")?;
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    let certificate = folder.join("tls.crt");
    let key = folder.join("tls.key");
    std::fs::write(&certificate, made.cert.pem())?;
    std::fs::write(&key, made.signing_key.serialize_pem())?;
    let https = free_port()?;
    let management = free_port()?;
    let settings = [
        ("KC_HTTPS_PORT", &*https.to_string()),
        ("KC_HTTPS_CERTIFICATE_FILE", &certificate.display().to_string()),
        ("KC_HTTPS_CERTIFICATE_KEY_FILE", &key.display().to_string()),
        ("KC_HTTP_MANAGEMENT_PORT", &management.to_string()),
        // Fewer than the clients below, so the last ones are accepted only after others have been closed.
        ("KEYRAFT_HTTP_MAX_CONNECTIONS", "8"),
        ("KEYRAFT_HTTP_FIRST_REQUEST_TIMEOUT", "1s"),
        ("KEYRAFT_HTTP_IDLE_TIMEOUT", "1s"),
        ("KEYRAFT_HTTP_BODY_TIMEOUT", "1s"),
    ];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await;
    std::fs::remove_dir_all(&folder)?;
    let keyraft = keyraft?;
    let http: u16 = keyraft.url().rsplit(':').next().context("no port")?.parse()?;
    let post = b"POST /realms/master/protocol/openid-connect/token HTTP/1.1\r\nhost: localhost\r\n\
        content-type: application/x-www-form-urlencoded\r\ncontent-length: 60000\r\n\r\n";
    let open_head = b"GET / HTTP/1.1\r\nx: ";

    try_join_all([
        stall("silent", http, Vec::new(), b""),
        stall("silent on HTTPS", https, Vec::new(), b""),
        stall("silent on the management port", management, Vec::new(), b""),
        stall("slow TLS handshake", https, b"\x16\x03\x01\x20\x00".to_vec(), b"\0"),
        stall("slow head", http, open_head.to_vec(), b"x"),
        stall("slow second head", http, [REQUEST, open_head].concat(), b"x"),
        stall("slow body", http, post.to_vec(), b"x"),
        stall("body that stops", http, [&post[..], &vec![b'x'; 50_000]].concat(), b""),
        stall("idle after a response", http, REQUEST.to_vec(), b""),
        stall("partial HTTP/2 preface", http, PREFACE[..10].to_vec(), b""),
        stall("HTTP/2 preface only", http, PREFACE.to_vec(), b""),
        stall("HTTP/2 pings only", http, [PREFACE, SETTINGS].concat(), PING),
        stall("idle after an HTTP/2 response", http, [PREFACE, SETTINGS, HEADERS].concat(), PING),
    ])
    .await?;
    Ok(())
}
