//! The fence of a workflow's runs.

use keyraft_model::{RealmId, UnixMs};
use keyraft_store::{
    Error,
    workflows::runs::{self, WorkflowRun},
};

use crate::support;

#[tokio::test]
async fn workflow_run_is_claimed_by_one_of_several_transactions() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &RealmId::from("r");
        let run = &WorkflowRun::waiting("w".into(), "ada".into(), "s".into(), UnixMs(2), UnixMs(1));
        let next = &[run.renewed()];
        db.write(async |tx| runs::put(&tx, realm, run).await).await.expect("inserts");
        let advance = async || {
            let write = db.write(async |tx| {
                let is_claimed = runs::claim(&tx, realm, run).await?;
                runs::insert(&tx, realm, next).await?;
                Ok::<_, Error>(u8::from(is_claimed))
            });
            write.await.expect("commits")
        };

        let (first, second) = tokio::join!(advance(), advance());

        assert_eq!(first + second + advance().await, 1);
        assert_eq!(&runs::of_resource(db, realm, "ada").await.expect("reads"), next);
    }
}
