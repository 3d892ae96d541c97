//! The test suites, their parts, and the programs that each needs.

use clap::ValueEnum;

use super::tiers::Tier;
use crate::needs::{self, Prerequisite};

/// A test suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Suite {
    /// The crates' own tests, including the store on every database and the simulated cluster.
    Unit,
    /// The server over HTTP, on SQLite and on PostgreSQL.
    E2e,
    /// Three server processes under faults.
    Cluster,
    /// A rolling upgrade from the last release, and back (slow: it builds that release once).
    Upgrade,
    /// A move from a recorded Keycloak, and with `--full` from live ones.
    Migration,
    /// Responses recorded from Keycloak.
    Parity,
    /// A real browser.
    Browser,
    /// Third-party client libraries.
    Clients,
    /// Every SQL statement through the grammar of CockroachDB.
    Cockroach,
    /// Injected bugs, each of which a test must find (slow).
    Bugs,
    /// The chart on a real Kubernetes (slow).
    Helm,
}

/// One suite on one database.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) name: &'static str,
    pub(super) suite: Suite,
    /// Its value of `KEYRAFT_TEST_DB`, if it needs a database server.
    pub(super) database: Option<&'static str>,
}

/// All parts, those that fail fastest first.
pub(super) static PARTS: [Part; 20] = [
    Part::new("unit", Suite::Unit, None),
    Part::new("cockroach", Suite::Cockroach, None),
    Part::new("store-crdb", Suite::Unit, Some("crdb")),
    Part::new("e2e", Suite::E2e, None),
    Part::new("e2e-pg", Suite::E2e, Some("pg")),
    Part::new("e2e-crdb", Suite::E2e, Some("crdb")),
    Part::new("e2e-pgbouncer-session", Suite::E2e, Some("pgbouncer-session")),
    Part::new("e2e-pgbouncer-transaction", Suite::E2e, Some("pgbouncer-transaction")),
    Part::new("e2e-crdb-proxy", Suite::E2e, Some("crdb-proxy")),
    Part::new("cluster", Suite::Cluster, Some("pg")),
    Part::new("cluster-evicted", Suite::Cluster, Some("pg")),
    Part::new("cluster-crdb", Suite::Cluster, Some("crdb")),
    Part::new("parity", Suite::Parity, None),
    Part::new("parity-cluster", Suite::Parity, Some("pg")),
    Part::new("browser", Suite::Browser, None),
    Part::new("clients", Suite::Clients, None),
    Part::new("migration", Suite::Migration, Some("pg")),
    Part::new("upgrade", Suite::Upgrade, Some("pg")),
    Part::new("bugs", Suite::Bugs, None),
    Part::new("helm", Suite::Helm, None),
];

impl Part {
    const fn new(name: &'static str, suite: Suite, database: Option<&'static str>) -> Self {
        Self { name, suite, database }
    }

    /// Whether it runs the e2e suite again, on a database server.
    pub(super) fn is_e2e_repeat(&self) -> bool {
        self.suite == Suite::E2e && self.database.is_some()
    }

    /// Whether its nodes evict every idle session.
    pub(super) fn evicts_everything(&self) -> bool {
        self.name == "cluster-evicted"
    }

    /// Whether it runs on the CockroachDB that `KEYRAFT_TEST_CRDB_URL` names.
    pub(super) fn needs_cockroach(&self) -> bool {
        self.database == Some("crdb")
    }

    /// Whether it has the tests inside libraries and binaries, and those of every crate.
    pub(super) fn has_all_crates(&self) -> bool {
        self.suite == Suite::Unit && !self.needs_cockroach()
    }

    /// Returns the name of its table in `tests/tiers.toml`. A real CockroachDB runs what PostgreSQL runs.
    pub(super) fn table(&self) -> &'static str {
        match (self.suite, self.needs_cockroach()) {
            (Suite::E2e, true) => "e2e-pg",
            (Suite::Cluster, true) => "cluster",
            _ => self.name,
        }
    }

    /// Returns the names of its Cargo test targets. The unit suite also has the tests of libraries and binaries.
    pub(super) fn targets(&self) -> &'static [&'static str] {
        match self.suite {
            Suite::Unit if self.needs_cockroach() => &["integration"],
            Suite::Unit => &["integration", "features"],
            Suite::E2e => &["e2e"],
            Suite::Cluster | Suite::Upgrade | Suite::Migration => &["cluster"],
            Suite::Parity => &["parity"],
            Suite::Browser => &["browser"],
            Suite::Clients => &["clients"],
            Suite::Cockroach | Suite::Bugs | Suite::Helm => &[],
        }
    }

    /// Whether a test of its targets is its own. The upgrade and migration suites are modules of the cluster suite's target.
    pub(super) fn includes(&self, test: &str) -> bool {
        let owner = match test.split_once("::") {
            Some(("upgrade", _)) => Suite::Upgrade,
            Some(("migration", _)) => Suite::Migration,
            _ => Suite::Cluster,
        };
        self.targets() != ["cluster"] || self.suite == owner
    }

    /// Returns the program, other than PostgreSQL, without which none of its tests can run.
    pub(super) fn essential(&self) -> Option<&'static Prerequisite> {
        match self.suite {
            Suite::Cockroach => Some(&needs::GO),
            Suite::Helm => Some(&needs::PYTHON),
            Suite::Browser => Some(&needs::CHROMIUM),
            Suite::E2e | Suite::Cluster if self.needs_cockroach() => Some(&needs::PSQL),
            _ => {
                self.database.filter(|database| database.starts_with("pgbouncer")).map(|_| &needs::PGBOUNCER)
            }
        }
    }

    /// Returns the programs that its tests up to `tier` use. A test skips itself if its program is missing.
    pub(super) fn prerequisites(&self, tier: Tier, full: bool) -> Vec<&'static Prerequisite> {
        use needs::{
            APACHE, CHROMIUM, CURL, DATEFUDGE, DIRECTORY_SERVERS, DNSMASQ, GO, JAVA, JDK, KERBEROS, NGINX,
            NODE, OPENLDAP, PGBOUNCER, POSTGRES, PROMTOOL, PROXIES, PSQL, PYTHON, SAML_SERVERS, XMLSEC,
        };
        let [quick, beyond_quick, with_full]: [&[&Prerequisite]; 3] = match (self.suite, self.database) {
            (Suite::Unit, Some("crdb")) => [&[], &[], &[]],
            (Suite::E2e, Some("crdb")) => [&[&PSQL, &OPENLDAP, &CURL], &[], &[]],
            (Suite::Cluster, Some("crdb")) => [&[&PSQL, &OPENLDAP, &CHROMIUM, &PYTHON, &XMLSEC], &[], &[]],
            // CI runs `helm/check`, which needs promtool, after the quick tier.
            (Suite::Unit, _) => {
                [&[&POSTGRES, &OPENLDAP, &PROMTOOL], &[], &[&DIRECTORY_SERVERS, &KERBEROS, &JDK]]
            }
            (Suite::E2e, None) => [&[&OPENLDAP, &CURL], &[&POSTGRES], &[&DIRECTORY_SERVERS, &KERBEROS]],
            (Suite::E2e, Some(_)) => [&[&POSTGRES, &PGBOUNCER, &OPENLDAP, &CURL], &[], &[]],
            (Suite::Cluster, _) => [&[&POSTGRES, &OPENLDAP, &CHROMIUM, &PYTHON, &XMLSEC], &[], &[]],
            (Suite::Upgrade, _) => [&[&POSTGRES], &[], &[]],
            (Suite::Migration, _) => {
                [&[&POSTGRES, &PYTHON, &DATEFUDGE], &[], &[&JAVA, &NODE, &CHROMIUM, &SAML_SERVERS, &OPENLDAP]]
            }
            (Suite::Parity, None) => [&[&OPENLDAP], &[], &[]],
            (Suite::Parity, Some(_)) => [&[&POSTGRES, &OPENLDAP], &[], &[]],
            (Suite::Browser, _) => [&[&CHROMIUM, &NODE, &OPENLDAP], &[], &[&JAVA, &DNSMASQ]],
            (Suite::Clients, _) => [
                &[&NODE, &CHROMIUM, &APACHE, &NGINX, &PYTHON, &XMLSEC, &GO, &CURL],
                &[],
                &[&JAVA, &SAML_SERVERS, &PROXIES],
            ],
            (Suite::Cockroach | Suite::Helm | Suite::Bugs, _) => {
                return self.essential().into_iter().collect();
            }
        };
        [quick, if tier > Tier::Quick { beyond_quick } else { &[] }, if full { with_full } else { &[] }]
            .concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        command::{cargo, output},
        test::tiers::Tiers,
    };

    #[test]
    fn upgrade_and_migration_tests_run_only_in_their_own_parts() {
        let parts_of = |test| {
            let parts = PARTS.iter().filter(|part| part.targets() == ["cluster"] && part.includes(test));
            parts.map(|part| part.name).collect::<Vec<_>>()
        };

        assert_eq!(parts_of("upgrade::a"), ["upgrade"]);
        assert_eq!(parts_of("migration::a"), ["migration"]);
        assert_eq!(parts_of("login::a"), ["cluster", "cluster-evicted", "cluster-crdb"]);
    }

    #[test]
    fn every_test_target_belongs_to_a_suite() {
        let metadata = output(&mut cargo(["metadata", "--no-deps", "--format-version", "1"])).unwrap();
        let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap();
        let packages = metadata["packages"].as_array().unwrap();
        let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());
        let tiers = Tiers::read().unwrap();

        for target in targets.filter(|target| target["kind"][0] == "test") {
            let name = target["name"].as_str().unwrap();
            let is_run = PARTS.iter().any(|part| {
                part.targets().contains(&name) || tiers.of(part).reduced_target(Tier::Quick) == Some(name)
            });
            assert!(is_run, "no suite runs the test target {name}; move it into tests/integration");
        }
    }
}
