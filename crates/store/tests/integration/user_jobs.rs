//! The leases and the retention of user jobs.

use keyraft_model::UnixMs;
use keyraft_store::{
    Db,
    user_jobs::{self, JobState, UserJobKey, UserJobLease, UserJobRecord, rows},
};

use crate::support;

async fn running(db: &Db, id: &str) -> UserJobKey {
    let key = UserJobKey { realm: "r".into(), id: id.into() };
    let (author, time, due, doc, progress) = Default::default();
    let record = UserJobRecord { key, state: Some(JobState::Running), author, time, due, doc, progress };
    db.write(async |tx| user_jobs::put(&tx, &record).await).await.expect("inserts");
    record.key
}

/// Claims a job for 10 ms.
async fn claim(db: &Db, key: &UserJobKey, now: i64) -> Option<UserJobLease> {
    let lease = UserJobLease { key: key.clone(), holder: format!("since {now}") };
    let claimed =
        db.write(async |tx| user_jobs::claim(&tx, &lease, UnixMs(now), UnixMs(now + 10)).await).await;
    claimed.expect("claims").map(|_| lease)
}

/// Stores results that name their holder.
async fn advance(db: &Db, lease: &UserJobLease, number: u32) -> bool {
    let result = |position| rows::StoredResult { position, outcome: "done", doc: lease.holder.clone() };
    let results: Vec<_> = (0..number).map(result).collect();
    db.write(async |tx| user_jobs::advance(&tx, lease, "", &results).await).await.expect("writes")
}

async fn results(db: &Db, key: &UserJobKey) -> Vec<String> {
    rows::results(db, key, u32::MAX, None, 0, 10_000).await.expect("reads")
}

#[tokio::test]
async fn former_holder_of_a_user_job_can_write_nothing() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let key = &running(&fresh.db, "j").await;
        let old = claim(db, key, 0).await.expect("is free");
        user_jobs::renew(db, &old, UnixMs(20)).await.expect("renews");
        assert!(claim(db, key, 19).await.is_none());
        let new = claim(db, key, 20).await.expect("has expired");

        assert!(advance(db, &new, 1).await);
        assert!(!advance(db, &old, 2).await);
        user_jobs::renew(db, &old, UnixMs(99)).await.expect("runs");
        let ended =
            db.write(async |tx| user_jobs::release(&tx, &old, JobState::Finished, UnixMs(99)).await).await;

        assert!(!ended.expect("runs"));
        assert_eq!(results(db, key).await, ["since 20"]);
        assert_eq!(user_jobs::claimable(db, UnixMs(30)).await.expect("reads").len(), 1);
    }
}

#[tokio::test]
async fn cancelled_user_job_takes_its_last_results_and_is_pruned_when_it_expires() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let key = &running(db, "j").await;
        let other = &running(db, "other").await;
        let parts: Vec<_> = (0..120).map(|number| (number, String::new())).collect();
        db.write(async |tx| rows::insert_input(&tx, key, &parts).await).await.expect("inserts");
        let lease = claim(db, key, 0).await.expect("is free");
        db.write(async |tx| user_jobs::cancel(&tx, key, UnixMs(50)).await).await.expect("cancels");

        assert!(!advance(db, &lease, 1_100).await);
        user_jobs::prune(db, UnixMs(49)).await.expect("prunes");
        assert_eq!(results(db, key).await.len(), 1_100);
        assert!(claim(db, key, 50).await.is_none());

        user_jobs::prune(db, UnixMs(50)).await.expect("prunes");
        assert_eq!(results(db, key).await.len(), 0);
        assert_eq!(rows::find_input(db, key, 119).await.expect("reads"), None);
        assert!(user_jobs::find(db, key, UnixMs(0)).await.expect("reads").is_none());
        assert!(user_jobs::find(db, other, UnixMs(50)).await.expect("reads").is_some());
    }
}
