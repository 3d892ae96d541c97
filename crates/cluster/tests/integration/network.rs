//! Three nodes over TLS: writes are replicated to all, and one may fail.

use std::time::{Duration, Instant};

use keyraft_cluster::{
    Cluster, Error, RaftTiming,
    command::{Command, CommandOutcome, OnceKey, OnceKind, RedemptionOutcome},
    session::SessionKind,
};
use keyraft_model::DurationMs;

use crate::common::{
    self, alice,
    group::{Nodes, start_session, view, write_with_retries},
    redeem, sign_in, start,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn write_on_one_node_is_visible_on_all() {
    let nodes = Nodes::start(3).await;
    nodes.leader().await;

    for teller in 1..=3 {
        let session = sign_in(nodes.node(teller), &alice(), None).await;
        for reader in 1..=3 {
            let view = view(nodes.node(reader)).await;
            assert!(
                view.session(session.sid.expose(), SessionKind::Online).is_some(),
                "told at {teller}, read at {reader}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_dies_and_a_code_is_still_redeemed_once() {
    let mut nodes = Nodes::start(3).await;
    let leader = nodes.leader().await;
    let mut issued = Vec::new();
    for number in 0..10 {
        let code = [number; 32];
        issued.push((code, sign_in(nodes.node(leader), &alice(), Some(code)).await));
    }

    nodes.kill(leader);
    let others = nodes.running();

    // A redemption that got no response may have been applied, and a retry would then count as reuse. So on a busy
    // machine the test takes the next code instead, starting with the one that was committed last.
    let (session, first, second) = loop {
        let (code, session) = issued.pop().expect("both redemptions of some code get a response");
        nodes.leader().await;
        let first = nodes.node(others[0]).write(redeem(session.sid.expose(), code)).await;
        let second = nodes.node(others[1]).write(redeem(session.sid.expose(), code)).await;
        if let (Ok(first), Ok(second)) = (first, second) {
            break (session, first, second);
        }
    };

    assert!(
        matches!(&first, CommandOutcome::Redeemed(one) if matches!(**one, RedemptionOutcome::Redeemed { .. })),
        "{first:?}"
    );
    assert!(
        matches!(&second, CommandOutcome::Redeemed(one) if matches!(**one, RedemptionOutcome::Reused { .. })),
        "{second:?}"
    );

    nodes.resume(leader).await;
    let view = view(nodes.node(leader)).await;
    let session = view.session(session.sid.expose(), SessionKind::Online);
    assert!(session.is_none_or(|session| session.clients.is_empty()), "reuse ended the client session");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_requests_fail_and_leader_contact_expires() {
    let mut nodes = Nodes::start(3).await;
    nodes.leader().await;
    sign_in(nodes.node(1), &alice(), None).await;
    nodes
        .until("all are informed", |nodes| (1..=3).all(|id| nodes.node(id).has_recent_leader_contact()))
        .await;

    nodes.kill(2);
    nodes.kill(3);
    nodes.until("the one that is left says so", |nodes| !nodes.node(1).has_recent_leader_contact()).await;
    let begun = Instant::now();
    let write = nodes.node(1).write(Command::StartSession(start(&alice(), None))).await;
    let read = nodes.node(1).view().await;

    assert!(matches!(write, Err(Error::NoQuorum)), "{write:?}");
    assert!(matches!(read, Err(Error::NoQuorum)), "{read:?}");
    assert!(begun.elapsed() < Duration::from_secs(4), "{:?}", begun.elapsed());

    nodes.resume(2).await;
    nodes.leader().await;
    let outcome = start_session(nodes.node(1), &alice(), None).await;
    assert!(matches!(outcome, CommandOutcome::Started { .. }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn graceful_shutdown_transfers_leadership_without_an_election_timeout() {
    let mut nodes = Nodes::start_with(3, |settings| {
        // Timeouts so long that only a transfer can explain the result.
        settings.timing = RaftTiming {
            heartbeat: Duration::from_millis(300),
            election_min: Duration::from_secs(4),
            election_max: Duration::from_secs(6),
            ..RaftTiming::default()
        };
    })
    .await;
    let leader = nodes.leader().await;
    sign_in(nodes.node(leader), &alice(), None).await;
    // The successor needs the vote of the other follower, which may still be joining the new group.
    let applied = nodes.node(leader).metrics().applied;
    let has_caught_up =
        |node: &Cluster| node.has_recent_leader_contact() && node.metrics().applied >= applied;
    nodes.until("all have the write", |nodes| (1..=3).all(|id| has_caught_up(nodes.node(id)))).await;

    let begun = Instant::now();
    nodes.stop(leader).await;
    let successor = nodes.leader().await;
    let outcome = start_session(nodes.node(successor), &alice(), None).await;

    assert!(matches!(outcome, CommandOutcome::Started { .. }));
    assert!(begun.elapsed() < Duration::from_secs(3), "{:?}", begun.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lagging_node_catches_up_from_a_snapshot() {
    let mut nodes = Nodes::start_with(3, |settings| {
        settings.snapshot_after_bytes = 8 << 10;
        settings.kept_entries = 10;
    })
    .await;
    let leader = nodes.leader().await;
    let away = if leader == 3 { 2 } else { 3 };
    nodes.stop(away).await;
    let applied = nodes.node(leader).metrics().applied;
    let mut last = None;
    for _ in 0..200 {
        last = Some(sign_in(nodes.node(leader), &alice(), None).await);
    }
    // Only ten entries are retained before the snapshot, so no log has the entries that the lagging node needs.
    let is_beyond = |nodes: &Nodes| nodes.node(leader).metrics().snapshot > applied + 100;
    nodes.until("a snapshot is there", is_beyond).await;

    nodes.resume(away).await;
    let view = view(nodes.node(away)).await;

    assert!(view.session(last.unwrap().sid.expose(), SessionKind::Online).is_some());
    assert!(nodes.node(away).metrics().snapshot > applied + 100, "it came as a snapshot");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_master_key_rotation_keeps_all_sessions() {
    let old = [1; 32];
    let new = [2; 32];
    let mut nodes = Nodes::start(3).await;
    nodes.leader().await;
    let session = sign_in(nodes.node(1), &alice(), None).await;

    // First all trust both, then all sign with the new one, then the old one goes.
    for seeds in [&[[7; 32], old][..], &[old, [7; 32]], &[old, new], &[new, old], &[new]] {
        nodes.set_seeds(seeds);
        for id in 1..=3 {
            nodes.stop(id).await;
            nodes.resume(id).await;
            nodes.leader().await;
            start_session(nodes.node(id), &alice(), None).await;
        }
    }

    let view = view(nodes.node(2)).await;
    assert!(view.session(session.sid.expose(), SessionKind::Online).is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn single_use_value_is_consumed_once_across_nodes() {
    let nodes = Nodes::start(3).await;
    nodes.leader().await;

    // If the winner's answer is lost, its retry finds the key taken. Such a round has no winner and is repeated.
    for round in 0..5 {
        let tasks: Vec<_> = (0..24_u64)
            .map(|number| {
                let cluster = nodes.node(number % 3 + 1).clone();
                let key = OnceKey {
                    kind: OnceKind::OtpStep,
                    realm: common::lab(),
                    owner: "alice".into(),
                    id: [round; 32],
                };
                let command = Command::TakeOnce { key, lifespan: DurationMs(60_000) };
                async move { write_with_retries(&cluster, command).await }
            })
            .collect();
        let outcomes = futures::future::join_all(tasks).await;
        let taken = outcomes.iter().filter(|outcome| matches!(outcome, CommandOutcome::Taken(true))).count();

        assert!(taken <= 1, "{taken}");
        if taken == 1 {
            return;
        }
    }
    panic!("no round had a winner");
}
