//! Tests the revisions of resource servers, on every database.

use keyraft_model::{
    Client, ClientUuid, Realm, RealmId, User,
    authorization::{AuthorizationEntity, EntityId, Policy, Resource, ResourceServer, Rule},
};
use keyraft_store::{
    Db, Error, clients, realms,
    resource_servers::{
        self as rows, FIRST_REV, ResourceServerHead, ResourceServerUpdate,
        cleanups::{self, DeletedEntity},
        entities,
    },
    users,
};
use sqlx::{Connection as _, Executor as _, SqliteConnection};

use crate::support;

fn ids() -> (RealmId, ClientUuid) {
    ("r".into(), "api".into())
}

fn resource(id: &str, owner: Option<&str>) -> AuthorizationEntity {
    AuthorizationEntity::Resource(Resource {
        id: id.into(),
        name: id.into(),
        owner: owner.map(Into::into),
        ..Resource::default()
    })
}

/// Inserts the client `api` with a resource server.
async fn create(db: &Db, epoch: &str, contents: &[AuthorizationEntity]) -> ResourceServerHead {
    let (realm, id) = ids();
    let server = ResourceServer { id: id.clone(), ..ResourceServer::default() };
    let head = ResourceServerHead { server, epoch: epoch.into(), rev: FIRST_REV, is_converted: true };
    let client = Client { id, client_id: "api".into(), ..Client::default() };
    db.write(async |tx| clients::insert(&tx, &realm, &client).await).await.expect("inserts the client");
    db.write(async |tx| rows::replace(&tx, &realm, &head, contents).await).await.expect("inserts");
    head
}

async fn update(
    db: &Db,
    head: &ResourceServerHead,
    put: &[AuthorizationEntity],
    removed: &[EntityId],
) -> Result<ResourceServerHead, Error> {
    let realm = ids().0;
    let update = ResourceServerUpdate { server: &head.server, put, removed };
    db.write(async |tx| rows::update(&tx, &realm, head, update).await).await
}

async fn since(db: &Db, rev: i64) -> (Vec<AuthorizationEntity>, Vec<EntityId>) {
    let (realm, client) = ids();
    let read = db.read(async |tx| {
        let mut written = Vec::new();
        entities::written_since(&tx, &realm, &client, rev, &mut |entity| written.push(entity)).await?;
        Ok::<_, Error>((written, entities::removed_since(&tx, &realm, &client, rev).await?))
    });
    read.await.expect("reads")
}

#[tokio::test]
async fn revision_is_written_once_and_read_as_a_difference() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let (realm, client) = ids();
        let many: Vec<_> = (0..1_001).map(|number| resource(&format!("{number:04}"), None)).collect();
        let first = create(db, "one", &many).await;
        let before = rows::find(db, &realm, &client).await.expect("reads").expect("exists");
        assert_eq!(since(db, 0).await.0, many);

        let put = vec![resource("0001", Some("alice"))];
        let removed = vec![many[0].id()];
        let second = update(db, &first, &put, &removed).await.expect("updates");
        let stale = update(db, &first, &[], &[]).await;

        assert!(matches!(stale, Err(Error::Conflict { stale: true, .. })), "{stale:?}");
        assert_eq!(since(db, first.rev).await, (put, removed));
        assert_eq!(since(db, second.rev).await, (Vec::new(), Vec::new()));
        let after = rows::find(db, &realm, &client).await.expect("reads").expect("exists");
        assert!(after.value.follows(&first) && !first.follows(&after.value) && after.ver > before.ver);
    }
}

#[tokio::test]
async fn deleted_user_and_client_become_cleanups_and_rows_go_with_the_realm() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let (realm, client) = ids();
        let rule = Rule::Client { clients: vec!["named".into()] };
        let policy =
            AuthorizationEntity::Policy(Box::new(Policy { id: "p".into(), rule, ..Policy::default() }));
        let head = create(db, "one", &[resource("album", Some("alice")), policy]).await;
        for name in ["alice", "bob"] {
            let user = User { id: name.into(), username: name.into(), ..User::default() };
            db.write(async |tx| users::insert(&tx, &realm, &user, true).await).await.expect("inserts");
            db.write(async |tx| users::delete(&tx, &realm, &user.id).await).await.expect("deletes");
        }
        for id in ["named", "other"].map(ClientUuid::from) {
            db.write(async |tx| clients::delete(&tx, &realm, &id).await).await.expect("deletes");
        }

        let pending = db.read(async |tx| cleanups::pending(&tx, &realm, &client).await).await.expect("reads");
        assert_eq!(pending, [DeletedEntity::User("alice".into()), DeletedEntity::Client("named".into())]);
        assert!(update(db, &head, &[], &[]).await.is_err(), "a writer must apply them first");

        let settings = Realm { id: realm.clone(), name: "r".into(), ..Realm::default() };
        db.write(async |tx| realms::insert(&tx, &settings).await).await.expect("inserts");
        db.write(async |tx| realms::delete_with_rows(&tx, &realm).await).await.expect("deletes");
        assert_eq!(since(db, 0).await.0, []);
    }
}

#[tokio::test]
async fn rows_of_a_client_that_an_earlier_release_deleted_do_not_return() {
    let fresh = support::sqlite().await;
    let db = &fresh.db;
    let (realm, id) = ids();
    let old = create(db, "one", &[resource("old", None)]).await;
    let mut earlier_release = SqliteConnection::connect(&fresh.url).await.expect("connects");
    earlier_release.execute("DELETE FROM client").await.expect("deletes");

    let client = Client { id: id.clone(), ..Client::default() };
    db.write(async |tx| clients::insert(&tx, &realm, &client).await).await.expect("inserts");
    assert_eq!(rows::find(db, &realm, &id).await.expect("reads"), None);

    earlier_release.execute("DELETE FROM client").await.expect("deletes");
    let new = create(db, "two", &[resource("new", None)]).await;
    assert_eq!(since(db, 0).await.0, [resource("new", None)]);
    assert!(!new.follows(&old));
}
