//! Tests discovery against a local DNS server.

use std::{
    net::{Ipv4Addr, Ipv6Addr},
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
};

use tokio::net::UdpSocket;

use super::*;

/// The server's response behavior.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Behavior {
    Whole,
    Partial,
    Empty,
    ServFail,
    Silent,
}

const BEHAVIORS: [Behavior; 5] =
    [Behavior::Whole, Behavior::Partial, Behavior::Empty, Behavior::ServFail, Behavior::Silent];

/// Serves `nodes.test` (A and AAAA) and `_peers._tcp.nodes.test` (SRV).
async fn serve(socket: UdpSocket, behavior: Arc<AtomicU8>) {
    let mut question = [0_u8; 512];
    loop {
        let (length, from) = socket.recv_from(&mut question).await.unwrap();
        let behavior = BEHAVIORS[usize::from(behavior.load(Ordering::Relaxed))];
        if let Some(answer) = answer(&question[..length], behavior) {
            socket.send_to(&answer, from).await.unwrap();
        }
    }
}

fn answer(question: &[u8], behavior: Behavior) -> Option<Vec<u8>> {
    // Header of 12 bytes, then labels up to an empty one, then kind and class.
    let end = 12 + question[12..].iter().position(|byte| *byte == 0)? + 1;
    let kind = u16::from_be_bytes([question[end], question[end + 1]]);
    let data: Vec<Vec<u8>> = match (kind, behavior) {
        (_, Behavior::Silent) => return None,
        (1, Behavior::Partial) => vec![Ipv4Addr::new(10, 0, 0, 1).octets().to_vec()],
        (1, Behavior::Whole) => [1, 2].map(|last| Ipv4Addr::new(10, 0, 0, last).octets().to_vec()).into(),
        (28, Behavior::Whole) => vec![Ipv6Addr::LOCALHOST.octets().to_vec()],
        (33, Behavior::Whole) => {
            vec![[&[0, 0, 0, 0, 0x1a, 0xe1, 4][..], b"node", &[4], b"test", &[0]].concat()]
        }
        _ => Vec::new(),
    };
    let code = if matches!(behavior, Behavior::ServFail) { 2 } else { 0 };
    let count = u16::try_from(data.len()).ok()?.to_be_bytes();
    let mut answer = [&question[..2], &[0x84, 0x80 | code, 0, 1], &count, &[0, 0, 0, 0]].concat();
    answer.extend(&question[12..end + 4]);
    for data in data {
        let length = u16::try_from(data.len()).ok()?.to_be_bytes();
        answer.extend([0xc0, 12]);
        answer.extend(kind.to_be_bytes());
        answer.extend([0, 1, 0, 0, 0, 1]);
        answer.extend(length);
        answer.extend(data);
    }
    Some(answer)
}

struct Server {
    behavior: Arc<AtomicU8>,
    address: SocketAddr,
}

impl Server {
    async fn start() -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let behavior = Arc::new(AtomicU8::new(0));
        tokio::spawn(serve(socket, Arc::clone(&behavior)));
        Self { behavior, address }
    }

    fn set_behavior(&self, behavior: Behavior) {
        self.behavior.store(behavior as u8, Ordering::Relaxed);
    }

    fn finder(&self, name: &str) -> Finder {
        let names = vec![name.to_owned()];
        Finder::new(PeerDiscovery::Dns(DnsNames { names, port: 7900, resolver: Some(self.address) }))
    }
}

fn sorted(mut addresses: Vec<String>) -> Vec<String> {
    addresses.sort();
    addresses
}

const ALL: [&str; 3] = ["10.0.0.1:7900", "10.0.0.2:7900", "[::1]:7900"];

#[tokio::test]
async fn dns_discovery_resolves_a_aaaa_and_srv_records() {
    let server = Server::start().await;

    assert_eq!(sorted(server.finder("nodes.test.").find().await), ALL);
    assert_eq!(server.finder("_peers._tcp.nodes.test.").find().await, ["node.test:6881"]);
}

#[tokio::test]
async fn failed_lookup_keeps_addresses_and_later_lookups_recover() {
    let server = Server::start().await;
    let finder = server.finder("nodes.test.");
    server.set_behavior(Behavior::Partial);
    assert_eq!(finder.find().await, ALL[..1]);
    server.set_behavior(Behavior::Whole);
    assert_eq!(sorted(finder.find().await), ALL);

    for behavior in [Behavior::Partial, Behavior::Empty, Behavior::ServFail, Behavior::Silent] {
        server.set_behavior(behavior);
        assert_eq!(sorted(finder.find().await), ALL);
    }
}

#[tokio::test]
async fn addresses_expire_when_dns_stops_returning_them() {
    let finder = Finder::new(PeerDiscovery::Dns(DnsNames { names: vec![], port: 1, resolver: None }));
    let old = "10.0.0.1:1".to_owned();
    let new = "10.0.0.2:1".to_owned();
    let now = Instant::now();

    finder.merge(&[old.clone()].into(), now);
    let soon = finder.merge(&[new.clone()].into(), now + Duration::from_mins(1));
    let late = finder.merge(&[new.clone()].into(), now + STALE + Duration::from_secs(1));

    assert_eq!(soon, [new.clone(), old]);
    assert_eq!(late, [new]);
}
