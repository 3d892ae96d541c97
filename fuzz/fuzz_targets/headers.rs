//! Fuzzes the PROXY protocol, `Accept` headers, and the headers in which proxies pass client certificates.

#![no_main]

#[path = "../../crates/web/src/accept.rs"]
mod accept;
#[path = "../../crates/web/src/client_certificate.rs"]
mod client_certificate;
#[path = "../../crates/keyraft/src/listener/proxy_protocol.rs"]
mod proxy_protocol;

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use http::{HeaderMap, HeaderValue};
use libfuzzer_sys::fuzz_target;

use self::client_certificate::{CertificateLookup, CertificateProvider};

fuzz_target!(|data: &[u8]| {
    if let Some(length) = proxy_header_length(data) {
        assert_eq!(proxy_header_length(&data[..length - 1]), None, "bytes after the header were consumed");
    }

    let Ok(value) = HeaderValue::from_bytes(data.trim_ascii()) else { return };
    let mut headers = HeaderMap::new();
    for name in ["accept", "accept-encoding", "accept-language", "certificate"] {
        headers.insert(name, value.clone());
    }
    let _ = (accept::names_html(&headers), accept::prefers_json(&headers));
    let _ = (accept::encoding(&headers, "gzip"), accept::languages(&headers));

    for provider in [CertificateProvider::Envoy, CertificateProvider::Nginx] {
        let lookup = CertificateLookup {
            provider,
            header: "certificate".to_owned(),
            chain_headers: Vec::new(),
            trusts_verification: false,
            trust: Arc::default(),
        };
        let _ = lookup.read(&headers);
    }
});

/// Returns the number of bytes that reading a valid header consumes.
fn proxy_header_length(data: &[u8]) -> Option<usize> {
    let mut rest = data;
    let read = pin!(proxy_protocol::read_client(&mut rest)).poll(&mut Context::from_waker(Waker::noop()));
    matches!(read, Poll::Ready(Ok(_))).then_some(data.len() - rest.len())
}
