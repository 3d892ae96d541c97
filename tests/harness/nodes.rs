//! Several servers that form one cluster over one PostgreSQL, each a process of its own.

mod node;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use reqwest::Client;
use serde_json::Value;

use crate::child::{Child, free_port, free_ports};
use crate::database::Database;
use crate::dns::Dns;
use crate::edges::Edges;
use crate::fault_proxy::{FaultProxy, Weather};
use crate::front::Front;
use crate::keyraft::Keyraft;
use crate::visitor::{ADMINISTRATOR, PASSWORD, Visitor};
use node::Node;

/// What all nodes are called in public.
const PUBLIC: &str = "http://localhost:8080";
/// The file that says how far a node's clock is off.
const CLOCK: &str = "clock";
/// Waiting longer than this means that something is wrong, however busy the machine.
const LATEST: Duration = Duration::from_mins(3);

/// When the silence of a node counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Silence {
    /// As it does by default: rows about failover.
    Usual,
    /// Some times later, so that a busy machine is not taken for a dead one.
    Late,
}

/// What nodes a test wants.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "what a test wants besides the nodes, each by itself")]
pub struct Setup {
    /// How many form the cluster.
    pub count: usize,
    /// How many more there may be later; they do not run at first.
    pub spare: usize,
    /// Whether there is a proxy on every way between them.
    pub edges: bool,
    /// Whether there is a network on the way to the database that fails on demand, each node's by itself.
    pub weather: bool,
    /// Whether nodes find each other by DNS, of a server that answers as it is told: see [`Nodes::dns`].
    pub dns: bool,
    /// Whether the nodes' clocks can be set: see [`Nodes::step_clock`].
    pub clocks: bool,
    /// The host at which the nodes reach each other.
    pub peer_host: &'static str,
    /// When silence counts.
    pub silence: Silence,
    /// Further settings of all nodes.
    pub settings: Vec<(String, String)>,
}

impl Setup {
    /// Three nodes, patient ones, with nothing between them.
    pub fn three() -> Self {
        Self {
            count: 3,
            spare: 0,
            edges: false,
            weather: false,
            dns: false,
            clocks: false,
            peer_host: "127.0.0.1",
            silence: Silence::Late,
            settings: Vec::new(),
        }
    }

    /// With a further setting.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.settings.push((name.to_owned(), value.to_owned()));
        self
    }
}

/// The nodes and their database.
#[derive(Debug)]
pub struct Nodes {
    members: Vec<Node>,
    /// Those of them that are not spare.
    count: usize,
    http: Client,
    /// One for each node, or none.
    proxies: Vec<FaultProxy>,
    dns: Option<Dns>,
    edges: Option<Edges>,
    public: String,
    database: Database,
}

impl Nodes {
    /// Starts so many nodes at once and waits until all are ready; `None` where there is no PostgreSQL.
    ///
    /// # Errors
    /// One does not start; the error carries its log.
    pub async fn start(binary: &str, count: usize) -> Result<Option<Self>> {
        Self::start_as(binary, &Setup { count, ..Setup::three() }).await
    }

    /// As [`Nodes::start`], with a network on the way to the database that fails on demand.
    ///
    /// # Errors
    /// As [`Nodes::start`].
    pub async fn start_behind_proxy(binary: &str, count: usize) -> Result<Option<Self>> {
        Self::start_as(binary, &Setup { count, weather: true, ..Setup::three() }).await
    }

    /// Starts nodes as they are wanted and waits until all are ready; `None` where there is no PostgreSQL.
    ///
    /// # Errors
    /// One does not start; the error carries its log.
    pub async fn start_as(binary: &str, setup: &Setup) -> Result<Option<Self>> {
        let Some(database) = Database::of_this_test()? else { return Ok(None) };
        let all = setup.count + setup.spare;
        let mut proxies = Vec::new();
        for _ in 0..if setup.weather { all } else { 0 } {
            proxies.push(FaultProxy::start(database.upstream()).await?);
        }
        let url =
            |place| proxies.get(place).map_or_else(|| database.url(), |proxy| database.url_through(proxy));
        // For the others, for people and for health.
        let free = free_ports(3 * all)?;
        let (ports, doors) = free.split_at(all);
        let edges = if setup.edges { Some(Edges::start(ports).await?) } else { None };
        let reached = |place: usize| edges.as_ref().map_or(ports[place], |edges| edges.port(place));
        let peers: Vec<String> =
            (0..ports.len()).map(|place| format!("{}:{}", setup.peer_host, reached(place))).collect();
        let dns = if setup.dns { Some(Dns::start(&ports[..setup.count]).await?) } else { None };
        let mut members: Vec<Node> = (0..ports.len())
            .map(|place| {
                let ports = (ports[place], doors[2 * place], doors[2 * place + 1]);
                Node::new(binary, (place, ports), &peers, &url(place), setup)
            })
            .collect::<Result<_>>()?;
        if let Some(dns) = &dns {
            for node in &mut members {
                node.ask(dns);
            }
        }
        members[..setup.count].iter_mut().try_for_each(Node::start)?;
        let http = Client::builder().timeout(Duration::from_secs(15)).build()?;
        let hostname = setup.settings.iter().find(|(name, _)| name == "KC_HOSTNAME");
        let public = hostname.map_or(PUBLIC, |(_, url)| url).to_owned();
        let mut nodes = Self { members, count: setup.count, http, proxies, dns, edges, public, database };
        for place in 0..setup.count {
            nodes.tell_edges(place);
        }
        for place in 0..setup.count {
            nodes.ready(place).await?;
        }
        Ok(Some(nodes))
    }

    fn tell_edges(&self, place: usize) {
        if let (Some(edges), Some(child)) = (&self.edges, &self.members[place].child) {
            edges.is_process(place, child.id());
        }
    }

    /// The ways between the nodes.
    ///
    /// # Panics
    /// There is no proxy on them.
    pub fn edges(&self) -> &Edges {
        self.edges.as_ref().expect("there are proxies")
    }

    /// Their database.
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Changes what all nodes meet on the way to their database.
    ///
    /// # Panics
    /// There is nothing on the way.
    pub fn weather(&self, weather: Weather) {
        (0..self.members.len()).for_each(|place| self.weather_at(place, weather));
    }

    /// Changes what one node meets on the way to the database.
    ///
    /// # Panics
    /// There is nothing on the way.
    pub fn weather_at(&self, place: usize, weather: Weather) {
        self.proxies[place].set(weather);
    }

    /// The DNS server that the nodes ask for each other.
    ///
    /// # Panics
    /// They do not ask any.
    pub fn dns(&self) -> &Dns {
        self.dns.as_ref().expect("there is a DNS server")
    }

    /// A node as the server that it is.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub fn server(&self, place: usize) -> Result<Keyraft> {
        Keyraft::of_this_test(&self.members[place].url, &self.public, (ADMINISTRATOR, PASSWORD))
    }

    /// The server that all nodes are together, as the world reaches it: `KC_HOSTNAME` among their settings.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub fn in_public(&self) -> Result<Keyraft> {
        Keyraft::of_this_test(&self.public, &self.public, (ADMINISTRATOR, PASSWORD))
    }

    /// Has what stands in front lead to a node.
    ///
    /// # Errors
    /// Never: a node has a port.
    pub fn lead(&self, front: &Front, place: usize) -> Result<()> {
        let port = self.members[place].url.rsplit(':').next().and_then(|port| port.parse().ok());
        front.lead_to(port.context("a node's address ends with its port")?);
        Ok(())
    }

    /// How many there were at first.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Waits until a node says that it is ready.
    ///
    /// # Errors
    /// It is not ready in time; the error carries its log.
    pub async fn ready(&mut self, place: usize) -> Result<()> {
        let began = Instant::now();
        while began.elapsed() < LATEST {
            for node in self.members.iter_mut().filter(|node| node.runs) {
                node.child()?.still_runs().with_context(|| format!("{} ended by itself", node.name))?;
            }
            let node = &self.members[place];
            if self.http.get(&node.health).send().await.is_ok_and(|answer| answer.status().is_success()) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let node = &self.members[place];
        bail!("{} is not ready:\n{}", node.name, self.end_of_log(place))
    }

    /// Ends a node without warning.
    ///
    /// # Errors
    /// What the kernel refuses.
    pub fn kill(&mut self, place: usize) -> Result<()> {
        self.members[place].runs = false;
        self.members[place].child()?.kill()
    }

    /// Asks a node to stop and waits until it has.
    ///
    /// # Errors
    /// It does not end in time.
    pub async fn terminate(&mut self, place: usize) -> Result<()> {
        self.members[place].runs = false;
        self.members[place].child()?.terminate().await
    }

    /// Starts a node that was ended, or that never ran.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn start_again(&mut self, place: usize) -> Result<()> {
        self.members[place].start()?;
        self.tell_edges(place);
        Ok(())
    }

    /// Has a node stand still, or go on.
    ///
    /// # Errors
    /// What the kernel refuses.
    pub fn freeze(&mut self, place: usize, still: bool) -> Result<()> {
        self.members[place].child()?.freeze(still)
    }

    /// Waits until a node has ended by itself, and says what it wrote last.
    ///
    /// # Errors
    /// It goes on.
    pub async fn until_ended(&mut self, place: usize) -> Result<String> {
        let began = Instant::now();
        while !self.members[place].child()?.has_ended()? {
            if began.elapsed() > LATEST {
                bail!("{} does not end:\n{}", self.members[place].name, self.end_of_log(place));
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        self.members[place].runs = false;
        Ok(self.end_of_log(place))
    }

    /// Changes a setting of a node, from its next start on.
    pub fn set(&mut self, place: usize, name: &str, value: &str) {
        self.members[place].command.env(name, value);
    }

    /// Takes a setting of a node away, from its next start on.
    pub fn unset(&mut self, place: usize, name: &str) {
        self.members[place].command.env_remove(name);
    }

    /// A setting of a node, where it has been told one.
    pub fn setting(&self, place: usize, name: &str) -> Option<String> {
        let mut settings = self.members[place].command.get_envs().filter(|(known, _)| *known == name);
        settings.next().and_then(|(_, value)| Some(value?.to_str()?.to_owned()))
    }

    /// Has a node listen elsewhere, from its next start on; where.
    ///
    /// # Errors
    /// No port is free.
    pub fn move_to_another_port(&mut self, place: usize) -> Result<String> {
        let port = free_port()?;
        self.set(place, "KEYRAFT_CLUSTER_PORT", &port.to_string());
        self.set(place, "KEYRAFT_CLUSTER_ADVERTISE", &format!("127.0.0.1:{port}"));
        Ok(format!("127.0.0.1:{port}"))
    }

    /// Has a node's wall clock be so many milliseconds off, from now on.
    ///
    /// # Errors
    /// What the file system refuses.
    pub fn step_clock(&self, place: usize, millis: i64) -> Result<()> {
        let (file, part) = (self.folder(place).join(CLOCK), self.folder(place).join("clock.part"));
        std::fs::write(&part, millis.to_string())?;
        Ok(std::fs::rename(part, file)?)
    }

    /// The name of a node.
    pub fn name(&self, place: usize) -> &str {
        &self.members[place].name
    }

    /// Where a node keeps what it holds of the cluster.
    pub fn data(&self, place: usize) -> PathBuf {
        self.members[place].data.join("cluster")
    }

    /// A folder of a node's own, which goes away with it.
    pub fn folder(&self, place: usize) -> &Path {
        &self.members[place].folder
    }

    /// Where a node listens for the others.
    ///
    /// # Panics
    /// Never: it was told.
    pub fn cluster_port(&self, place: usize) -> u16 {
        let port = self.setting(place, "KEYRAFT_CLUSTER_PORT").and_then(|port| port.parse().ok());
        port.expect("a node was told its port")
    }

    /// A node's process.
    ///
    /// # Errors
    /// It never ran.
    pub fn process(&mut self, place: usize) -> Result<u32> {
        Ok(self.members[place].child()?.id())
    }

    /// Ends a node without warning, unless it has ended by itself.
    ///
    /// # Errors
    /// What the kernel refuses.
    pub fn kill_if_running(&mut self, place: usize) -> Result<()> {
        self.members[place].runs = false;
        let child = self.members[place].child()?;
        if child.has_ended()? { Ok(()) } else { child.kill() }
    }

    /// Waits until a node answers at its health port, whatever it says.
    ///
    /// # Errors
    /// It does not in time.
    pub async fn alive(&self, place: usize) -> Result<()> {
        let began = Instant::now();
        while self.http.get(&self.members[place].health).send().await.is_err() {
            if began.elapsed() > LATEST {
                bail!("{} does not answer:\n{}", self.name(place), self.end_of_log(place));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    /// Whether a node says that it is ready.
    pub async fn is_ready(&self, place: usize) -> bool {
        let asked = self.http.get(&self.members[place].health).send().await;
        asked.is_ok_and(|answer| answer.status().is_success())
    }

    fn end_of_log(&self, place: usize) -> String {
        self.members[place].child.as_ref().map(Child::log).unwrap_or_default()
    }

    /// Takes away what a node that was ended holds of the cluster.
    ///
    /// # Errors
    /// What the file system refuses.
    pub fn wipe(&self, place: usize) -> Result<()> {
        Ok(std::fs::remove_dir_all(self.data(place))?)
    }

    /// What `keyraft cluster …` says on the machine of a node.
    ///
    /// # Errors
    /// It fails, with what it says.
    pub fn command(&self, place: usize, arguments: &[&str]) -> Result<String> {
        let node = &self.members[place];
        let mut command = Command::new(node.command.get_program());
        for (name, value) in node.command.get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let said = command.arg("cluster").args(arguments).output()?;
        if !said.status.success() {
            bail!("{}", String::from_utf8_lossy(&said.stderr));
        }
        Ok(String::from_utf8(said.stdout)?)
    }

    /// As [`Nodes::command`], as soon as the node can be asked.
    ///
    /// # Errors
    /// It cannot be asked in time, or refuses.
    pub async fn until_said(&self, place: usize, arguments: &[&str]) -> Result<String> {
        let began = Instant::now();
        loop {
            match self.command(place, arguments) {
                Err(_) if began.elapsed() < LATEST => tokio::time::sleep(Duration::from_millis(100)).await,
                said => return said,
            }
        }
    }

    /// The cluster as a node that runs tells it.
    ///
    /// # Errors
    /// The node does not answer.
    pub fn status(&self, place: usize) -> Result<Value> {
        Ok(serde_json::from_str(&self.command(place, &["status", "--json"])?)?)
    }

    /// Waits until the status as a node tells it is as it should be.
    ///
    /// # Errors
    /// It does not become so in time.
    pub async fn until(&self, place: usize, what: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
        let began = Instant::now();
        let mut last = Value::Null;
        while began.elapsed() < LATEST {
            if let Ok(status) = self.status(place) {
                if is_so(&status) {
                    return Ok(status);
                }
                last = status;
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        bail!("{what}: not in {LATEST:?}: {last:#}\n{}", self.end_of_log(place))
    }

    /// The place of the leader, as the first node that runs knows it.
    ///
    /// # Errors
    /// No node knows one.
    pub async fn leader(&self) -> Result<usize> {
        let asked = self.members.iter().position(|node| node.runs).context("no node runs")?;
        let status = self.until(asked, "a leader is known", |status| status["leader"].is_string()).await?;
        let name = status["leader"].as_str().unwrap_or_default();
        self.members.iter().position(|node| node.name == name).context("the leader is no node of this test")
    }

    /// A client of these nodes that outlives changes to them.
    pub fn client(&self) -> Visitor {
        let of = |part: fn(&Node) -> &String| self.members.iter().map(part).cloned().collect();
        Visitor { http: self.http.clone(), urls: of(|node| &node.url), healths: of(|node| &node.health) }
    }

    /// What a node tells of itself in numbers.
    ///
    /// # Errors
    /// It does not answer.
    pub async fn metrics(&self, place: usize) -> Result<String> {
        let url = self.members[place].health.replace("/health/ready", "/metrics");
        Ok(self.http.get(url).send().await?.error_for_status()?.text().await?)
    }

    /// The administrator signs in at a node; the refresh token, or the status of the answer.
    ///
    /// # Errors
    /// The node cannot be reached.
    pub async fn sign_in(&self, place: usize) -> Result<std::result::Result<String, u16>> {
        self.client().sign_in(place).await
    }

    /// Uses a refresh token at a node; a new one, or the status of the answer.
    ///
    /// # Errors
    /// The node cannot be reached.
    pub async fn refresh(&self, place: usize, token: &str) -> Result<std::result::Result<String, u16>> {
        self.client().refresh(place, token).await
    }

    /// Everything that a node has written.
    pub fn log(&self, place: usize) -> String {
        self.members[place].child.as_ref().map(Child::whole_log).unwrap_or_default()
    }
}
