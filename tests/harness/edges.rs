//! A proxy on every link between nodes, so that a test can cut a link in one or both directions.
//!
//! All nodes listen on one loopback address, and each is reached through one proxy port. The source node is found
//! through the kernel: the source port identifies a socket, and the socket a process. Blocked data is held back, as by
//! TCP retransmission, and delivered when the link heals.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use crate::links::Links;

/// The links between nodes, which are identified by index.
#[derive(Debug)]
pub struct Edges {
    ports: Vec<u16>,
    shared: Arc<Shared>,
    listening: Vec<JoinHandle<()>>,
}

#[derive(Debug)]
struct Shared {
    links: watch::Sender<Links>,
    /// The port and process id of each node.
    nodes: Mutex<Vec<(u16, Option<u32>)>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Edges {
    /// Starts proxies for nodes that will listen on these ports.
    ///
    /// # Errors
    /// An operating system error.
    pub(crate) async fn start(listens: &[u16]) -> io::Result<Self> {
        let nodes = listens.iter().map(|port| (*port, None)).collect();
        let shared =
            Arc::new(Shared { links: watch::Sender::new(Links::default()), nodes: Mutex::new(nodes) });
        let mut edges = Self { ports: Vec::new(), shared, listening: Vec::new() };
        for to in 0..listens.len() {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            edges.ports.push(listener.local_addr()?.port());
            edges.listening.push(tokio::spawn(listen(listener, Arc::clone(&edges.shared), to)));
        }
        Ok(edges)
    }

    /// Returns the port at which other nodes reach a node.
    pub(crate) fn port(&self, place: usize) -> u16 {
        self.ports[place]
    }

    /// Records a node's current process id.
    pub(crate) fn set_process(&self, place: usize, id: u32) {
        lock(&self.shared.nodes)[place].1 = Some(id);
    }

    /// Blocks traffic from one node to another, in that direction only.
    pub fn cut(&self, from: usize, to: usize) {
        self.shared.links.send_modify(|links| {
            links.cut.insert((from, to));
        });
    }

    /// Isolates a node from all others.
    pub fn cut_off(&self, place: usize) {
        for other in (0..self.ports.len()).filter(|other| *other != place) {
            self.cut(place, other);
            self.cut(other, place);
        }
    }

    /// Delays all traffic by a random time in this range.
    pub fn delay(&self, least: Duration, most: Duration) {
        self.shared.links.send_modify(|links| links.delay = Some((least, most)));
    }

    /// Loses this percentage of packets on every link.
    pub fn lose(&self, percent: u8) {
        self.shared.links.send_modify(|links| links.lost = percent.min(99));
    }

    /// Restores all links.
    pub fn heal(&self) {
        self.shared.links.send_modify(|links| *links = Links::default());
    }
}

impl Drop for Edges {
    fn drop(&mut self) {
        self.listening.iter().for_each(JoinHandle::abort);
    }
}

async fn listen(listener: TcpListener, shared: Arc<Shared>, to: usize) {
    // Its connections end with it.
    let mut connections = tokio::task::JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { return };
                connections.spawn(connection(Arc::clone(&shared), stream, to));
            }
            Some(_) = connections.join_next(), if !connections.is_empty() => {}
        }
    }
}

async fn connection(shared: Arc<Shared>, dialler: TcpStream, to: usize) -> io::Result<()> {
    let ports = (dialler.peer_addr()?.port(), dialler.local_addr()?.port());
    let nodes = lock(&shared.nodes).clone();
    let listens = nodes[to].0;
    let from = tokio::task::spawn_blocking(move || owner(ports, &nodes)).await.map_err(io::Error::other)?;
    let acceptor = TcpStream::connect(("127.0.0.1", listens)).await?;
    dialler.set_nodelay(true)?;
    acceptor.set_nodelay(true)?;
    let (of_dialler, to_dialler) = dialler.into_split();
    let (of_acceptor, to_acceptor) = acceptor.into_split();
    let there = carry(of_dialler, to_acceptor, from.map(|from| (from, to)), shared.links.subscribe());
    let back = carry(of_acceptor, to_dialler, from.map(|from| (to, from)), shared.links.subscribe());
    // When one side closes, the other is closed at once.
    tokio::select! { there = there => there, back = back => back }
}

/// Forwards bytes in one direction until the end. Connections from unknown processes are never cut.
async fn carry(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    way: Option<(usize, usize)>,
    mut links: watch::Receiver<Links>,
) -> io::Result<()> {
    let (under_way, mut arriving) = mpsc::channel::<(Instant, Vec<u8>)>(64);
    let delays = links.clone();
    let leave = async move {
        let mut bytes = vec![0; 64 << 10];
        let mut last = Instant::now();
        loop {
            let read = from.read(&mut bytes).await?;
            let delay = delays.borrow().takes(read);
            // Delays must not reorder data.
            last = last.max(Instant::now() + delay);
            if under_way.send((last, bytes[..read].to_vec())).await.is_err() || read == 0 {
                return Ok::<_, io::Error>(());
            }
        }
    };
    let arrive = async move {
        while let Some((at, bytes)) = arriving.recv().await {
            sleep_until(at).await;
            if let Some(way) = way
                && links.wait_for(|links| !links.cut.contains(&way)).await.is_err()
            {
                return Ok(());
            }
            if bytes.is_empty() {
                return to.shutdown().await;
            }
            to.write_all(&bytes).await?;
        }
        Ok(())
    };
    tokio::try_join!(leave, arrive).map(drop)
}

/// The node whose process holds the socket from one port to the other.
fn owner(ports: (u16, u16), nodes: &[(u16, Option<u32>)]) -> Option<usize> {
    let table = std::fs::read_to_string("/proc/net/tcp").ok()?;
    let inode = inode(&table, ports)?;
    let link = format!("socket:[{inode}]");
    nodes.iter().position(|(_, process)| {
        let Some(process) = process else { return false };
        let open = std::fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
        open.filter_map(|file| std::fs::read_link(file.path()).ok()).any(|to| to.as_os_str() == link.as_str())
    })
}

/// The socket between two local ports: columns are number, local address, remote address, state and six more, then the
/// inode. A connection that ended lately stands there too, without one.
fn inode(table: &str, (from, to): (u16, u16)) -> Option<&str> {
    let from = format!("0100007F:{from:04X}");
    let to = format!("0100007F:{to:04X}");
    table.lines().find_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let inode = columns.get(9).filter(|inode| **inode != "0")?;
        (columns[1] == from && columns[2] == to).then_some(*inode)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_ports_lead_to_their_socket() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n\
             0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1 0 100 0\n\
             1: 0100007F:C350 0100007F:1F91 06 00000000:00000000 03:00000000 00000000     0        0 0 3 0\n\
             2: 0100007F:C350 0100007F:1F90 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 0 20 4";

        assert_eq!(inode(table, (50_000, 8080)), Some("4712"));
        assert_eq!(inode(table, (50_000, 8081)), None, "it ended");
        assert_eq!(inode(table, (1, 8080)), None);
    }
}
