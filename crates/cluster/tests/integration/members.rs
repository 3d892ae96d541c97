//! Cluster formation and membership changes.

mod hand_over;
mod lab;

use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use keyraft_cluster::{
    ClusterOperation, Error, RaftRole,
    command::{Command, CommandOutcome, RedemptionOutcome},
    offline,
    session::SessionKind,
};
use lab::{Lab, copy, voters};

use crate::{
    common::{
        self, CODE,
        group::{view, with_quorum},
        sign_in,
    },
    eventually, not_yet,
};

/// Starts three nodes and waits until they are ready.
async fn three() -> Lab {
    let mut lab = Lab::new(3);
    lab.start_all(&[0, 1, 2]).await;
    lab
}

/// Returns the number of simultaneous starts to test. Releases use a larger number.
fn formations() -> usize {
    std::env::var("KEYRAFT_TEST_FORMATIONS").ok().and_then(|count| count.parse().ok()).unwrap_or(5)
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_started_at_once_form_one_cluster_each_time() {
    for _ in 0..formations() {
        let mut lab = three().await;

        let mut leaders = BTreeSet::new();
        for index in 0..3 {
            let status = lab.until(index, "all are healthy", |status| status.can_lose == 1).await;
            assert_eq!(status.summary, "3 of 3 nodes healthy. You can lose 1.");
            assert_eq!((voters(&status), status.epoch), (vec!["k-0".into(), "k-1".into(), "k-2".into()], 1));
            leaders.insert(status.leader);
        }
        assert_eq!(leaders.len(), 1);
        assert_eq!(lab.database.row().unwrap().founders.len(), 3);
        // Running nodes would contact the next cluster if it reused one of their ports.
        for index in 0..3 {
            lab.stop(index).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_serves_and_a_stopped_node_rejoins() {
    let mut lab = three().await;
    let mut sids = Vec::new();
    for index in 0..3 {
        sids.push(
            sign_in(lab.cluster(index), &format!("user-{index}").as_str().into(), None)
                .await
                .sid
                .expose()
                .to_owned(),
        );
    }

    for index in 0..3 {
        lab.stop(index).await;
        let other = (index + 1) % 3;
        sids.push(
            sign_in(lab.cluster(other), &format!("meanwhile-{index}").as_str().into(), None)
                .await
                .sid
                .expose()
                .to_owned(),
        );
        lab.start(index).await.unwrap();
        lab.ready(index).await;
    }

    for index in 0..3 {
        let view = lab.cluster(index).view().await.unwrap();
        assert!(sids.iter().all(|sid| view.session(sid, SessionKind::Online).is_some()), "node {index}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_come_back_from_a_full_stop_without_the_database() {
    let mut lab = three().await;
    let sid = sign_in(lab.cluster(0), &"alice".into(), None).await.sid.expose().to_owned();
    for index in 0..3 {
        lab.stop(index).await;
    }
    lab.database.set_unavailable(true);

    lab.start_all(&[2, 0, 1]).await;

    for index in 0..3 {
        let view = lab.cluster(index).view().await.unwrap();
        assert!(view.session(&sid, SessionKind::Online).is_some());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_a_new_disk_replaces_itself_under_a_new_id() {
    let mut lab = three().await;
    let sid = sign_in(lab.cluster(0), &"alice".into(), None).await.sid.expose().to_owned();
    let before = lab.status(0).await.nodes;
    lab.stop(2).await;
    lab.wipe(2);

    lab.start(2).await.unwrap();

    let id =
        |nodes: &[keyraft_cluster::Node]| nodes.iter().find(|node| node.name == "k-2").map(|node| node.id);
    let votes = |status: &keyraft_cluster::Status| {
        // An ID is never used for two disks. The old one counts until it is detected as unresponsive.
        status.can_lose == 1 && status.nodes.len() == 3 && id(&status.nodes) > id(&before)
    };
    let status = lab.until(0, "the new disk votes", votes).await;
    assert_eq!(voters(&status), ["k-0", "k-1", "k-2"]);
    lab.ready(2).await;
    assert!(lab.cluster(2).view().await.unwrap().session(&sid, SessionKind::Online).is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_stay_ready_during_writes() {
    let lab = three().await;
    let write_and_probe = async |writer: usize| {
        let mut reasons = Vec::new();
        for _ in 0..30 {
            sign_in(lab.cluster(writer % 3), &format!("user-{writer}").as_str().into(), None).await;
            reasons.extend((0..3).filter_map(|index| lab.cluster(index).unready()));
        }
        reasons
    };

    let reasons = join_all((0..9).map(write_and_probe)).await.concat();

    assert!(reasons.is_empty(), "{} of 810 probes failed: {:?}", reasons.len(), reasons.first());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_that_was_rolled_back_is_fenced_by_the_database_and_by_its_peers() {
    let mut lab = three().await;
    lab.stop(2).await;
    let copy_of = lab.nodes[2].dir.with_extension("copy");
    copy(&lab.nodes[2].dir, &copy_of);
    lab.start(2).await.unwrap();
    lab.ready(2).await;
    sign_in(lab.cluster(2), &"alice".into(), None).await;
    lab.stop(2).await;

    for database_is_away in [false, true] {
        lab.wipe(2);
        copy(&copy_of, &lab.nodes[2].dir);
        lab.database.set_unavailable(database_is_away);
        if database_is_away {
            // Its peers reject it, so it never hears from a leader.
            lab.start(2).await.unwrap();
            tokio::time::sleep(Duration::from_secs(4)).await;
            assert!(lab.cluster(2).unready().is_some());
            assert!(lab.cluster(2).view().await.is_err());
            lab.stop(2).await;
        } else {
            let refused = lab.start(2).await;
            assert!(
                matches!(&refused, Err(Error::Fenced(why)) if why.contains("rolled back")),
                "{refused:?}"
            );
        }
    }

    lab.database.set_unavailable(false);
    offline::set_aside(&lab.nodes[2].dir).unwrap().unwrap();
    lab.start(2).await.unwrap();
    lab.until(0, "it is a member again", |status| status.can_lose == 1 && status.nodes.len() == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_grows_to_five_voters_and_shrinks_to_three_by_the_replicas_file() {
    let mut lab = Lab::new(5);
    lab.start_all(&[0, 1, 2]).await;
    lab.start(3).await.unwrap();
    let status = lab.until(0, "the fourth is here", |status| status.nodes.len() == 4).await;
    assert_eq!(voters(&status).len(), 3, "four voters may lose no more than three");

    lab.start(4).await.unwrap();
    let status = lab.until(0, "five vote", |status| voters(status).len() == 5 && status.can_lose == 2).await;
    assert_eq!(status.summary, "5 of 5 nodes healthy. You can lose 2.");

    lab.want_replicas(3);
    lab.stop(4).await;
    lab.stop(3).await;
    let status =
        lab.until(0, "three are left", |status| status.nodes.len() == 3 && status.can_lose == 1).await;
    assert_eq!(voters(&status), ["k-0", "k-1", "k-2"]);
    eventually(async || match lab.database.row().unwrap().members {
        members if members == ["k-0", "k-1", "k-2"] => Ok(()),
        members => Err(not_yet(format!("{members:?}"))),
    })
    .await
    .expect("the row names who is left");

    lab.want_replicas(5);
    lab.start(3).await.unwrap();
    lab.start(4).await.unwrap();
    lab.until(0, "who comes back with its disk is taken in", |status| voters(status).len() == 5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_replicas_file_five_voters_shrink_to_three_and_no_further() {
    let mut lab = Lab::new(5);
    lab.remove_after = Duration::from_secs(12);
    lab.start_all(&[0, 1, 2]).await;
    lab.start(3).await.unwrap();
    lab.start(4).await.unwrap();
    lab.until(0, "five vote", |status| voters(status).len() == 5 && status.can_lose == 2).await;

    for index in [4, 3] {
        lab.stop(index).await;
    }
    lab.until(0, "until then they are missed", |status| status.can_lose == 0).await;
    let status =
        lab.until(0, "three are left", |status| status.nodes.len() == 3 && status.can_lose == 1).await;
    assert_eq!(voters(&status), ["k-0", "k-1", "k-2"]);

    // None of three voters is removed, however long it is down, because two voters tolerate no failure.
    lab.stop(2).await;
    tokio::time::sleep(lab.remove_after + Duration::from_secs(2)).await;
    assert_eq!(voters(&lab.status(0).await).len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn membership_follows_address_changes_of_one_node_and_of_all() {
    let mut lab = three().await;
    lab.stop(1).await;
    lab.nodes[1].addr = format!("127.0.0.1:{}", lab.spare_port(0));
    lab.start(1).await.unwrap();
    let moved = lab.nodes[1].addr.clone();
    let is_there = |status: &keyraft_cluster::Status| {
        status.can_lose == 1 && status.nodes.iter().any(|node| node.address == moved)
    };
    lab.until(0, "the new address is known", is_there).await;

    for index in 0..3 {
        lab.stop(index).await;
    }
    let first = lab.nodes[0].addr.clone();
    lab.nodes[0].addr = lab.nodes[2].addr.clone();
    lab.nodes[2].addr = first;
    lab.start_all(&[0, 1, 2]).await;
    let status = lab.until(1, "two have swapped their addresses", |status| status.can_lose == 1).await;
    eventually(async || {
        let status = lab.status(1).await;
        let says = |index: usize| {
            status
                .nodes
                .iter()
                .any(|node| node.name == lab.nodes[index].name && node.address == lab.nodes[index].addr)
        };
        if (0..3).all(says) { Ok(()) } else { Err(not_yet(format!("{status:?}"))) }
    })
    .await
    .expect("the membership says so");
    assert_eq!(voters(&status), ["k-0", "k-1", "k-2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_transferred_to_the_named_node() {
    let lab = three().await;
    let status = lab.until(0, "all are healthy", |status| status.can_lose == 1).await;
    let follower = status.nodes.iter().find(|node| node.role == RaftRole::Voter).unwrap().name.clone();

    lab.nodes[0].operators.operate(ClusterOperation::Transfer(Some(follower.clone()))).await.unwrap();

    lab.until(1, "it leads", |status| status.leader.as_ref() == Some(&follower)).await;
    let refused = lab.nodes[1].operators.operate(ClusterOperation::Transfer(Some("nobody".to_owned()))).await;
    assert!(matches!(refused, Err(Error::Refused(_))), "{refused:?}");
    let refused = lab.nodes[1].operators.operate(ClusterOperation::Remove("k-1".to_owned())).await;
    assert!(matches!(refused, Err(Error::Refused(_))), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reform_starts_a_new_epoch_after_all_disks_are_lost() {
    let mut lab = three().await;
    for index in 0..3 {
        lab.stop(index).await;
        lab.wipe(index);
    }
    let settings: Vec<_> = (0..3).map(|index| lab.settings(index)).collect();
    let opening: Vec<_> =
        settings.into_iter().map(|settings| tokio::spawn(keyraft_cluster::Cluster::open(settings))).collect();
    let operators: Vec<_> = lab.nodes.iter().map(|node| node.operators.clone()).collect();
    eventually(async || match operators[0].unready() {
        Some(why) if why.contains("empty disks") => Ok(()),
        other => Err(not_yet(format!("{other:?}"))),
    })
    .await
    .expect("they wait");

    for operator in &operators {
        operator.operate(ClusterOperation::Reform).await.unwrap();
    }

    for (index, opening) in opening.into_iter().enumerate() {
        lab.nodes[index].cluster = Some(opening.await.unwrap().unwrap());
    }
    let status = lab.until(0, "they form anew", |status| status.can_lose == 1).await;
    assert_eq!(status.epoch, 2);
    assert!(status.nodes.iter().all(|node| node.id > 1 << 40), "ids of the lost disks are not used again");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_survivor_begins_a_new_epoch_that_fences_the_others() {
    let mut lab = three().await;
    let sid = sign_in(lab.cluster(0), &"alice".into(), None).await.sid.expose().to_owned();
    // The other two nodes alone are a quorum for that write. A linearizable read waits until this one has it too.
    assert!(lab.cluster(0).view().await.unwrap().session(&sid, SessionKind::Online).is_some());
    for index in 0..3 {
        lab.stop(index).await;
    }
    let survivor = offline::Survivor {
        cluster: "lab".to_owned(),
        name: lab.nodes[0].name.clone(),
        addr: lab.nodes[0].addr.clone(),
    };

    let recovered = offline::recover(&lab.nodes[0].dir, &survivor, &*lab.database).await.unwrap();

    assert_eq!(recovered.epoch, 2);
    lab.start(0).await.unwrap();
    lab.ready(0).await;
    assert!(lab.cluster(0).view().await.unwrap().session(&sid, SessionKind::Online).is_some());
    sign_in(lab.cluster(0), &"bob".into(), None).await;
    let fenced = lab.start(1).await;
    assert!(matches!(&fenced, Err(Error::Fenced(_))), "{fenced:?}");
    // Without the database, it learns the new epoch from its peer.
    lab.database.set_unavailable(true);
    lab.start(1).await.unwrap();
    eventually(async || match lab.cluster(1).unready() {
        Some(why) if why.contains("formed anew") => Ok(()),
        other => Err(not_yet(format!("{other:?}"))),
    })
    .await
    .expect("a peer of a higher epoch fences it");
    assert!(lab.cluster(1).view().await.is_err());
    lab.stop(1).await;
    lab.database.set_unavailable(false);
    for index in [1, 2] {
        offline::set_aside(&lab.nodes[index].dir).unwrap().unwrap();
    }
    lab.start(1).await.unwrap();
    lab.start(2).await.unwrap();
    let status = lab.until(0, "all are members of the new epoch", |status| status.can_lose == 1).await;
    assert_eq!((voters(&status).len(), status.epoch), (3, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn sole_voter_serves_nothing_before_applying_its_log() {
    let mut lab = Lab::new(1);
    lab.start_all(&[0]).await;
    let cluster = lab.cluster(0).clone();
    let ended = sign_in(&cluster, &"carol".into(), None).await.sid.expose().to_owned();
    let users = (0..1_000).map(|number| keyraft_model::UserId::from(format!("user-{number}")));
    let users: Vec<_> = users.collect();
    let sids =
        join_all(users.iter().map(async |user| sign_in(&cluster, user, None).await.sid.expose().to_owned()))
            .await;
    let end = Command::EndSession { sid: ended.clone(), kind: SessionKind::Online };
    cluster.write(end).await.unwrap();
    drop(cluster);

    for _ in 0..3 {
        lab.stop(0).await;
        lab.start(0).await.unwrap();
        let view = view(lab.cluster(0)).await;
        assert!(view.session(&ended, SessionKind::Online).is_none(), "an ended session is alive again");
        let missing = sids.iter().filter(|sid| view.session(sid, SessionKind::Online).is_none()).count();
        assert_eq!(missing, 0, "of {} sessions", sids.len());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn first_response_after_a_recovery_belongs_to_the_new_epoch() {
    let mut lab = Lab::new(1);
    lab.start_all(&[0]).await;
    let alice = "alice".into();
    let bob = "bob".into();
    let session = sign_in(lab.cluster(0), &alice, Some(CODE)).await;
    lab.stop(0).await;
    let survivor = offline::Survivor {
        cluster: "lab".to_owned(),
        name: lab.nodes[0].name.clone(),
        addr: lab.nodes[0].addr.clone(),
    };
    offline::recover(&lab.nodes[0].dir, &survivor, &*lab.database).await.unwrap();

    lab.start(0).await.unwrap();

    // Another node may have redeemed it in the last epoch.
    let redeemed = with_quorum(|| lab.cluster(0).write(common::redeem(session.sid.expose(), CODE))).await;
    assert!(
        matches!(&redeemed, CommandOutcome::Redeemed(what) if matches!(**what, RedemptionOutcome::Unknown)),
        "{redeemed:?}"
    );
    let view = view(lab.cluster(0)).await;
    assert_eq!(view.epoch(), 2);
    assert!(view.session(session.sid.expose(), SessionKind::Online).is_some(), "she stays signed in");
    sign_in(lab.cluster(0), &bob, None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_can_leave_only_once_a_replacement_exists() {
    let mut lab = Lab::new(4);
    lab.start_all(&[0, 1, 2]).await;
    lab.until(0, "all are healthy", |status| status.can_lose == 1).await;
    let refused = lab.nodes[2].operators.operate(ClusterOperation::Leave).await;
    assert!(matches!(&refused, Err(Error::Refused(why)) if why.contains("2 voters")), "{refused:?}");

    lab.start(3).await.unwrap();
    lab.until(0, "the fourth is here", |status| {
        status.nodes.len() == 4 && status.nodes.iter().all(|node| node.healthy)
    })
    .await;
    lab.nodes[2].operators.operate(ClusterOperation::Leave).await.unwrap();

    let status =
        lab.until(0, "the fourth votes", |status| status.nodes.len() == 3 && status.can_lose == 1).await;
    assert_eq!(voters(&status), ["k-0", "k-1", "k-3"]);
    assert!(lab.cluster(2).unready().is_some());
}
