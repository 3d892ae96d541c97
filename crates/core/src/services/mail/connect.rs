//! Opens connections to SMTP servers: behind the outbound guard, directly or through an HTTP proxy.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use lettre::transport::smtp::{
    client::{AsyncSmtpConnection, AsyncTokioStream, Certificate, TlsParameters},
    extension::ClientId,
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Cause;
use crate::services::outbound::{
    Egress, Guard, MailProxy, UrlSource,
    tunnel::{self, Stream},
};

/// The timeout of a direct connection; Keycloak's limit.
const CONNECT: Duration = Duration::from_secs(10);
/// The time that a proxy has to open a tunnel.
const TUNNEL: Duration = Duration::from_secs(5);

/// The rules, proxies and CAs for SMTP connections.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    pub(super) guard: Guard,
    pub(super) egress: Egress,
}

impl Connector {
    /// Connects and greets the server; with `implicit_tls`, under TLS from the first byte.
    pub(super) async fn connect(
        &self,
        host: &str,
        port: u16,
        hello: &ClientId,
        implicit_tls: bool,
    ) -> Result<AsyncSmtpConnection, Cause> {
        if let Some(mut stream) = self.tunnel(host, port).await? {
            if implicit_tls {
                stream = tunnel::encrypt(stream, host, &self.egress.roots).await?;
            }
            return Ok(AsyncSmtpConnection::connect_with_transport(Box::new(Tunnel(stream)), hello).await?);
        }
        let addresses = self.guard.resolve(host, port, UrlSource::SmtpServer).await?;
        let tls = implicit_tls.then(|| self.tls(host)).transpose()?;
        Ok(AsyncSmtpConnection::connect_tokio1(addresses.as_slice(), Some(CONNECT), hello, tls, None).await?)
    }

    /// Parameters that verify a certificate for `host` against the system's CAs and the operator's.
    pub(super) fn tls(&self, host: &str) -> Result<TlsParameters, Cause> {
        let mut builder = TlsParameters::builder(host.to_owned());
        for root in &self.egress.roots {
            builder = builder.add_root_certificate(Certificate::from_der(root.to_vec())?);
        }
        Ok(builder.build()?)
    }

    /// A tunnel through the host's proxy, or `None` to connect directly.
    async fn tunnel(&self, host: &str, port: u16) -> Result<Option<Box<dyn Stream>>, Cause> {
        let Egress { proxies, mail_proxy, roots } = &self.egress;
        let Some(proxy) = proxies.of(host).filter(|_| *mail_proxy != MailProxy::Never) else {
            return Ok(None);
        };
        self.guard.check_for_proxy(host, UrlSource::SmtpServer).await?;
        let opened = tokio::time::timeout(TUNNEL, tunnel::open(proxy, host, port, roots)).await;
        match opened.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(stream) => Ok(Some(stream)),
            Err(error) if *mail_proxy == MailProxy::Require => Err(error.into()),
            Err(error) => {
                tracing::warn!(host, ?proxy, %error, "no SMTP tunnel; connecting directly (see outbound.mail_proxy)");
                Ok(None)
            }
        }
    }
}

/// Adapts a tunnel to lettre's stream trait.
#[derive(Debug)]
struct Tunnel(Box<dyn Stream>);

impl AsyncTokioStream for Tunnel {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Err(io::Error::other("only the proxy knows the server's address"))
    }
}

impl AsyncRead for Tunnel {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Tunnel {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
