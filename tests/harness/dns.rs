//! A DNS server for one service, whose answers the test controls.
//!
//! All nodes of a test share an IP address, so they are found by SRV records (RFC 2782): `localhost` and one port each.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::task::JoinHandle;

/// The server's behaviour.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnsMode {
    /// Answers with these ports, which may be complete, partial, empty or stale.
    Answers(Vec<u16>),
    /// Answers SERVFAIL.
    Fails,
    /// Answers with these ports after a delay.
    Slow(Vec<u16>, Duration),
}

/// The server; it ends with the value.
#[derive(Debug)]
pub struct Dns {
    address: SocketAddr,
    mode: Arc<Mutex<DnsMode>>,
    serving: JoinHandle<()>,
}

impl Dns {
    /// The name of the service.
    pub const NAME: &str = "_keyraft._tcp.nodes.test.";

    /// Starts a server that answers with these ports.
    ///
    /// # Errors
    /// An operating system error.
    pub(crate) async fn start(ports: &[u16]) -> io::Result<Self> {
        let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
        let address = socket.local_addr()?;
        let mode = Arc::new(Mutex::new(DnsMode::Answers(ports.to_vec())));
        let serving = tokio::spawn(serve(socket, Arc::clone(&mode)));
        Ok(Self { address, mode, serving })
    }

    /// Returns the listening address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Changes the behaviour from now on.
    pub fn set_mode(&self, mode: DnsMode) {
        *self.mode.lock().unwrap_or_else(PoisonError::into_inner) = mode;
    }
}

impl Drop for Dns {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn serve(socket: Arc<UdpSocket>, mode: Arc<Mutex<DnsMode>>) {
    let mut question = [0; 512];
    while let Ok((length, from)) = socket.recv_from(&mut question).await {
        let mode = mode.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Some(answer) = answer(&question[..length], &mode) else { continue };
        let socket = Arc::clone(&socket);
        tokio::spawn(async move {
            if let DnsMode::Slow(_, pause) = mode {
                tokio::time::sleep(pause).await;
            }
            // The client may be gone.
            let _ = socket.send_to(&answer, from).await;
        });
    }
}

/// The answer to a question (RFC 1035, section 4.1): its header, itself, and a record for each port.
fn answer(question: &[u8], mode: &DnsMode) -> Option<Vec<u8>> {
    let name = question.get(12..)?;
    let end = 12 + name.iter().position(|byte| *byte == 0)? + 5;
    let (ports, failed) = match mode {
        DnsMode::Answers(ports) | DnsMode::Slow(ports, _) => (ports.as_slice(), 0),
        DnsMode::Fails => (&[][..], 2),
    };
    let count = u16::try_from(ports.len()).ok()?.to_be_bytes();
    let mut answer = [question.get(..2)?, &[0x84, 0x80 | failed, 0, 1], &count, &[0; 4]].concat();
    answer.extend(question.get(12..end)?);
    for port in ports {
        // The name above; SRV, IN, one second; priority and weight 0, the port, the host.
        let host = b"\x09localhost\0";
        answer.extend([0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 1, 0, 6 + u8::try_from(host.len()).ok()?, 0, 0, 0, 0]);
        answer.extend(port.to_be_bytes());
        answer.extend(host);
    }
    Some(answer)
}
