//! Several servers that form one cluster over one PostgreSQL, each a process of its own.

mod node;

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, Result, bail};
use reqwest::Client;
use serde_json::Value;

use self::node::Node;
use crate::{
    Wait,
    child::Child,
    database::Database,
    dns::Dns,
    edges::Edges,
    fault_proxy::{Condition, FaultProxy},
    front::LoadBalancer,
    keyraft::Keyraft,
    not_yet,
    ports::free_port,
    ready_if,
    visitor::{ADMINISTRATOR, ClusterClient, PASSWORD},
};

/// The public URL of all nodes.
const PUBLIC: &str = "http://localhost:8080";
/// The file that holds a node's clock offset.
const CLOCK: &str = "clock";

/// Begins a wait that is long enough for a cluster to form, however busy the machine.
fn cluster_wait() -> Wait {
    Wait::timeouts(3).every(Duration::from_millis(100))
}

/// The speed of failure detection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Silence {
    /// The default timeouts, for failover tests.
    Usual,
    /// Longer timeouts, so that a busy machine is not taken for a dead node.
    Late,
}

/// The cluster configuration of a test.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "what a test wants besides the nodes, each by itself")]
pub struct Setup {
    /// The number of initial nodes.
    pub count: usize,
    /// The number of spare nodes, which are not started at first.
    pub spare: usize,
    /// Whether there is a proxy on every link between nodes.
    pub edges: bool,
    /// Whether each node reaches the database through its own fault proxy.
    pub weather: bool,
    /// Whether nodes find each other through a controllable DNS server: see [`Nodes::dns`].
    pub dns: bool,
    /// Whether the nodes' clocks can be set: see [`Nodes::step_clock`].
    pub clocks: bool,
    /// The host at which the nodes reach each other.
    pub peer_host: &'static str,
    /// The speed of failure detection.
    pub silence: Silence,
    /// Further settings of all nodes.
    pub settings: Vec<(String, String)>,
}

impl Setup {
    /// Three nodes with long timeouts and no proxies.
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
    /// Starts `count` nodes at once and waits until all are ready; `None` without PostgreSQL.
    ///
    /// # Errors
    /// One does not start; the error carries its log.
    pub async fn start(binary: &str, count: usize) -> Result<Option<Self>> {
        Self::start_as(binary, &Setup { count, ..Setup::three() }).await
    }

    /// Like [`Nodes::start`], with fault proxies in front of the database.
    ///
    /// # Errors
    /// As [`Nodes::start`].
    pub async fn start_behind_proxy(binary: &str, count: usize) -> Result<Option<Self>> {
        Self::start_as(binary, &Setup { count, weather: true, ..Setup::three() }).await
    }

    /// Starts the configured nodes and waits until all are ready; `None` without PostgreSQL.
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
        // Cluster, HTTP and management ports.
        let free = (0..3 * all).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let (ports, http_ports) = free.split_at(all);
        let edges = if setup.edges { Some(Edges::start(ports).await?) } else { None };
        let reached = |place: usize| edges.as_ref().map_or(ports[place], |edges| edges.port(place));
        let peers: Vec<String> =
            (0..ports.len()).map(|place| format!("{}:{}", setup.peer_host, reached(place))).collect();
        let dns = if setup.dns { Some(Dns::start(&ports[..setup.count]).await?) } else { None };
        let mut members: Vec<Node> = (0..ports.len())
            .map(|place| {
                let ports = (ports[place], http_ports[2 * place], http_ports[2 * place + 1]);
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
            nodes.register_process(place);
        }
        for place in 0..setup.count {
            nodes.ready(place).await?;
        }
        Ok(Some(nodes))
    }

    fn register_process(&self, place: usize) {
        if let (Some(edges), Some(child)) = (&self.edges, &self.members[place].child) {
            edges.set_process(place, child.id());
        }
    }

    /// Returns the links between the nodes.
    ///
    /// # Panics
    /// The links have no proxies.
    pub fn edges(&self) -> &Edges {
        self.edges.as_ref().expect("there are proxies")
    }

    /// Their database.
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Sets the condition of all nodes' database connections.
    ///
    /// # Panics
    /// There are no fault proxies.
    pub fn set_database_condition(&self, weather: Condition) {
        (0..self.members.len()).for_each(|place| self.set_database_condition_at(place, weather));
    }

    /// Sets the condition of one node's database connections.
    ///
    /// # Panics
    /// There are no fault proxies.
    pub fn set_database_condition_at(&self, place: usize, weather: Condition) {
        self.proxies[place].set(weather);
    }

    /// Returns the DNS server used for peer discovery.
    ///
    /// # Panics
    /// The nodes do not use DNS.
    pub fn dns(&self) -> &Dns {
        self.dns.as_ref().expect("there is a DNS server")
    }

    /// Returns a handle for one node's server.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub fn server(&self, place: usize) -> Result<Keyraft> {
        Keyraft::of_this_test(&self.members[place].url, &self.public, (ADMINISTRATOR, PASSWORD))
    }

    /// Returns a handle for the whole cluster at its public URL, `KC_HOSTNAME`.
    ///
    /// # Errors
    /// There is no HTTP client.
    pub fn in_public(&self) -> Result<Keyraft> {
        Keyraft::of_this_test(&self.public, &self.public, (ADMINISTRATOR, PASSWORD))
    }

    /// Points the load balancer at a node.
    ///
    /// # Errors
    /// Never: a node has a port.
    pub fn lead(&self, front: &LoadBalancer, place: usize) -> Result<()> {
        let port = self.members[place].url.rsplit(':').next().and_then(|port| port.parse().ok());
        front.lead_to(port.context("a node's address ends with its port")?);
        Ok(())
    }

    /// Returns the number of initial nodes.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Waits until a node reports that it is ready.
    ///
    /// # Errors
    /// It is not ready in time; the error carries its log.
    pub async fn ready(&mut self, place: usize) -> Result<()> {
        let ready = cluster_wait().until(async || {
            for node in self.members.iter_mut().filter(|node| node.runs) {
                node.child()?.still_runs().with_context(|| format!("{} ended by itself", node.name))?;
            }
            let status = self.http.get(&self.members[place].health).send().await.map_err(not_yet)?.status();
            ready_if!(status.is_success(), "{status}")
        });
        ready.await.with_context(|| format!("{} is not ready:\n{}", self.name(place), self.end_of_log(place)))
    }

    /// Kills a node.
    ///
    /// # Errors
    /// An operating system error.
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

    /// Asks several nodes to stop at the same time, and waits until they have.
    ///
    /// # Errors
    /// One does not end in time.
    pub async fn terminate_together(&mut self, places: &[usize]) -> Result<()> {
        for place in places {
            self.members[*place].child()?.ask_to_end();
        }
        for place in places {
            self.until_ended(*place).await?;
            self.members[*place].runs = false;
        }
        Ok(())
    }

    /// Starts a node that was ended, or that never ran.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn start_again(&mut self, place: usize) -> Result<()> {
        self.members[place].start()?;
        self.register_process(place);
        Ok(())
    }

    /// Pauses or resumes a node.
    ///
    /// # Errors
    /// An operating system error.
    pub fn freeze(&mut self, place: usize, still: bool) -> Result<()> {
        self.members[place].child()?.freeze(still)
    }

    /// Waits until a node exits by itself, and returns the end of its log.
    ///
    /// # Errors
    /// It keeps running.
    pub async fn until_ended(&mut self, place: usize) -> Result<String> {
        cluster_wait()
            .until(async || ready_if!(self.members[place].child()?.has_ended()?, "it still runs"))
            .await
            .with_context(|| format!("{} does not end:\n{}", self.name(place), self.end_of_log(place)))?;
        self.members[place].runs = false;
        Ok(self.end_of_log(place))
    }

    /// Changes a setting of a node, from its next start on.
    pub fn set(&mut self, place: usize, name: &str, value: &str) {
        self.members[place].command.env(name, value);
    }

    /// Changes a node's program, from its next start on.
    pub fn set_binary(&mut self, place: usize, binary: &str) {
        let node = &mut self.members[place];
        let mut command = with_settings_of(node, OsStr::new(binary));
        command.args(node.command.get_args()).current_dir(&node.folder);
        node.command = command;
    }

    /// Adds an argument of `start` to a node, from its next start on.
    pub fn add_argument(&mut self, place: usize, argument: &str) {
        self.members[place].command.arg(argument);
    }

    /// Takes a setting of a node away, from its next start on.
    pub fn unset(&mut self, place: usize, name: &str) {
        self.members[place].command.env_remove(name);
    }

    /// Returns a setting of a node, if set.
    pub fn setting(&self, place: usize, name: &str) -> Option<String> {
        let mut settings = self.members[place].command.get_envs().filter(|(known, _)| *known == name);
        settings.next().and_then(|(_, value)| Some(value?.to_str()?.to_owned()))
    }

    /// Assigns a node another cluster port from its next start on, and returns the new address.
    ///
    /// # Errors
    /// No port is free.
    pub fn move_to_another_port(&mut self, place: usize) -> Result<String> {
        let port = free_port()?;
        self.set(place, "KEYRAFT_CLUSTER_PORT", &port.to_string());
        self.set(place, "KEYRAFT_CLUSTER_ADVERTISE", &format!("127.0.0.1:{port}"));
        Ok(format!("127.0.0.1:{port}"))
    }

    /// Offsets a node's wall clock by this many milliseconds.
    ///
    /// # Errors
    /// A file system error.
    pub fn step_clock(&self, place: usize, millis: i64) -> Result<()> {
        let file = self.folder(place).join(CLOCK);
        let part = self.folder(place).join("clock.part");
        std::fs::write(&part, millis.to_string())?;
        Ok(std::fs::rename(part, file)?)
    }

    /// The name of a node.
    pub fn name(&self, place: usize) -> &str {
        &self.members[place].name
    }

    /// Returns a node's cluster data folder.
    pub fn data(&self, place: usize) -> PathBuf {
        self.members[place].data.join("cluster")
    }

    /// A folder of a node's own, which goes away with it.
    pub fn folder(&self, place: usize) -> &Path {
        &self.members[place].folder
    }

    /// Returns a node's cluster port.
    ///
    /// # Panics
    /// Never: the port is always set.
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

    /// Kills a node unless it has exited.
    ///
    /// # Errors
    /// An operating system error.
    pub fn kill_if_running(&mut self, place: usize) -> Result<()> {
        self.members[place].runs = false;
        let child = self.members[place].child()?;
        if child.has_ended()? { Ok(()) } else { child.kill() }
    }

    /// Waits until a node responds on its health port, with any status.
    ///
    /// # Errors
    /// It does not in time.
    pub async fn alive(&self, place: usize) -> Result<()> {
        cluster_wait()
            .every(Duration::from_millis(20))
            .until(async || {
                self.http.get(&self.members[place].health).send().await.map(drop).map_err(not_yet)
            })
            .await
            .with_context(|| format!("{} does not answer:\n{}", self.name(place), self.end_of_log(place)))
    }

    /// Whether a node reports that it is ready.
    pub async fn is_ready(&self, place: usize) -> bool {
        let asked = self.http.get(&self.members[place].health).send().await;
        asked.is_ok_and(|answer| answer.status().is_success())
    }

    fn end_of_log(&self, place: usize) -> String {
        self.members[place].child.as_ref().map_or_default(Child::log)
    }

    /// Deletes the cluster data of a stopped node.
    ///
    /// # Errors
    /// A file system error.
    pub fn wipe(&self, place: usize) -> Result<()> {
        Ok(std::fs::remove_dir_all(self.data(place))?)
    }

    /// Runs `keyraft cluster …` with a node's settings and returns its output.
    ///
    /// # Errors
    /// The command fails; the error carries its output.
    pub fn command(&self, place: usize, arguments: &[&str]) -> Result<String> {
        self.run(place, &[&["cluster"], arguments].concat())
    }

    /// Runs the node's binary with its settings, and returns the output.
    ///
    /// # Errors
    /// The command fails.
    pub fn run(&self, place: usize, arguments: &[&str]) -> Result<String> {
        let node = &self.members[place];
        let said = with_settings_of(node, node.command.get_program()).args(arguments).output()?;
        if !said.status.success() {
            bail!("{}", String::from_utf8_lossy(&said.stderr));
        }
        Ok(String::from_utf8(said.stdout)?)
    }

    /// Returns the findings of `keyraft doctor` with a node's settings, whether or not it found problems.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn doctor(&self, place: usize) -> Result<String> {
        let node = &self.members[place];
        let said = with_settings_of(node, node.command.get_program()).arg("doctor").output()?;
        Ok(String::from_utf8(said.stdout)?)
    }

    /// Returns the nodes that were started and not stopped since.
    pub fn running(&self) -> Vec<usize> {
        (0..self.members.len()).filter(|place| self.members[*place].runs).collect()
    }

    /// Returns the body of a node's readiness check.
    ///
    /// # Errors
    /// It does not answer.
    pub async fn health(&self, place: usize) -> Result<Value> {
        let text = self.http.get(&self.members[place].health).send().await?.text().await?;
        Ok(serde_json::from_str(&text)?)
    }

    /// Like [`Nodes::command`], but retries until the node is reachable.
    ///
    /// # Errors
    /// The node is not reachable in time, or the command fails.
    pub async fn until_said(&self, place: usize, arguments: &[&str]) -> Result<String> {
        cluster_wait().until(async || self.command(place, arguments).map_err(not_yet)).await
    }

    /// Returns the cluster status as a running node reports it.
    ///
    /// # Errors
    /// The node does not answer.
    pub fn status(&self, place: usize) -> Result<Value> {
        Ok(serde_json::from_str(&self.command(place, &["status", "--json"])?)?)
    }

    /// Waits until a node's cluster status satisfies a condition.
    ///
    /// # Errors
    /// It does not become so in time.
    pub async fn until(&self, place: usize, what: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
        cluster_wait()
            .every(Duration::from_millis(300))
            .until(async || {
                let status = self.status(place).map_err(not_yet)?;
                ready_if!(is_so(&status), "{status:#}")?;
                Ok(status)
            })
            .await
            .with_context(|| format!("expected: {what}\n{}", self.end_of_log(place)))
    }

    /// Returns the index of the leader, according to the first running node.
    ///
    /// # Errors
    /// No leader is known.
    pub async fn leader(&self) -> Result<usize> {
        let asked = self.members.iter().position(|node| node.runs).context("no node runs")?;
        let status = self.until(asked, "a leader is known", |status| status["leader"].is_string()).await?;
        let name = status["leader"].as_str().unwrap_or_default();
        self.members.iter().position(|node| node.name == name).context("the leader is no node of this test")
    }

    /// A client of these nodes that outlives changes to them.
    pub fn client(&self) -> ClusterClient {
        let of = |part: fn(&Node) -> &String| self.members.iter().map(part).cloned().collect();
        ClusterClient {
            http: self.http.clone(),
            urls: of(|node| &node.url),
            healths: of(|node| &node.health),
        }
    }

    /// Returns a node's metrics.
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
        self.members[place].child.as_ref().map_or_default(Child::whole_log)
    }
}

/// Returns a command that runs `program` in a node's environment.
fn with_settings_of(node: &Node, program: &OsStr) -> Command {
    let mut command = Command::new(program);
    for (name, value) in node.command.get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command
}
