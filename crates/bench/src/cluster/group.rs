//! Starts and stops the three processes of a Raft group.

use std::{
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
use crate::{ports::free_port, process};

/// The time allowed for any response of a node.
const TIMEOUT: Duration = Duration::from_mins(2);
/// The delay before memory is measured: freed memory is returned to the system within about ten seconds.
const SETTLE_TIME: Duration = Duration::from_secs(25);
/// The number of nodes.
const COUNT: usize = 3;

/// The program that runs a node. Its arguments are `arguments`, then the node's id, folder, ports and storage mode.
#[derive(Clone, Debug)]
pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) binary: PathBuf,
    pub(crate) arguments: Vec<String>,
    /// The kinds of log storage that it supports.
    pub(crate) storage: &'static [LogStorage],
}

/// The storage of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogStorage {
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
    storage: LogStorage,
    folder: PathBuf,
    ports: String,
    nodes: Vec<Node>,
}

struct Node {
    process: Child,
    stdin: ChildStdin,
    stdout: Lines<BufReader<ChildStdout>>,
    /// The number of responses that are still outstanding.
    pending: usize,
}

impl Group {
    /// Starts the nodes in empty folders and waits until each has had a write acknowledged.
    pub(crate) async fn start(program: &Program, storage: LogStorage, folder: &Path) -> Result<Self> {
        let ports = (0..2 * COUNT).map(|_| Ok(free_port()?.to_string())).collect::<Result<Vec<_>>>()?;
        let folder = folder.join(format!("{}-{storage:?}", program.name));
        let mut group =
            Self { program: program.clone(), storage, folder, ports: ports.join(","), nodes: Vec::new() };
        for index in 0..COUNT {
            group.nodes.push(group.node(index).await?);
        }
        try_join_all(group.nodes.iter_mut().map(|node| node.request("once"))).await?;
        Ok(group)
    }

    async fn node(&self, index: usize) -> Result<Node> {
        let folder = self.folder.join((index + 1).to_string());
        tokio::fs::create_dir_all(&folder).await?;
        let log = std::fs::File::options().create(true).append(true).open(folder.with_extension("log"))?;
        let storage = if self.storage == LogStorage::Process { "process" } else { "files" };
        let mut process = Command::new(&self.program.binary)
            .args(&self.program.arguments)
            .arg((index + 1).to_string())
            .arg(&folder)
            .args([self.ports.as_str(), storage])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {}", self.program.binary.display()))?;
        let (stdin, stdout) = process
            .stdin
            .take()
            .zip(process.stdout.take())
            .context("the node has no stdin or stdout pipe")?;
        Ok(Node { process, stdin, stdout: BufReader::new(stdout).lines(), pending: 0 })
    }

    /// Waits for a leader and returns its index.
    pub(crate) async fn leader(&mut self) -> Result<usize> {
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            for (index, node) in self.nodes.iter_mut().enumerate() {
                if node.request("leads").await? == "1" {
                    return Ok(index);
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
        let burst =
            self.nodes[leader].request(&format!("write {writers} {} {rate}", span.as_millis())).await?;
        Ok((burst.parse()?, self.cpu_seconds()? - before))
    }

    fn cpu_seconds(&self) -> Result<f64> {
        self.nodes.iter().map(|node| process::cpu_seconds(node.id()?)).sum()
    }

    /// Kills the leader and returns the time until either other node acknowledged a command. Then restarts the killed
    /// node, which rejoins the group.
    pub(crate) async fn kill_leader(&mut self) -> Result<Duration> {
        let leader = self.leader().await?;
        let mut lost = self.nodes.remove(leader);
        let began = Instant::now();
        lost.process.start_kill()?;
        for node in &mut self.nodes {
            node.send("once").await?;
        }
        select_ok(self.nodes.iter_mut().map(|node| Box::pin(node.receive()))).await?;
        let took = began.elapsed();
        lost.process.wait().await?;
        let fresh = self.node(leader).await?;
        self.nodes.insert(leader, fresh);
        for node in &mut self.nodes {
            node.request("once").await?;
        }
        Ok(took)
    }

    /// Creates sessions and returns the bytes per session, as the log accounts for them and as growth of the leader's
    /// resident memory.
    pub(crate) async fn fill(&mut self, sessions: usize) -> Result<Option<(f64, f64)>> {
        let leader = self.leader().await?;
        let node = &mut self.nodes[leader];
        // A first batch pays the one-time costs: buffers and the tail of the log.
        if node.request(&format!("fill {sessions}")).await? == "-" {
            return Ok(None);
        }
        sleep(SETTLE_TIME).await;
        let before = process::resident_bytes(node.id()?)?;
        let accounted: f64 = node.request(&format!("fill {sessions}")).await?.parse()?;
        sleep(SETTLE_TIME).await;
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

    async fn send(&mut self, line: &str) -> Result<()> {
        self.pending += 1;
        Ok(self.stdin.write_all(format!("{line}\n").as_bytes()).await?)
    }

    async fn receive(&mut self) -> Result<String> {
        let line = timeout(TIMEOUT, self.stdout.next_line()).await.context("the node does not respond")??;
        self.pending -= 1;
        line.context("the node has exited; see its log")
    }

    /// Sends a command and returns its response, skipping outstanding responses to earlier commands.
    async fn request(&mut self, line: &str) -> Result<String> {
        self.send(line).await?;
        loop {
            let response = self.receive().await?;
            if self.pending == 0 {
                return Ok(response);
            }
        }
    }
}
