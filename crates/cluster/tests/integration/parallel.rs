//! Concurrent requests: single-use operations succeed once, and limits hold.

use std::future::Future;

use keyraft_cluster::{
    Cluster, Error,
    command::{
        AttachClient, AttemptOutcome, AttemptReservation, Command, CommandOutcome, FenceScope, Lockout,
        RedemptionOutcome, RotateRefresh, RotationOutcome,
    },
    session::{SessionKind, SessionNotes},
};
use keyraft_model::{DurationMs, UserId};

use crate::common::{CODE, Folder, alice, at_shop, five_attempts, lab, redeem, shop, sign_in, start};

/// Runs `count` tasks concurrently and returns their results.
async fn at_once<T, F>(count: u64, thing: impl Fn(u64) -> F) -> Vec<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let tasks: Vec<_> = (0..count).map(|number| tokio::spawn(thing(number))).collect();
    let mut results = Vec::new();
    for task in tasks {
        results.push(task.await.unwrap());
    }
    results
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_redemptions_of_one_code_succeed_once() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let session = sign_in(&cluster, &alice(), Some(CODE)).await;

    let outcomes = at_once(64, |_| {
        let cluster = cluster.clone();
        let sid = session.sid.clone();
        async move { cluster.write(redeem(sid.expose(), CODE)).await.unwrap() }
    })
    .await;

    let redeemed = |outcome: &CommandOutcome| match outcome {
        CommandOutcome::Redeemed(redemption) => matches!(**redemption, RedemptionOutcome::Redeemed { .. }),
        other => panic!("{other:?}"),
    };
    assert_eq!(outcomes.iter().filter(|outcome| redeemed(outcome)).count(), 1);
    let view = cluster.view().await.unwrap();
    assert!(
        view.session(session.sid.expose(), SessionKind::Online).unwrap().clients.is_empty(),
        "its reuse ended what it made"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_uses_of_one_refresh_token_succeed_once() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let session = sign_in(&cluster, &alice(), None).await;

    let outcomes = at_once(64, |number| {
        let cluster = cluster.clone();
        let sid = session.sid.clone();
        let rotate = RotateRefresh {
            sid,
            kind: SessionKind::Online,
            client: shop(),
            reuse_id: Some("chain".into()),
            presented: "first".into(),
            next: format!("next-{number}"),
            new_reuse_id: String::new(),
            max_reuse: 0,
            lifespan: DurationMs(60_000),
        };
        async move { cluster.write(Command::RotateRefresh(rotate)).await.unwrap() }
    })
    .await;

    let rotated = |outcome: &&CommandOutcome| {
        matches!(outcome, CommandOutcome::Rotated(RotationOutcome::Rotated { .. }))
    };
    assert_eq!(outcomes.iter().filter(rotated).count(), 1);
}

async fn reserve(cluster: &Cluster, attempt: u64) -> AttemptReservation {
    let command = Command::ReserveAttempt { realm: lab(), user: alice(), attempt, policy: five_attempts() };
    match cluster.write(command).await.unwrap() {
        CommandOutcome::Attempt(attempt) => attempt,
        other => panic!("{other:?}"),
    }
}

async fn settle(cluster: &Cluster, attempt: u64, outcome: AttemptOutcome) -> Lockout {
    let command = Command::SettleAttempt {
        realm: lab(),
        user: alice(),
        attempt,
        outcome,
        policy: five_attempts(),
        ip_address: "192.0.2.1".into(),
    };
    match cluster.write(command).await.unwrap() {
        CommandOutcome::Settled(lockout) => lockout,
        other => panic!("{other:?}"),
    }
}

/// Retries a reservation until it is decided, as a password check does. Returns whether the password would be checked.
async fn attempt(cluster: Cluster, number: u64, outcome: AttemptOutcome) -> bool {
    loop {
        match reserve(&cluster, number).await {
            AttemptReservation::Reserved => {
                settle(&cluster, number, outcome).await;
                return true;
            }
            AttemptReservation::Locked { .. } => return false,
            AttemptReservation::Wait => tokio::task::yield_now().await,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_wrong_passwords_are_checked_only_up_to_the_limit() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let wrong = AttemptOutcome::Failure { secondary: false };

    let looked_at = at_once(200, |number| attempt(cluster.clone(), number, wrong)).await;

    assert_eq!(looked_at.into_iter().filter(|looked_at| *looked_at).count(), 5);
    assert_eq!(cluster.view().await.unwrap().failures(&lab(), &alice()).unwrap().failures, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn fifty_right_passwords_at_once_all_succeed() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let right = AttemptOutcome::Success { clears: true };

    let looked_at = at_once(50, |number| attempt(cluster.clone(), number, right)).await;

    assert!(looked_at.into_iter().all(|looked_at| looked_at));
    assert_eq!(cluster.view().await.unwrap().failures(&lab(), &alice()), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_succeeds_after_a_logout_was_answered() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let session = sign_in(&cluster, &alice(), None).await;
    let uses = at_once(8, |_| {
        let cluster = cluster.clone();
        let sid = session.sid.clone();
        async move {
            let is_alive =
                async || cluster.view().await.unwrap().session(sid.expose(), SessionKind::Online).is_some();
            while is_alive().await {
                tokio::task::yield_now().await;
            }
            let attach = AttachClient {
                sid: sid.clone(),
                realm: lab(),
                user: alice(),
                client: at_shop(),
                code: None,
                login: None,
                notes: SessionNotes::new(),
            };
            cluster.write(Command::AttachClient(attach)).await.unwrap()
        }
    });
    let end = async {
        cluster
            .write(Command::EndSession { sid: session.sid.expose().to_owned(), kind: SessionKind::Online })
            .await
            .unwrap();
        cluster.view().await.unwrap().session(session.sid.expose(), SessionKind::Online)
    };

    let (late, seen) = tokio::join!(uses, end);

    assert_eq!(seen, None);
    assert!(late.into_iter().all(|outcome| outcome == CommandOutcome::NoSession));
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_and_counts_agree_and_pages_do_not_overlap() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    for number in 0..30 {
        sign_in(&cluster, &UserId::from(format!("user-{}", number % 10)), None).await;
    }
    let view = cluster.view().await.unwrap();
    let page = |first| view.page_of_client(&lab(), &shop(), SessionKind::Online, first, 12);

    let mut paged: Vec<_> =
        [page(0), page(12), page(24)].concat().iter().map(|session| session.sid.clone()).collect();
    paged.sort();
    paged.dedup();

    assert_eq!(paged.len(), 30);
    assert_eq!(view.count_of_client(&lab(), &shop(), SessionKind::Online), 30);
    assert_eq!(view.count_of_realm(&lab(), SessionKind::Online), 30);
    assert_eq!(view.count_of_user(&lab(), &"user-3".into(), SessionKind::Online), 3);
    assert_eq!(view.client_session_stats(&lab()), [(shop(), 30, 0)]);
    assert_eq!(view.sessions_of_realm(&lab(), SessionKind::Online).len(), 30);

    let everyone = FenceScope::Realm(lab());
    cluster.write(Command::EndBefore { scope: everyone, kinds: vec![SessionKind::Online] }).await.unwrap();

    let view = cluster.view().await.unwrap();
    assert_eq!(view.count_of_client(&lab(), &shop(), SessionKind::Online), 0);
    assert_eq!(view.count_of_realm(&lab(), SessionKind::Online), 0);
    assert_eq!(view.client_session_stats(&lab()), []);
    assert!(view.sessions_of_user(&lab(), &"user-3".into(), SessionKind::Online).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_commands_are_rejected_before_the_log() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let before = cluster.metrics().last_log;
    let mut wrong = [start(&alice(), None), start(&alice(), None), start(&"bob".into(), None)];
    wrong[0].sid = "none".into();
    wrong[1].notes.insert("note".into(), "x".repeat(70_000));
    wrong[2].user = alice();

    for start in wrong {
        let refused = cluster.write(Command::StartSession(start)).await;
        assert!(matches!(refused, Err(Error::Invalid(_))), "{refused:?}");
    }

    assert_eq!(cluster.metrics().last_log, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_writes_nothing() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    // Earlier writes may still be being applied; only new writes count.
    let written = |cluster: &Cluster| (cluster.metrics().last_log, cluster.metrics().entries);
    let before = written(&cluster);

    at_once(64, |_| {
        let cluster = cluster.clone();
        async move {
            for _ in 0..1_000 {
                assert!(
                    cluster
                        .view()
                        .await
                        .unwrap()
                        .session("AAAAAAAAAAAAAAAAAAAAAAAA", SessionKind::Online)
                        .is_none()
                );
            }
        }
    })
    .await;

    assert_eq!(written(&cluster), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_fail_after_shutdown() {
    let folder = Folder::new();
    let cluster = folder.open().await;

    cluster.shutdown().await.unwrap();

    assert!(cluster.view().await.is_err());
    assert!(cluster.write(Command::StartSession(start(&alice(), None))).await.is_err());
}
