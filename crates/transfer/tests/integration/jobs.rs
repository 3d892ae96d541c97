//! Background jobs run on one node, and another node takes over when it fails.

use std::{
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use keyraft_core::{
    Core,
    runtime::supervised_tasks::TaskHeartbeat,
    services::{jobs, jobs::Job, outbound::Outbound},
    storage::seal,
};
use keyraft_crypto::password::Hasher;

use crate::support::{Folder, TestDatabase, cluster, masters, store, within};

static HERE: AtomicU32 = AtomicU32::new(0);
static THERE: AtomicU32 = AtomicU32::new(0);

fn count(counter: &'static AtomicU32) -> u32 {
    counter.load(Ordering::SeqCst)
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_run_on_one_node_and_fail_over() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let shared = cluster(&folder.join("cluster"), &store(&database).await).await;
    let open = async || {
        let (store, keys) = seal::open_store(&database.settings(), &masters(), "node").await.expect("opens");
        let hasher = Hasher::with_threads(1).expect("starts");
        Core::new(store, shared.clone(), hasher, keys, Outbound::new(true).expect("is made"))
    };
    let here = open().await;
    let there = open().await;
    let interval = Duration::from_millis(20);
    let at_here = Job::every(interval, "here", |_| {
        HERE.fetch_add(1, Ordering::SeqCst);
        // A round that panics is retried.
        async { panic!("as bad as it gets") }
    });
    let at_there = Job::every(interval, "there", |_| {
        THERE.fetch_add(1, Ordering::SeqCst);
        async { Ok(()) }
    });

    let first = tokio::spawn(jobs::run(here.clone(), vec![at_here], TaskHeartbeat::new("here")));
    within(Duration::from_secs(5), "the first node works", async || count(&HERE) > 5).await;
    let second = tokio::spawn(jobs::run(there.clone(), vec![at_there], TaskHeartbeat::new("there")));
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(count(&THERE), 0, "while the first prolongs its lease");

    // Its lease expires, because it is no longer renewed.
    first.abort();
    within(Duration::from_secs(12), "the second node works", async || count(&THERE) > 5).await;
    let done = count(&HERE);
    within(Duration::from_secs(5), "goes on", async || count(&THERE) > 50).await;
    assert_eq!(count(&HERE), done, "the first has stopped by itself");

    // Released while its task still runs, as during a shutdown.
    jobs::release_lease(&there).await;
    tokio::time::timeout(Duration::from_secs(5), second).await.expect("its loop ends").expect("in order");
    assert!(shared.view().await.expect("views").lease("jobs").is_none(), "and has not taken it again");
    let third = open().await;
    let again = Job::every(interval, "again", |_| {
        HERE.fetch_add(1, Ordering::SeqCst);
        async { Ok(()) }
    });
    let after = tokio::spawn(jobs::run(third, vec![again], TaskHeartbeat::new("third")));
    within(Duration::from_secs(3), "a lease given back is free at once", async || count(&HERE) > done).await;
    after.abort();
    shared.shutdown().await.expect("stops");
}
