//! Tests the deletion of a user that relies on their version instead of serializable isolation.

use std::sync::Mutex;

use keyraft_model::{Realm, RealmId, User, UserId};
use keyraft_store::{
    Db, Error, realms,
    role_lists::{self, RolesOf},
    users,
};
use tokio::task::JoinSet;

use crate::support;

const REALM: &str = "r";

async fn insert_users(db: &Db, ids: &[UserId]) {
    let realm = Realm { id: REALM.into(), name: REALM.into(), ..Realm::default() };
    let written = db.write(async |tx| {
        realms::insert(&tx, &realm).await?;
        for id in ids {
            let user = User { id: id.clone(), username: id.to_string(), ..User::default() };
            users::insert(&tx, &realm.id, &user, true).await?;
        }
        Ok::<_, Error>(())
    });
    written.await.expect("inserts");
    for id in ids {
        grant(db, id, "staff").await;
    }
}

async fn grant(db: &Db, id: &UserId, role: &str) {
    let realm = RealmId::from(REALM);
    let roles = [role.into()];
    db.write(async |tx| role_lists::add(&tx, &realm, RolesOf::User(id), &roles).await).await.expect("grants");
}

/// Deletes a user, and returns the number of their roles that each run saw. `late_role` is granted after the first read.
async fn delete(db: Db, id: UserId, late_role: Option<&str>) -> Vec<usize> {
    let realm = RealmId::from(REALM);
    let seen = Mutex::new(Vec::new());
    let deleted = db.write(async |tx| {
        tx.rely_on_versions();
        let found = users::load(&tx, &realm, &id).await?.expect("exists");
        let is_first = seen.lock().expect("locks").is_empty();
        seen.lock().expect("locks").push(found.value.roles.len());
        if let Some(role) = late_role.filter(|_| is_first) {
            grant(&db, &id, role).await;
        }
        users::delete_unchanged(&tx, &realm, &found.to_user()).await
    });
    deleted.await.expect("deletes");
    seen.into_inner().expect("is not poisoned")
}

#[tokio::test]
async fn concurrent_deletions_of_different_users_are_never_retried() {
    let Some(fresh) = support::postgres().await else { return };
    let ids: Vec<UserId> = (0..32).map(|number| format!("user{number}").into()).collect();
    insert_users(&fresh.db, &ids).await;
    // The planner then scans the small tables.
    fresh.texts("ANALYZE").await;

    let deletions: JoinSet<_> = ids.into_iter().map(|id| delete(fresh.db.clone(), id, None)).collect();

    assert_eq!(deletions.join_all().await, [[1]; 32]);
    assert!(fresh.texts("SELECT id FROM usr").await.is_empty());
}

#[tokio::test]
async fn deletion_runs_again_if_the_user_gains_a_role_meanwhile() {
    let Some(fresh) = support::postgres().await else { return };
    insert_users(&fresh.db, &["alice".into()]).await;

    assert_eq!(delete(fresh.db.clone(), "alice".into(), Some("admin")).await, [1, 2]);
    assert!(fresh.texts("SELECT id FROM usr").await.is_empty());
}
