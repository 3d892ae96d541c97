//! Measures the resident memory of tens of thousands of sessions.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::Result;
use tokio::task::JoinSet;

use crate::{
    browser::Browser,
    http::Http,
    peer::Peer,
    process,
    setup::{self, EDDSA, ES256, Target},
};

/// The number of users that share the sessions.
const USERS: u64 = 200;
/// Sessions created before measuring, to fill caches and buffers.
const WARM_UP_SESSIONS: u64 = 2_000;
/// The time for transient state to clear: redeemed codes stay as markers for a minute, and buffers are flushed to disk.
/// A login's single-use marker lasts half an hour and is counted.
const SETTLE: Duration = Duration::from_secs(75);

/// The growth of resident memory with the number of sessions.
#[derive(Clone, Debug)]
pub(crate) struct Growth {
    /// Resident bytes before the first measured session.
    pub(crate) before: f64,
    /// Pairs of session count and resident bytes, ordered by count.
    pub(crate) points: Vec<(f64, f64)>,
}

impl Growth {
    /// Returns the bytes per additional session, as the slope of a least-squares fit. This excludes fixed costs:
    /// caches, the codes of the last minute and the tail of the log.
    pub(crate) fn slope(&self) -> f64 {
        let count = self.points.len() as f64;
        let mean = |of: fn(&(f64, f64)) -> f64| self.points.iter().map(of).sum::<f64>() / count;
        let sessions = mean(|point| point.0);
        let bytes = mean(|point| point.1);
        let over = self.points.iter().map(|(at, of)| (at - sessions) * (of - bytes)).sum::<f64>();
        over / self.points.iter().map(|(at, _)| (at - sessions).powi(2)).sum::<f64>()
    }

    /// Returns the lowest and highest session count of the fit.
    pub(crate) fn range(&self) -> (f64, f64) {
        let at = |point: Option<&(f64, f64)>| point.map_or(0.0, |point| point.0);
        (at(self.points.first()), at(self.points.last()))
    }
}

/// Creates `2 * count` sessions, each by a browser that signs in to one client and then visits another.
///
/// Reads resident memory at the start and after `count / 2`, `count` and `2 * count` sessions.
pub(crate) async fn growth(
    peer: &Peer,
    admin: (&str, &str),
    count: u64,
    connections: usize,
) -> Result<Growth> {
    let target = setup::large_realm(peer, admin, USERS).await?;
    start(&target, WARM_UP_SESSIONS, connections).await?;
    tokio::time::sleep(SETTLE).await;
    let mut growth = Growth { before: process::resident_bytes(peer.pid)?, points: Vec::new() };
    let mut started = 0;
    for upto in [count / 2, count, 2 * count] {
        start(&target, upto - started, connections).await?;
        tokio::time::sleep(SETTLE).await;
        started = upto;
        growth.points.push((started as f64, process::resident_bytes(peer.pid)?));
    }
    Ok(growth)
}

async fn start(target: &Target, count: u64, connections: usize) -> Result<()> {
    let next = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    for _ in 0..connections {
        let next = Arc::clone(&next);
        let target = target.clone();
        tasks.spawn(async move {
            let mut http = Http::default();
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= count {
                    return Ok::<(), anyhow::Error>(());
                }
                let mut browser = Browser::default();
                let name = setup::numbered_username(number % USERS);
                browser.sign_in(&mut http, &target, ES256, &name).await?;
                browser.visit(&mut http, &target, EDDSA).await?;
            }
        });
    }
    while let Some(finished) = tasks.join_next().await {
        finished??;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slope_excludes_fixed_costs() {
        let points = vec![(50.0, 31_000.0), (100.0, 61_000.0), (200.0, 121_000.0)];
        let growth = Growth { before: 500.0, points };
        assert!((growth.slope() - 600.0).abs() < 1e-6, "{}", growth.slope());
        assert!(growth.range().0 < 51.0 && growth.range().1 > 199.0);
    }
}
