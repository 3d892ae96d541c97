//! Chooses ports for servers that are told their port before they start. Other crates include this file by path.
//!
//! Binding port 0 and closing the socket does not reserve the port. The kernel may return it from the next such call, or
//! use it for an outgoing connection, before the server starts or while it restarts. So these ports come from a range
//! that the kernel never assigns, and are handed out in turn.

use std::{
    net::TcpListener,
    ops::Range,
    sync::{Mutex, PoisonError},
};

use anyhow::{Context as _, Result};

/// Ports below the ephemeral ranges of Linux, macOS and Windows, and below the node ports of Kubernetes.
const PORTS: Range<u16> = 20_000..30_000;

/// Returns a port of 127.0.0.1 that nothing listens on, and that was not given to another caller in this process.
///
/// # Errors
/// No port is free.
pub fn free_port() -> Result<u16> {
    static NEXT: Mutex<Option<u16>> = Mutex::new(None);
    let mut next = NEXT.lock().unwrap_or_else(PoisonError::into_inner);

    // Concurrent processes start at different offsets.
    let first = match *next {
        Some(port) => port,
        None => PORTS.start + u16::try_from(std::process::id() % 100)? * 100,
    };
    let port = (first..PORTS.end)
        .chain(PORTS.start..first)
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    let port = port.with_context(|| format!("no port of {PORTS:?} is free"))?;

    *next = Some(if port + 1 < PORTS.end { port + 1 } else { PORTS.start });
    Ok(port)
}
