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
pub enum Mood {
    /// Answers with these ports, which may be complete, partial, empty or stale.
    Says(Vec<u16>),
    /// Answers SERVFAIL.
    Fails,
    /// Answers with these ports after a delay.
    Slow(Vec<u16>, Duration),
}

/// The server; it ends with the value.
#[derive(Debug)]
pub struct Dns {
    address: SocketAddr,
    mood: Arc<Mutex<Mood>>,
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
        let (address, mood) = (socket.local_addr()?, Arc::new(Mutex::new(Mood::Says(ports.to_vec()))));
        let serving = tokio::spawn(serve(socket, Arc::clone(&mood)));
        Ok(Self { address, mood, serving })
    }

    /// Returns the listening address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Changes the behaviour from now on.
    pub fn turn(&self, mood: Mood) {
        *self.mood.lock().unwrap_or_else(PoisonError::into_inner) = mood;
    }
}

impl Drop for Dns {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn serve(socket: Arc<UdpSocket>, mood: Arc<Mutex<Mood>>) {
    let mut question = [0; 512];
    while let Ok((length, from)) = socket.recv_from(&mut question).await {
        let mood = mood.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Some(answer) = answer(&question[..length], &mood) else { continue };
        let socket = Arc::clone(&socket);
        tokio::spawn(async move {
            if let Mood::Slow(_, pause) = mood {
                tokio::time::sleep(pause).await;
            }
            // The client may be gone.
            let _ = socket.send_to(&answer, from).await;
        });
    }
}

/// The answer to a question (RFC 1035, section 4.1): its header, itself, and a record for each port.
fn answer(question: &[u8], mood: &Mood) -> Option<Vec<u8>> {
    let name = question.get(12..)?;
    let end = 12 + name.iter().position(|byte| *byte == 0)? + 5;
    let (ports, failed) = match mood {
        Mood::Says(ports) | Mood::Slow(ports, _) => (ports.as_slice(), 0),
        Mood::Fails => (&[][..], 2),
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
