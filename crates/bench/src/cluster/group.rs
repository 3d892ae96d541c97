//! Starts and stops the three processes of a Raft group.

use std::{
    net::TcpListener,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use futures::future::{select_ok, try_join_all};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines},
    process::{Child, ChildStdin, ChildStdout, Command},
    time::{sleep, timeout},
};

use super::replica::Burst;
use crate::process;

/// The time allowed for any response of a node.
const PATIENCE: Duration = Duration::from_mins(2);
/// The delay before memory is measured: freed memory is returned to the system within about ten seconds.
const SETTLED: Duration = Duration::from_secs(25);
/// The number of nodes.
const COUNT: usize = 3;

/// The program that runs a node. Its arguments are `arguments`, then the node's id, folder, ports and storage mode.
#[derive(Clone, Debug)]
pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) binary: PathBuf,
    pub(crate) words: Vec<String>,
    /// The kinds of log storage that it supports.
    pub(crate) kept: &'static [Kept],
}

/// The storage of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kept {
    /// Files on a disk, synced before a write is acknowledged.
    Disk,
    /// The same files, on tmpfs.
    Memory,
    /// Process memory only, without files. Not every log supports this.
    Process,
}

/// A group of three nodes.
pub(crate) struct Group {
    program: Program,
    kept: Kept,
    folder: PathBuf,
    ports: String,
    nodes: Vec<Node>,
}

struct Node {
    process: Child,
    asks: ChildStdin,
    answers: Lines<BufReader<ChildStdout>>,
    /// The number of responses that are still outstanding.
    owed: usize,
}

impl Group {
    /// Starts the nodes in empty folders and waits until each has had a write acknowledged.
    pub(crate) async fn start(program: &Program, kept: Kept, folder: &Path) -> Result<Self> {
        let held: Vec<_> =
            (0..2 * COUNT).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>()?;
        let ports: Vec<_> = held
            .iter()
            .map(|listener| Ok(listener.local_addr()?.port().to_string()))
            .collect::<Result<_>>()?;
        drop(held);
        let folder = folder.join(format!("{}-{kept:?}", program.name));
        let mut group =
            Self { program: program.clone(), kept, folder, ports: ports.join(","), nodes: Vec::new() };
        for place in 0..COUNT {
            group.nodes.push(group.node(place).await?);
        }
        try_join_all(group.nodes.iter_mut().map(|node| node.ask("once"))).await?;
        Ok(group)
    }

    async fn node(&self, place: usize) -> Result<Node> {
        let folder = self.folder.join((place + 1).to_string());
        tokio::fs::create_dir_all(&folder).await?;
        let log = std::fs::File::options().create(true).append(true).open(folder.with_extension("log"))?;
        let kept = if self.kept == Kept::Process { "process" } else { "files" };
        let mut process = Command::new(&self.program.binary)
            .args(&self.program.words)
            .arg((place + 1).to_string())
            .arg(&folder)
            .args([self.ports.as_str(), kept])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {}", self.program.binary.display()))?;
        let (asks, answers) = process
            .stdin
            .take()
            .zip(process.stdout.take())
            .context("the node has no stdin or stdout pipe")?;
        Ok(Node { process, asks, answers: BufReader::new(answers).lines(), owed: 0 })
    }

    /// Waits for a leader and returns its index.
    pub(crate) async fn leader(&mut self) -> Result<usize> {
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            for (place, node) in self.nodes.iter_mut().enumerate() {
                if node.ask("leads").await? == "1" {
                    return Ok(place);
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        bail!("{}: no leader was elected", self.program.name)
    }

    /// Runs `writers` concurrent writers at the leader, limited to `rate` writes per second unless it is 0. Also
    /// returns the CPU time of all nodes, in seconds.
    pub(crate) async fn burst(&mut self, writers: usize, span: Duration, rate: u32) -> Result<(Burst, f64)> {
        let leader = self.leader().await?;
        let before = self.cpu_seconds()?;
        let burst = self.nodes[leader].ask(&format!("write {writers} {} {rate}", span.as_millis())).await?;
        Ok((burst.parse()?, self.cpu_seconds()? - before))
    }

    fn cpu_seconds(&self) -> Result<f64> {
        self.nodes.iter().map(|node| process::cpu_seconds(node.id()?)).sum()
    }

    /// Kills the leader and returns the time until either other node acknowledged a command. Then restarts the killed
    /// node, which rejoins the group.
    pub(crate) async fn lose_leader(&mut self) -> Result<Duration> {
        let leader = self.leader().await?;
        let mut lost = self.nodes.remove(leader);
        let began = Instant::now();
        lost.process.start_kill()?;
        for node in &mut self.nodes {
            node.say("once").await?;
        }
        select_ok(self.nodes.iter_mut().map(|node| Box::pin(node.hear()))).await?;
        let took = began.elapsed();
        lost.process.wait().await?;
        let fresh = self.node(leader).await?;
        self.nodes.insert(leader, fresh);
        for node in &mut self.nodes {
            node.ask("once").await?;
        }
        Ok(took)
    }

    /// Creates sessions and returns the bytes per session, as the log accounts for them and as growth of the leader's
    /// resident memory.
    pub(crate) async fn fill(&mut self, sessions: usize) -> Result<Option<(f64, f64)>> {
        let leader = self.leader().await?;
        let node = &mut self.nodes[leader];
        // A first batch pays the one-time costs: buffers and the tail of the log.
        if node.ask(&format!("fill {sessions}")).await? == "-" {
            return Ok(None);
        }
        sleep(SETTLED).await;
        let before = process::resident_bytes(node.id()?)?;
        let accounted: f64 = node.ask(&format!("fill {sessions}")).await?.parse()?;
        sleep(SETTLED).await;
        let resident = process::resident_bytes(node.id()?)? - before;
        Ok(Some((accounted / sessions as f64, resident / sessions as f64)))
    }

    /// Kills the nodes and deletes their files.
    pub(crate) async fn end(mut self) -> Result<()> {
        for node in &mut self.nodes {
            node.process.kill().await?;
        }
        Ok(tokio::fs::remove_dir_all(&self.folder).await?)
    }
}

impl Node {
    fn id(&self) -> Result<u32> {
        self.process.id().context("the node has exited")
    }

    async fn say(&mut self, line: &str) -> Result<()> {
        self.owed += 1;
        Ok(self.asks.write_all(format!("{line}\n").as_bytes()).await?)
    }

    async fn hear(&mut self) -> Result<String> {
        let line =
            timeout(PATIENCE, self.answers.next_line()).await.context("the node does not respond")??;
        self.owed -= 1;
        line.context("the node has exited; see its log")
    }

    /// Sends a command and returns its response, skipping outstanding responses to earlier commands.
    async fn ask(&mut self, line: &str) -> Result<String> {
        self.say(line).await?;
        loop {
            let answer = self.hear().await?;
            if self.owed == 0 {
                return Ok(answer);
            }
        }
    }
}
