//! A mail server that never greets, with which a test holds an operation at the point where it sends an email.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};

/// A listener on loopback.
#[derive(Debug)]
pub struct SilentMailServer {
    listener: TcpListener,
    port: u16,
}

impl SilentMailServer {
    /// Starts listening.
    ///
    /// # Errors
    /// There is no port.
    pub async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        Ok(Self { port: listener.local_addr()?.port(), listener })
    }

    /// The realm's `smtpServer` for this server.
    pub fn settings(&self) -> Value {
        json!({"host": "127.0.0.1", "port": self.port.to_string(), "from": "id@example.test"})
    }

    /// Waits for the next sender. Its email fails when the connection is dropped.
    ///
    /// # Errors
    /// Nobody connects in time.
    pub async fn hold(&self) -> Result<TcpStream> {
        let accepted = tokio::time::timeout(Duration::from_mins(1), self.listener.accept()).await;
        Ok(accepted.context("nobody sent an email")??.0)
    }
}
