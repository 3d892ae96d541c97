//! Runs Keyraft's Raft log as one benchmark node. Three form a group over TLS, and each syncs its own files.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use keyraft_cluster::{
    CaSeed, Cluster, ClusterSettings, Formation, Member, NetworkSettings, PeerTls, RaftGroup,
    command::{AttachClient, Command, CommandOutcome, NewClientSession, StartSession},
    handle,
    session::{SessionKind, SessionNotes, SessionTimeouts},
};
use keyraft_model::{DurationMs, RealmId, UserId};
use tokio::{runtime::Handle, sync::OnceCell, task::JoinSet};

use super::replica::{self, Replica, VALUE, WRITERS};

/// The number of tasks that create sessions concurrently.
const FILLERS: usize = 64;

/// The arguments of a node, the same for every benchmarked program.
#[derive(Args, Debug)]
pub(crate) struct NodeOptions {
    /// Node id: 1, 2 or 3.
    id: u64,
    /// Directory for the log.
    folder: PathBuf,
    /// Comma-separated ports on 127.0.0.1, two per node; the first of each pair is for peer traffic.
    ports: String,
    /// Storage mode; only `files` is supported.
    #[arg(id = "kept")]
    _kept: String,
}

/// Runs the node until its standard input is closed. The log runs on its own thread, as in a server.
pub(crate) async fn serve(node: NodeOptions, runtime: Handle) -> Result<()> {
    let ports: Vec<&str> = node.ports.split(',').collect();
    let members: BTreeMap<u64, Member> = (1..)
        .zip(ports.chunks(2))
        .map(|(id, ports)| (id, Member::new(format!("node-{id}"), format!("127.0.0.1:{}", ports[0]))))
        .collect();
    let Member { name, addr } = members.get(&node.id).context("no ports were given for this node")?.clone();
    let mut settings = ClusterSettings::new(node.folder);
    settings.group = RaftGroup::Network(Box::new(NetworkSettings {
        cluster: "bench".to_owned(),
        name,
        listen: addr.parse()?,
        advertise: addr,
        tls: PeerTls::Derived(vec![CaSeed::new([1; 32])]),
        formation: Formation::Fixed { id: node.id, members },
    }));
    settings.runtime = Some(runtime);
    let cluster = Cluster::open(settings).await?;
    let next = Arc::new(AtomicUsize::new(WRITERS));
    replica::serve(Log { cluster: cluster.clone(), sids: vec![OnceCell::new(); WRITERS], next }).await?;
    Ok(cluster.shutdown().await?)
}

struct Log {
    cluster: Cluster,
    /// A session for each writer.
    sids: Vec<OnceCell<String>>,
    /// The number of the next user who has not signed in yet.
    next: Arc<AtomicUsize>,
}

impl Log {
    async fn sid(&self, writer: usize) -> Result<&str> {
        let sid = self.sids.get(writer).context("no such writer")?;
        Ok(sid.get_or_try_init(|| sign_in(&self.cluster, writer)).await?)
    }
}

impl Replica for Log {
    async fn is_leader(&self) -> bool {
        self.cluster.metrics().is_leader && self.cluster.has_recent_leader_contact()
    }

    async fn write(&self, writer: usize) -> Result<()> {
        let notes = vec![("note".to_owned(), Some("v".repeat(VALUE)))];
        let sid = self.sid(writer).await?.to_owned();
        match self.cluster.write(Command::SetNotes { sid, kind: SessionKind::Online, notes }).await? {
            CommandOutcome::Done { .. } => Ok(()),
            other => bail!("{other:?}"),
        }
    }

    async fn fill(&self, sessions: usize) -> Result<Option<u64>> {
        let before = self.cluster.metrics().bytes;
        let mut tasks = JoinSet::new();
        for writer in 0..FILLERS {
            let cluster = self.cluster.clone();
            let next = Arc::clone(&self.next);
            tasks.spawn(async move {
                for _ in (writer..sessions).step_by(FILLERS) {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    let sid = sign_in(&cluster, number).await?;
                    attach(&cluster, number, sid).await?;
                }
                Ok::<_, anyhow::Error>(())
            });
        }
        tasks.join_all().await.into_iter().collect::<Result<()>>()?;
        Ok(Some(self.cluster.metrics().bytes - before))
    }
}

async fn sign_in(cluster: &Cluster, number: usize) -> Result<String> {
    let realm = realm();
    let user = user(number);
    let start = StartSession {
        sid: handle::new_sid(&realm, &user),
        realm,
        user,
        limits: SessionTimeouts { max: Some(DurationMs(36_000_000)), idle: Some(DurationMs(1_800_000)) },
        remember_me: false,
        ip_address: "192.0.2.1".to_owned(),
        notes: notes(&[("AUTH_TIME", "1764000000"), ("acr", "1")]),
        client: Some(client("3f1c0a52-7a0d-4a6e-9c41-0d6b4d5f0a01")),
        code: None,
        login: None,
    };
    match cluster.write(Command::StartSession(start)).await? {
        CommandOutcome::Started { session, .. } => Ok(session.sid.expose().to_owned()),
        other => bail!("{other:?}"),
    }
}

async fn attach(cluster: &Cluster, number: usize, sid: String) -> Result<()> {
    let attach = AttachClient {
        sid: sid.into(),
        realm: realm(),
        user: user(number),
        client: client("3f1c0a52-7a0d-4a6e-9c41-0d6b4d5f0a02"),
        code: None,
        login: None,
        notes: SessionNotes::new(),
    };
    match cluster.write(Command::AttachClient(attach)).await? {
        CommandOutcome::Started { .. } => Ok(()),
        other => bail!("{other:?}"),
    }
}

fn client(id: &str) -> NewClientSession {
    NewClientSession {
        client: id.into(),
        limits: SessionTimeouts::default(),
        scope: "openid profile email".to_owned(),
        redirect_uri: Some("https://shop.example.com/callback".to_owned()),
        notes: notes(&[("acr", "1"), ("nonce", "Zm9vYmFyYmF6")]),
    }
}

fn notes<const N: usize>(notes: &[(&str, &str); N]) -> SessionNotes {
    SessionNotes::from(notes.map(|(name, value)| (name.to_owned(), value.to_owned())))
}

fn realm() -> RealmId {
    "0b0c2f5e-5d5e-4c1c-8a57-1b2f9c3d4e5f".into()
}

fn user(number: usize) -> UserId {
    format!("7d3f9a10-0000-4000-8000-{number:012}").into()
}
