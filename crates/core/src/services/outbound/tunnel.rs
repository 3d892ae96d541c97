//! Opens a TCP tunnel through an HTTP proxy with `CONNECT` (RFC 9110 section 9.3.6), for protocols other than HTTP.

use std::{fmt, io, sync::Arc};

use rustls_platform_verifier::Verifier;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    sync::OnceCell,
};
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{
        ClientConfig,
        crypto::aws_lc_rs::default_provider,
        pki_types::{CertificateDer, ServerName},
    },
};
use url::Host;

use super::proxy::{Proxy, without_brackets};

/// The maximum size of the proxy's response head.
const MAX_HEAD: usize = 8 * 1024;

/// A connection, with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin + fmt::Debug {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin + fmt::Debug> Stream for T {}

/// Connects to `host` through the proxy. The caller checks the host with the guard and limits the time.
pub(crate) async fn open(
    proxy: &Proxy,
    host: &str,
    port: u16,
    roots: &[CertificateDer<'static>],
) -> io::Result<Box<dyn Stream>> {
    // Prevents request injection: a parsed host contains no line break or space.
    let host = parse_host(host).ok_or_else(|| io::Error::other("the host name is malformed"))?;
    let mut stream: Box<dyn Stream> = Box::new(TcpStream::connect((proxy.host(), proxy.port())).await?);
    if proxy.url().scheme() == "https" {
        stream = encrypt(stream, proxy.host(), roots).await?;
    }
    let credentials = proxy.authorization().map(|value| format!("Proxy-Authorization: {value}\r\n"));
    let credentials = credentials.unwrap_or_default();
    let request = format!("CONNECT {host}:{port} HTTP/1.1\r\nHost: {host}:{port}\r\n{credentials}\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    // Byte by byte: the server's greeting may follow in the same packet.
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == MAX_HEAD {
            return Err(io::Error::other("the proxy's response is too long"));
        }
        head.push(stream.read_u8().await?);
    }
    match String::from_utf8_lossy(&head).split_whitespace().nth(1).and_then(|code| code.parse::<u16>().ok()) {
        Some(200..=299) => Ok(stream),
        Some(status) => Err(io::Error::other(format!("the proxy refused the tunnel with status {status}"))),
        None => Err(io::Error::other("the proxy's response is not HTTP")),
    }
}

/// Starts TLS, and verifies the certificate for `host` against the system's CAs and `roots`.
pub(crate) async fn encrypt(
    stream: Box<dyn Stream>,
    host: &str,
    roots: &[CertificateDer<'static>],
) -> io::Result<Box<dyn Stream>> {
    Ok(Box::new(Tls::new(roots).encrypt(stream, host).await?))
}

/// A TLS client that reads the system's CAs once, at its first handshake.
#[derive(Debug)]
pub(crate) struct Tls {
    roots: Vec<CertificateDer<'static>>,
    config: OnceCell<Arc<ClientConfig>>,
}

impl Tls {
    /// A client that trusts the system's CAs and `roots`.
    pub(crate) fn new(roots: &[CertificateDer<'static>]) -> Self {
        Self { roots: roots.to_vec(), config: OnceCell::new() }
    }

    /// Starts TLS, and verifies the certificate for `host`.
    pub(crate) async fn encrypt<S: Stream>(&self, stream: S, host: &str) -> io::Result<TlsStream<S>> {
        let config = self.config.get_or_try_init(|| async { self.configure() }).await?;
        let name = ServerName::try_from(without_brackets(host).to_owned()).map_err(io::Error::other)?;
        TlsConnector::from(Arc::clone(config)).connect(name, stream).await
    }

    fn configure(&self) -> io::Result<Arc<ClientConfig>> {
        let provider = Arc::new(default_provider());
        let verifier = Verifier::new_with_extra_roots(self.roots.clone(), Arc::clone(&provider));
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier.map_err(io::Error::other)?))
            .with_no_client_auth();
        Ok(Arc::new(config))
    }
}

/// Parses a host name or an IP address in any spelling, with or without brackets.
pub(super) fn parse_host(host: &str) -> Option<Host> {
    host.parse().map(Host::Ipv6).ok().or_else(|| Host::parse(host).ok())
}
