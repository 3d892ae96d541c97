//! Checks the database: reachability, product, latency, and this node's privileges.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use keyraft_core::seal;
use keyraft_crypto::{Secret, seal::MasterKeys};
use keyraft_store::{Db, Flavor, data_keys, leases, migrate};

use super::Finding;
use crate::{assemble, config::Config};

const ABOUT: &str = "database";
/// The number of latency samples.
const TIMES: usize = 9;
/// The round-trip time above which to warn. An admin write takes about ten round trips.
const FAR: Duration = Duration::from_millis(20);

pub(super) async fn look(config: &Config) -> Vec<Finding> {
    let Ok(settings) = assemble::store_settings(config) else {
        // The findings about the settings already report the reason.
        return Vec::new();
    };
    let mut findings: Vec<_> = encryption(&settings.url).into_iter().collect();
    match seal::open_as_it_is(&settings).await {
        Ok(db) => {
            findings.extend(examine(&db, config).await);
            db.close().await;
        }
        Err(error) => {
            let remedy = "Check the URL, user and password. For a certificate error, check the CA; for a timeout, check firewalls and network policies.";
            findings.push(Finding::wrong(ABOUT, format!("{:#}", anyhow::Error::from(error)), remedy));
        }
    }
    findings
}

async fn examine(db: &Db, config: &Config) -> Vec<Finding> {
    let kind = match db.flavor() {
        Flavor::Cockroach => "CockroachDB",
        Flavor::Postgres => "PostgreSQL",
        Flavor::Sqlite => "an SQLite file",
    };
    let mut findings = vec![match distance(db).await {
        Ok(far) => judge_distance(kind, far),
        Err(error) => {
            Finding::wrong(ABOUT, format!("{kind}: {error:#}"), "It stopped responding; check its log.")
        }
    }];
    match migrate::plan(db).await {
        Ok(steps) if steps.is_empty() => {
            findings.push(writing(db).await);
            findings.extend(sealing(db, config).await);
        }
        Ok(steps) => {
            let what = format!("{} migration steps are pending", steps.len());
            let remedy =
                "`start` runs them, with a user that may create tables; so does `keyraft db migrate`.";
            findings.push(Finding::doubtful(ABOUT, what, remedy));
        }
        Err(error) => {
            let what = format!("the schema cannot be read: {:#}", anyhow::Error::from(error));
            findings.push(Finding::wrong(
                ABOUT,
                what,
                "Grant this user access to the tables, or set the right schema in db.schema.",
            ));
        }
    }
    findings
}

/// Returns the median round-trip time.
async fn distance(db: &Db) -> anyhow::Result<Duration> {
    let mut times = Vec::with_capacity(TIMES);
    for _ in 0..TIMES {
        let began = Instant::now();
        db.ping().await?;
        times.push(began.elapsed());
    }
    times.sort_unstable();
    Ok(times[TIMES / 2])
}

fn judge_distance(kind: &str, far: Duration) -> Finding {
    let what = format!("{kind}, {:.1} ms round trip", far.as_secs_f64() * 1_000.0);
    if far <= FAR {
        return Finding::well(ABOUT, what);
    }
    Finding::doubtful(
        ABOUT,
        what,
        "Move it to the nodes' region: its latency slows admin requests, though not logins.",
    )
}

/// Checks write access by taking and releasing a lease, as every start does first.
async fn writing(db: &Db) -> Finding {
    let holder = format!("doctor {}", std::process::id());
    let written = async {
        leases::take(db, "doctor", &holder, 1_000).await?;
        leases::give_back(db, "doctor", &holder).await
    };
    match written.await {
        Ok(()) => Finding::well(ABOUT, "the schema is up to date, and this user may write"),
        Err(error) => {
            let what = format!("this user may not write: {:#}", anyhow::Error::from(error));
            Finding::wrong(ABOUT, what, "Grant it SELECT, INSERT, UPDATE and DELETE on all tables.")
        }
    }
}

/// Checks that the master key unwraps the database's data keys. A missing key is reported with the settings instead.
async fn sealing(db: &Db, config: &Config) -> Option<Finding> {
    let masters = MasterKeys::parse(config.general.master_key.iter().map(Secret::expose)).ok()?;
    let opened = async {
        for key in data_keys::list(db).await? {
            masters
                .unwrap(&key.wrapped)
                .context("master_key is not the key that its secrets are sealed with")?;
        }
        anyhow::Ok(())
    };
    let error = opened.await.err()?;
    let remedy = "Set the previous key; if you are rotating it, list it after the new one.";
    Some(Finding::wrong(ABOUT, format!("{error:#}"), remedy))
}

/// Warns if the connection allows eavesdropping or impersonation. Verified connections, Unix sockets and files yield no
/// finding.
fn encryption(url: &str) -> Option<Finding> {
    let query = url.starts_with("postgres").then(|| url.split_once('?'))??.1;
    let mode = query.split('&').find_map(|pair| pair.strip_prefix("sslmode="))?;
    let what = match mode {
        "disable" | "allow" => "passwords and personal data cross the network unencrypted",
        "require" if !query.contains("sslrootcert=") => {
            "is encrypted, but the server's certificate is not verified"
        }
        _ => return None,
    };
    let remedy = "Set sslmode=verify-full, and sslrootcert to its CA.";
    Some(Finding::doubtful(ABOUT, format!("sslmode={mode}: {what}"), remedy))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::doctor::State;

    #[test]
    fn a_connection_that_others_can_read_is_doubtful() {
        let state = |url: &str| encryption(url).map(|finding| finding.state);

        assert_eq!(state("postgres://db/k?sslmode=disable"), Some(State::Doubtful));
        assert_eq!(state("postgres://db/k?x=1&sslmode=require"), Some(State::Doubtful));
        assert_eq!(state("postgres://db/k?sslmode=verify-full"), None);
        assert_eq!(state("sqlite:/a?sslmode=disable"), None);
    }

    #[test]
    fn a_far_database_is_doubtful() {
        assert_eq!(judge_distance("PostgreSQL", Duration::from_millis(2)).state, State::Well);
        assert_eq!(judge_distance("PostgreSQL", Duration::from_millis(80)).state, State::Doubtful);
    }
}
