//! The interface through which this crate opens TCP and TLS connections.

use std::{fmt::Debug, io};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin> Stream for T {}

/// Opens connections to hosts that an administrator named.
pub trait Network: Debug + Send + Sync {
    /// Opens a TCP connection. A host that may not be reached fails with [`io::ErrorKind::PermissionDenied`].
    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>>;

    /// Starts TLS on a connection and verifies the certificate for `host`.
    fn encrypt<'a>(
        &'a self,
        stream: Box<dyn Stream>,
        host: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>>;
}
