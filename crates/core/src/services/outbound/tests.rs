//! Requests to a mock server on loopback. Other addresses belong in the pure tests of the guard.

use std::sync::Mutex;

use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
};

use super::*;

type Bodies = Arc<Mutex<Vec<String>>>;

/// Starts a server that always gives the same response and keeps connections open. Returns its port and the
/// request bodies that it received.
async fn mock(status_and_headers: &str, body: &str) -> (u16, Bodies) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let bodies = Bodies::default();
    let response = format!("HTTP/1.1 {status_and_headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let received = Arc::clone(&bodies);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(respond(BufReader::new(stream), response.clone(), Arc::clone(&received)));
        }
    });
    (port, bodies)
}

async fn respond(mut stream: BufReader<TcpStream>, response: String, bodies: Bodies) -> std::io::Result<()> {
    let mut line = String::new();
    let mut length = 0;
    while stream.read_line(&mut line).await? > 0 {
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        } else if line == "\r\n" {
            let mut body = vec![0; std::mem::take(&mut length)];
            stream.read_exact(&mut body).await?;
            bodies.lock().unwrap().push(String::from_utf8(body).unwrap());
            stream.write_all(response.as_bytes()).await?;
        }
        line.clear();
    }
    Ok(())
}

#[tokio::test]
async fn outbound_refusal_holds_for_names_and_pooled_connections() {
    let outbound = Outbound::new(false).unwrap();
    let (port, bodies) = mock("200 OK", "ok").await;

    for host in ["localhost", "127.0.0.1"] {
        let url = format!("http://{host}:{port}/");
        assert_eq!(outbound.get(&url, UrlSource::Operator).await.unwrap(), b"ok");
        for source in [UrlSource::Administrator, UrlSource::Registration] {
            let refused = outbound.get(&url, source).await;
            assert!(matches!(refused, Err(OutboundError::Refused)), "{host}: {refused:?}");
        }
    }
    assert_eq!(bodies.lock().unwrap().len(), 2);
}

#[tokio::test]
async fn outbound_posts_forms_and_json_and_parses_the_response() {
    let outbound = Outbound::new(false).unwrap();
    let (port, bodies) = mock("200 OK", r#"{"ok":true}"#).await;
    let url = format!("http://127.0.0.1:{port}/");
    let source = UrlSource::Operator;

    let by_form: Value = outbound.post_form_for_json(&url, source, &[("a", "b c")]).await.unwrap();
    let by_json: Value = outbound.post_json(&url, source, &json!({"a": 1})).await.unwrap();

    assert_eq!([by_form, by_json], [json!({"ok": true}), json!({"ok": true})]);
    assert_eq!(*bodies.lock().unwrap(), ["a=b+c", r#"{"a":1}"#]);
    assert!(matches!(outbound.post_json::<u8>(&url, source, &1).await, Err(OutboundError::NotJson)));
}

#[tokio::test]
async fn outbound_follows_no_redirect_and_limits_the_response() {
    let outbound = Outbound::new(true).unwrap();
    let get = async |port: u16| outbound.get(&format!("http://127.0.0.1:{port}/"), UrlSource::Request).await;

    let (redirecting, _) = mock("302 Found\r\nlocation: /next", "").await;
    let (large, _) = mock("200 OK", &"x".repeat(MAX_RESPONSE + 1)).await;

    assert!(matches!(get(redirecting).await, Err(OutboundError::Status(302))));
    assert!(matches!(get(large).await, Err(OutboundError::TooLong)));
}

#[tokio::test]
async fn outbound_errors_do_not_contain_the_url() {
    let (port, _) = mock("not a status", "").await;
    let url = format!("http://127.0.0.1:{port}/?key=s3cret");

    let error = Outbound::new(false).unwrap().get(&url, UrlSource::Operator).await.unwrap_err();

    assert!(
        matches!(error, OutboundError::Transport(_)) && !format!("{error:?}").contains("s3cret"),
        "{error:?}"
    );
}

#[tokio::test]
async fn outbound_exchange_returns_any_status_behind_the_guard() {
    let outbound = Outbound::new(false).unwrap();
    let (port, bodies) = mock("400 Bad Request\r\ncontent-type: text/plain", "no").await;
    let request = || http::Request::post(format!("http://127.0.0.1:{port}/")).body(b"a=b".to_vec()).unwrap();

    let response = outbound.exchange(request(), UrlSource::Operator).await.unwrap();
    let refused = outbound.exchange(request(), UrlSource::Administrator).await;

    assert_eq!((response.status().as_u16(), response.body().as_slice()), (400, b"no".as_slice()));
    assert_eq!(response.headers()["content-type"], "text/plain");
    assert!(matches!(refused, Err(OutboundError::Refused)));
    assert_eq!(*bodies.lock().unwrap(), ["a=b"]);
}
