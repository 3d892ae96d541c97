//! The hand-over of a migrated realm in a group.

use std::sync::Arc;

use keyraft_cluster::{command::Command, session::SessionKind};

use super::lab::Lab;
use crate::{
    common::{
        self,
        group::{view, write_with_retries},
        sign_in,
    },
    epochs::Position,
    eventually, not_yet,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migrated_realm_raises_the_version_and_is_reloaded_once_across_leaders() {
    let mut lab = Lab::new(3);
    let database = Arc::<Position>::default();
    lab.backing = Some(database.clone());
    lab.start_all(&[0, 1, 2]).await;
    let next_floor = async || {
        let is_opened =
            || database.floors.lock().unwrap().first().copied().ok_or_else(|| "not yet".to_owned());
        eventually(async || is_opened().map_err(not_yet)).await.expect("the leader opens the realm")
    };
    view(lab.cluster(0)).await;
    let rehearsed = sign_in(lab.cluster(0), &common::alice(), None).await;
    assert_eq!(lab.status(0).await.cluster_version, 1);

    database.written.lock().unwrap().push((common::lab(), "final".into()));
    write_with_retries(lab.cluster(0), Command::Changed { entries: Vec::new() }).await;
    let floor = next_floor().await;
    let later = sign_in(lab.cluster(0), &common::alice(), None).await;
    let leader = (0..3).find(|index| lab.cluster(*index).metrics().is_leader).unwrap_or(0);
    lab.stop(leader).await;
    database.floors.lock().unwrap().clear();

    assert_eq!(next_floor().await, floor);
    for index in (0..3).filter(|index| *index != leader) {
        let view = view(lab.cluster(index)).await;
        let are_live = [&rehearsed, &later]
            .map(|session| view.session(session.sid.expose(), SessionKind::Online).is_some());
        assert_eq!((are_live, view.epoch_began()), ([false, true], None));
        assert_eq!(lab.status(index).await.cluster_version, 2);
    }
}
