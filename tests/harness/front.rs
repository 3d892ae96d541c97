//! A minimal load balancer: one address that forwards to the node that the test selects.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// An address on loopback that leads to one of several ports.
#[derive(Debug)]
pub struct LoadBalancer {
    port: u16,
    to: watch::Sender<u16>,
    /// Whether answers are kept back.
    held: watch::Sender<bool>,
    connections: Arc<Mutex<Vec<JoinHandle<()>>>>,
    listening: JoinHandle<()>,
}

impl LoadBalancer {
    /// Starts listening, without a target.
    ///
    /// # Errors
    /// An operating system error.
    pub async fn start() -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let port = listener.local_addr()?.port();
        let (to, of) = watch::channel(0);
        let connections = Arc::<Mutex<Vec<_>>>::default();
        let kept = Arc::clone(&connections);
        let held = watch::Sender::new(false);
        let holding = held.subscribe();
        let listening = tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let to = *of.borrow();
                let holding = holding.clone();
                let connection = tokio::spawn(async move {
                    if let Ok(mut node) = TcpStream::connect(("127.0.0.1", to)).await {
                        // Both connections close however it ends.
                        let _ = carry(&mut stream, &mut node, holding).await;
                    }
                });
                kept.lock().unwrap_or_else(PoisonError::into_inner).push(connection);
            }
        });
        Ok(Self { port, to, held, connections, listening })
    }

    /// Returns the public URL, without a trailing slash.
    pub fn url(&self) -> String {
        format!("http://localhost:{}", self.port)
    }

    /// Forwards to this port from now on, and closes open connections.
    pub fn lead_to(&self, port: u16) {
        self.to.send_replace(port);
        self.close();
    }

    /// Holds back or releases responses. Requests are always forwarded.
    pub fn hold(&self, held: bool) {
        self.held.send_replace(held);
    }

    fn close(&self) {
        for connection in self.connections.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
            connection.abort();
        }
    }
}

impl Drop for LoadBalancer {
    fn drop(&mut self) {
        self.listening.abort();
        self.close();
    }
}

/// Forwards requests and responses until either side closes.
async fn carry(
    browser: &mut TcpStream,
    node: &mut TcpStream,
    mut held: watch::Receiver<bool>,
) -> io::Result<()> {
    let (mut questions, mut to_browser) = browser.split();
    let (mut answers, mut to_node) = node.split();
    let asking = async {
        copy(&mut questions, &mut to_node).await?;
        to_node.shutdown().await
    };
    let answering = async {
        let mut bytes = vec![0; 16 << 10];
        loop {
            let read = answers.read(&mut bytes).await?;
            if held.wait_for(|held| !held).await.is_err() || read == 0 {
                return to_browser.shutdown().await;
            }
            to_browser.write_all(&bytes[..read]).await?;
        }
    };
    tokio::try_join!(asking, answering).map(drop)
}
