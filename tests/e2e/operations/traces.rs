//! Traces reach a collector on loopback by both OTLP protocols, and a collector that hangs delays nothing.

mod round_trips;

use std::{
    convert::Infallible,
    io::Read as _,
    process::Command,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use http::{HeaderMap, Method, Request, Response, request::Parts};
use http_body_util::{BodyExt as _, Empty};
use hyper::{
    body::{Bytes, Incoming},
    service::service_fn,
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use keyraft_harness::{Keyraft, Mailbox, eventually, not_yet, ready_if};
use opentelemetry_proto::tonic::{
    collector::trace::v1::ExportTraceServiceRequest,
    trace::v1::{Span, span::SpanKind},
};
use prost::Message as _;
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::shop::{SECRET, Shop};

const TRACE: u128 = 0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c;
const CALLER: u64 = 0xb7ad_6b71_6920_3331;

/// A server for HTTP/1.1 and HTTP/2 on 127.0.0.1 that records requests and answers each with success.
struct Recorder {
    url: String,
    requests: Arc<Mutex<Vec<(Parts, Bytes)>>>,
}

impl Recorder {
    async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let recorder = Self { url: format!("http://{}", listener.local_addr()?), requests: Arc::default() };
        let requests = Arc::clone(&recorder.requests);
        let service = service_fn(move |request: Request<Incoming>| {
            let requests = Arc::clone(&requests);
            async move {
                let (parts, body) = request.into_parts();
                let body = body.collect().await?.to_bytes();
                requests.lock().unwrap_or_else(PoisonError::into_inner).push((parts, body));
                let trailers =
                    HeaderMap::from_iter([(http::HeaderName::from_static("grpc-status"), 0.into())]);
                let trailers = std::future::ready(Some(Ok::<_, Infallible>(trailers)));
                Ok::<_, hyper::Error>(Response::new(Empty::<Bytes>::new().with_trailers(trailers)))
            }
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = auto::Builder::new(TokioExecutor::new());
                tokio::spawn(server.serve_connection(TokioIo::new(stream), service.clone()).into_owned());
            }
        });
        Ok(recorder)
    }

    fn requests(&self) -> Vec<(Parts, Bytes)> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The uncompressed OTLP messages, joined. Protobuf reads them as one.
    fn messages(&self) -> Result<Vec<u8>> {
        let mut messages = Vec::new();
        for (parts, body) in self.requests() {
            let (body, is_gzip) = if parts.headers["content-type"] == "application/grpc" {
                ensure!(body[1..5] == u32::try_from(body.len() - 5)?.to_be_bytes(), "wrong length prefix");
                ensure!(
                    (body[0] == 1) == parts.headers.contains_key("grpc-encoding"),
                    "wrong compression flag"
                );
                (&body[5..], body[0] == 1)
            } else {
                (&body[..], parts.headers.contains_key("content-encoding"))
            };
            if is_gzip {
                flate2::read::GzDecoder::new(body).read_to_end(&mut messages)?;
            } else {
                messages.extend(body);
            }
        }
        Ok(messages)
    }

    fn spans(&self) -> Result<Vec<Span>> {
        let request = ExportTraceServiceRequest::decode(&self.messages()?[..])?;
        let scopes = request.resource_spans.into_iter().flat_map(|resource| resource.scope_spans);
        Ok(scopes.flat_map(|scope| scope.spans).collect())
    }
}

async fn start(endpoint: &str, more: &[(&str, &str)]) -> Result<Keyraft> {
    let settings = [&[("KC_TRACING_ENABLED", "true"), ("KC_TELEMETRY_ENDPOINT", endpoint)], more].concat();
    Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await
}

fn terminate(keyraft: &Keyraft) -> Result<()> {
    let (id, _) = keyraft.inside().context("not our server")?;
    ensure!(Command::new("sh").args(["-c", &format!("kill -TERM {id}")]).status()?.success());
    Ok(())
}

fn traceparent(trace: u128, flags: u8) -> String {
    format!("00-{trace:032x}-{CALLER:016x}-{flags:02x}")
}

/// Requests a token in the trace [`TRACE`], makes the server call an application and send a mail, and stops it.
async fn exports_at_shutdown(settings: &[(&str, &str)], path: &str) -> Result<()> {
    let collector = Recorder::start().await?;
    let application = Recorder::start().await?;
    let common = [
        // An hour, so that the spans leave only with the flush at shutdown.
        ("OTEL_BSP_SCHEDULE_DELAY", "3600000"),
        ("KC_TRACING_HEADER_X_TENANT", "blue"),
        ("KC_TRACING_SERVICE_NAME", "older-name"),
        ("KC_TELEMETRY_SERVICE_NAME", "newer-name"),
        ("KC_TRACING_RESOURCE_ATTRIBUTES", "region=north-pole"),
        ("KC_LOG_LEVEL", "info,sqlx:debug"),
    ];
    let keyraft = start(&collector.url, &[&common, settings].concat()).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("traces", json!({ "smtpServer": mailbox.settings() })).await?;
    let client =
        json!({ "directAccessGrantsEnabled": true, "adminUrl": format!("{}/hidden-path", application.url) });
    let shop = Shop::open_with(&realm, "shop", client).await?;
    let alice = realm.person("alice").await?;

    let form = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
    let request = keyraft.http().post(format!("{}?hidden-query", realm.endpoint("token")));
    let request = request.header("traceparent", traceparent(TRACE, 1)).basic_auth("shop", Some(SECRET));
    request.form(&form).send().await?.error_for_status()?;
    keyraft
        .admin(Method::POST, &realm.path(&format!("/clients/{}/push-revocation", shop.uuid)), None)
        .await?;
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}/send-verify-email", alice.id)), None).await?;
    let refused = keyraft.http().get(shop.authorize(&[("redirect_uri", "http://localhost/elsewhere")])?);
    assert_eq!(refused.header("traceparent", traceparent(TRACE + 1, 1)).send().await?.status(), 400);
    terminate(&keyraft)?;
    let is_last = |span: &Span| span.trace_id == (TRACE + 1).to_be_bytes() && span.kind() == SpanKind::Server;
    eventually(async || {
        let spans = collector.spans().map_err(not_yet)?;
        ready_if!(spans.iter().any(is_last), "the last span was not flushed")
    })
    .await?;

    let spans = collector.spans()?;
    let named =
        |name: &str| spans.iter().find(|span| span.name == name).with_context(|| format!("no span {name}"));
    let token =
        spans.iter().find(|span| span.trace_id == TRACE.to_be_bytes() && span.kind() == SpanKind::Server);
    let token = token.context("no server span")?;
    assert_eq!(token.name, "POST /realms/{realm}/protocol/openid-connect/token");
    assert_eq!(token.parent_span_id, CALLER.to_be_bytes());
    assert!(token.attributes.iter().any(|attribute| attribute.key == "keyraft.request_id"));
    let children: Vec<_> = spans.iter().filter(|span| span.parent_span_id == token.span_id).collect();
    assert!(children.iter().any(|span| span.name == "raft propose"), "{children:?}");
    assert!(children.iter().any(|span| span.name.starts_with("keyraft_store::")), "{children:?}");
    assert!(spans.iter().all(|span| span.kind() == SpanKind::Server || !span.parent_span_id.is_empty()));
    named("smtp send")?;
    let transaction = named("write transaction")?;
    assert!(spans.iter().any(|span| span.parent_span_id == transaction.span_id));
    let outbound = named("POST")?;
    let trace = outbound.trace_id[..].try_into()?;
    let id = outbound.span_id[..].try_into()?;
    let expected = format!("00-{:032x}-{:016x}-01", u128::from_be_bytes(trace), u64::from_be_bytes(id));
    assert_eq!(application.requests()[0].0.headers["traceparent"], expected);

    let (parts, _) = &collector.requests()[0];
    assert_eq!((parts.uri.path(), parts.headers["x-tenant"].to_str()?), (path, "blue"));
    let sent = String::from_utf8_lossy(&collector.messages()?).into_owned();
    assert!(sent.contains("newer-name") && sent.contains("north-pole"));
    for hidden in ["older-name", "hidden-query", "hidden-path", "alice", &alice.password, SECRET] {
        assert!(!sent.contains(hidden), "{hidden} was exported");
    }
    let log = keyraft.whole_log();
    assert!(log.contains("request{id=") || log.contains(r#""name":"request""#), "{log}");
    assert!(!log.contains("otel.") && !log.contains("failed to export"), "{log}");
    Ok(())
}

#[tokio::test]
async fn traces_are_exported_by_grpc() -> Result<()> {
    let path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
    exports_at_shutdown(&[("KC_TRACING_COMPRESSION", "gzip")], path).await
}

#[crate::ci_test]
async fn traces_are_exported_by_http() -> Result<()> {
    let settings = [("KC_TRACING_PROTOCOL", "http/protobuf"), ("KEYRAFT_LOG_FORMAT", "json")];
    exports_at_shutdown(&settings, "/v1/traces").await
}

#[crate::ci_test]
async fn traces_follow_the_callers_sampling_flag_with_a_parent_based_sampler() -> Result<()> {
    let collector = Recorder::start().await?;
    let settings =
        [("KC_TRACING_SAMPLER_TYPE", "parentbased_traceidratio"), ("KC_TRACING_SAMPLER_RATIO", "0")];
    let keyraft = start(&collector.url, &settings).await?;

    for parent in ["malformed".to_owned(), traceparent(TRACE + 1, 0), traceparent(TRACE, 1)] {
        let request = keyraft.http().get(format!("{}/realms/master", keyraft.url()));
        request.header("traceparent", parent).send().await?.error_for_status()?;
    }
    terminate(&keyraft)?;

    eventually(async || ready_if!(!collector.requests().is_empty(), "no span was flushed")).await?;
    assert!(collector.spans()?.iter().all(|span| span.trace_id == TRACE.to_be_bytes()));
    Ok(())
}

#[crate::ci_test]
async fn traces_for_a_collector_that_hangs_delay_neither_requests_nor_shutdown() -> Result<()> {
    let collector = TcpListener::bind("127.0.0.1:0").await?;
    let queue = [("OTEL_BSP_MAX_QUEUE_SIZE", "4"), ("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "1")];
    let keyraft = start(&format!("http://{}", collector.local_addr()?), &queue).await?;
    let _unanswered = tokio::time::timeout(Duration::from_mins(1), collector.accept()).await??;

    // An export takes 10 s to time out, so a request that waited for one would fail here.
    for _ in 0..20 {
        let request = keyraft.http().get(format!("{}/realms/master", keyraft.url()));
        request.timeout(Duration::from_secs(8)).send().await?.error_for_status()?;
    }
    terminate(&keyraft)?;

    let has_given_up = || keyraft.whole_log().contains("failed to export the remaining spans");
    eventually(async || ready_if!(has_given_up(), "the flush did not give up")).await
}
