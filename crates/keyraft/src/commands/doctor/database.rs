//! The database: whether it answers, as what, how fast, and whether this node may do there what it must.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use keyraft_core::seal;
use keyraft_crypto::{Secret, seal::MasterKeys};
use keyraft_store::{Db, Flavor, data_keys, leases, migrate};

use super::Finding;
use crate::{assemble, config::Config};

const ABOUT: &str = "database";
/// How often it is asked for a sign of life.
const TIMES: usize = 9;
/// An administrator's change needs some ten ways there and back.
const FAR: Duration = Duration::from_millis(20);

pub(super) async fn look(config: &Config) -> Vec<Finding> {
    let Ok(settings) = assemble::store_settings(config) else {
        // The settings' own findings say why.
        return Vec::new();
    };
    let mut findings: Vec<_> = encryption(&settings.url).into_iter().collect();
    match seal::open_as_it_is(&settings).await {
        Ok(db) => {
            findings.extend(examine(&db, config).await);
            db.close().await;
        }
        Err(error) => {
            let remedy = "Look at the address, the user and the password; at the CA, if it speaks of a certificate; at firewalls \
                          and network policies, if nobody answered.";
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
            Finding::wrong(ABOUT, format!("{kind}: {error:#}"), "It answered, then no more: look at its log.")
        }
    }];
    match migrate::plan(db).await {
        Ok(steps) if steps.is_empty() => {
            findings.push(writing(db).await);
            findings.extend(sealing(db, config).await);
        }
        Ok(steps) => {
            let what = format!("{} steps of the schema are missing", steps.len());
            let remedy =
                "`start` runs them, with a user that may create tables; so does `keyraft db migrate`.";
            findings.push(Finding::doubtful(ABOUT, what, remedy));
        }
        Err(error) => {
            let what = format!("the schema cannot be read: {:#}", anyhow::Error::from(error));
            findings.push(Finding::wrong(
                ABOUT,
                what,
                "Grant this user the tables, or name the right schema in db.schema.",
            ));
        }
    }
    findings
}

/// The median of several ways there and back.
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
    let what = format!("{kind}, {:.1} ms away", far.as_secs_f64() * 1_000.0);
    if far <= FAR {
        return Finding::well(ABOUT, what);
    }
    Finding::doubtful(
        ABOUT,
        what,
        "Put it into the nodes' region: logins do without it, administrators wait for it.",
    )
}

/// Takes a lease and gives it back: what every start does first.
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

/// Whether the master key opens what the database holds. Without a key the settings' findings say so.
async fn sealing(db: &Db, config: &Config) -> Option<Finding> {
    let masters = MasterKeys::parse(config.general.master_key.iter().map(Secret::expose)).ok()?;
    let opened = async {
        for key in data_keys::list(db).await? {
            masters
                .unwrap(&key.wrapped)
                .context("master_key is not the one that its secrets are sealed with")?;
        }
        anyhow::Ok(())
    };
    let error = opened.await.err()?;
    let remedy = "Give the key that was in use before, behind the new one if you are replacing it.";
    Some(Finding::wrong(ABOUT, format!("{error:#}"), remedy))
}

/// What others on the way could read or pretend. Verified connections, sockets and files are not worth a word.
fn encryption(url: &str) -> Option<Finding> {
    let query = url.starts_with("postgres").then(|| url.split_once('?'))??.1;
    let mode = query.split('&').find_map(|pair| pair.strip_prefix("sslmode="))?;
    let what = match mode {
        "disable" | "allow" => "passwords and personal data cross the network in clear",
        "require" if !query.contains("sslrootcert=") => "is encrypted, but whoever answers is trusted",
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
