//! Checks the other nodes: whether their names resolve, which nodes respond, and what prevents them from forming a
//! cluster.

use std::{collections::BTreeMap, time::Duration};

use keyraft_cluster::{Group, Neighbour, Operators, Sight, look_around};
use keyraft_core::seal;

use super::Finding;
use crate::{
    assemble,
    config::Config,
    control::{self, Answer, Question},
    sessions,
};

const ABOUT: &str = "nodes";
/// The time allowed for a node to identify itself, far above the usual time.
const PATIENCE: Duration = Duration::from_secs(3);
/// The clock offset at which nodes give up leadership.
const CLOCK_WRONG_MS: i64 = 2_000;
const CLOCK_DOUBTFUL_MS: i64 = 500;
/// The remaining certificate lifetime, in seconds, below which to warn. Automatic renewal happens much earlier.
const LAST_DAY: i64 = 86_400;

pub(super) async fn look(config: &Config) -> Vec<Finding> {
    if !config.cluster.is_on() {
        return vec![Finding::well(ABOUT, "this node is configured as a single node")];
    }
    let sights = match around(config).await {
        Ok(sights) => sights,
        Err(error) => {
            let remedy = "Set the master key that all nodes share, or matching files in cluster.ca_file, cluster.certificate_file and cluster.key_file.";
            return vec![Finding::wrong(ABOUT, format!("no node certificate: {error:#}"), remedy)];
        }
    };
    let mut findings = judge(&sights, config, crate::commands::offline::now().0 / 1_000);
    findings.extend(status(config).await);
    findings
}

async fn around(config: &Config) -> anyhow::Result<Vec<Sight>> {
    let store = seal::open_away(&assemble::store_settings(config)?).await?;
    let settings = sessions::settings(config, &store, Operators::default())?;
    match settings.group {
        Group::Network(network) => look_around(&network, PATIENCE).await.map_err(anyhow::Error::msg),
        Group::Alone => Ok(Vec::new()),
    }
}

fn judge(sights: &[Sight], config: &Config, now: i64) -> Vec<Finding> {
    let cluster = &config.cluster;
    if sights.is_empty() {
        let what = format!("no IP address was found for {}", cluster.dns_names.join(", "));
        let remedy = "Check that the name is the headless service's, that the service publishes pods that are not ready, and that DNS queries are allowed.";
        return vec![Finding::wrong(ABOUT, what, remedy)];
    }
    let mut findings = Vec::new();
    let mut met: BTreeMap<&str, &Neighbour> = BTreeMap::new();
    for Sight { address, node } in sights {
        match node {
            Ok(node) => _ = met.insert(&node.name, node),
            Err(error) => {
                let remedy = "Check that a node is running there with the same master key and cluster.name, and that firewalls and network policies allow cluster.port.";
                findings.push(Finding::doubtful(ABOUT, format!("{address}: {error}"), remedy));
            }
        }
    }
    findings.extend(met.values().map(|node| judge_one(node, now)));
    let expect = usize::from(cluster.expect.unwrap_or(1));
    if met.len() < expect {
        let what = format!("{} of {expect} nodes respond", met.len());
        findings.push(Finding::wrong(
            ABOUT,
            what,
            "A cluster forms only once all of them can reach each other.",
        ));
    }
    findings
}

fn judge_one(node: &Neighbour, now: i64) -> Finding {
    let Neighbour { name, version, clock_offset_ms: offset, .. } = node;
    if let Some(why) = &node.objection {
        return Finding::wrong(ABOUT, format!("{name}: {why}"), "Nodes may be at most one release apart.");
    }
    let what = format!("{name} responds, version {version}, clock offset {offset} ms");
    if offset.abs() >= CLOCK_DOUBTFUL_MS {
        let remedy =
            "Synchronize both machines with the same time servers; beyond 2 s a node cannot be leader.";
        let finding = if offset.abs() >= CLOCK_WRONG_MS { Finding::wrong } else { Finding::doubtful };
        return finding(ABOUT, what, remedy);
    }
    if node.certificate_until.is_some_and(|until| until - now < LAST_DAY) {
        let what = format!("{name}: its certificate expires within a day");
        return Finding::doubtful(ABOUT, what, "Check its renewal; the node reloads the file automatically.");
    }
    Finding::well(ABOUT, what)
}

/// Returns the running node's view of the cluster; `None` if no node is running.
async fn status(config: &Config) -> Option<Finding> {
    let answer = control::ask(&config.general.data_dir, &Question::Status).await.ok()?;
    let Answer::Status { status, unready } = answer else { return None };
    let summary = status.summary;
    Some(match unready {
        Some(why) => {
            let what = format!("{summary} This node is not ready: {why}");
            Finding::wrong(ABOUT, what, "It becomes ready automatically once the problems above are fixed.")
        }
        None if status.can_lose == 0 && status.nodes.len() > 1 => {
            Finding::doubtful(ABOUT, summary, "Restore the missing nodes before you stop another.")
        }
        None => Finding::well(ABOUT, summary),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        commands::doctor::State,
        config::{Mode, Sources},
    };

    const NOW: i64 = 1_700_000_000;

    fn sight(name: &str, clock_offset_ms: i64, days: i64) -> Sight {
        let certificate_until = Some(NOW + days * LAST_DAY);
        let version = "1.0.0".to_owned();
        let node =
            Neighbour { name: name.to_owned(), version, clock_offset_ms, certificate_until, objection: None };
        Sight { address: format!("{name}:7900"), node: Ok(node) }
    }

    fn states(sights: &[Sight]) -> Vec<State> {
        let environment = [("KEYRAFT_CLUSTER_EXPECT", "3"), ("KEYRAFT_CLUSTER_DNS_NAMES", "nodes")];
        let environment = environment.map(|(name, text)| (name.to_owned(), text.to_owned())).into();
        let config = Config::read(Mode::Dev, &Sources { environment, ..Sources::default() }).config;
        judge(sights, &config, NOW).iter().map(|finding| finding.state).collect()
    }

    #[test]
    fn what_keeps_nodes_apart_is_found() {
        use State::{Doubtful, Well, Wrong};
        let silent = Sight { address: "c:7900".to_owned(), node: Err("refused".to_owned()) };

        assert_eq!(states(&[]), [Wrong], "names that lead nowhere");
        assert_eq!(states(&[sight("a", 0, 9), sight("b", 3, 9), sight("c", -3, 9)]), [Well, Well, Well]);
        assert_eq!(
            states(&[sight("a", 0, 9), sight("b", 700, 9), sight("c", -9_000, 9)]),
            [Well, Doubtful, Wrong]
        );
        assert_eq!(states(&[sight("a", 0, 9), sight("b", 0, 0), silent]), [Doubtful, Well, Doubtful, Wrong]);
    }
}
