//! Settings that an earlier release stored with a client become its resource server.

use std::{sync::Arc, time::Duration};

use keyraft_authz::PolicySet;
use keyraft_core::Core;
use keyraft_model::{Client, ClientUuid, RealmId, UserId, authorization::EnforcementMode};
use keyraft_store::{clients, users};
use serde_json::{Value, json};

use crate::support::{self, Folder, TestDatabase};

const FIELD: &str = "authorizationSettings";

/// Writes a client as an earlier release does.
async fn insert(core: &Core, id: &str, settings: &Value) {
    let mut client = Client {
        id: id.into(),
        client_id: id.into(),
        authorization_services_enabled: Some(true),
        ..Client::default()
    };
    client.extra.insert(FIELD.to_owned(), settings.clone());
    let realm = RealmId::from("lab");
    core.store.write(async |tx| clients::insert(&tx, &realm, &client).await).await.expect("inserts");
}

async fn load(core: &Core, id: &str) -> Arc<PolicySet> {
    let realm = core.realm("lab").await.expect("reads").expect("exists");
    let client = core.client(&realm, id).await.expect("reads").expect("exists");
    core.resource_server(&realm, &client).await.expect("reads").expect("has one")
}

async fn stored_json(core: &Core, id: &str) -> Option<Value> {
    let found = clients::find(&core.store, &"lab".into(), &ClientUuid::from(id)).await.expect("reads");
    found.expect("exists").value.extra.shift_remove(FIELD)
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_json_is_migrated_once_and_kept_until_the_first_change() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    support::fill(&support::store(&database).await).await;
    let core = support::node(&database, &folder.join("node"), None).await;
    let settings = json!({"resources": [{"name": "api"}, {"name": "album", "owner": {"name": "alice"}}]});
    let broken =
        json!({"policyEnforcementMode": "DISABLED", "resources": [{"name": "api"}, {"type": "nameless"}]});
    insert(&core, "photos", &settings).await;
    insert(&core, "broken", &broken).await;

    let (first, second) = tokio::join!(load(&core, "photos"), load(&core, "photos"));
    assert!(first.size() == 2 && first.resources().eq(second.resources()));
    assert!(Arc::ptr_eq(&load(&core, "photos").await, &load(&core, "photos").await), "it is cached");
    assert_eq!(stored_json(&core, "photos").await, Some(settings));

    let realm = RealmId::from("lab");
    let alice = UserId::from("alice");
    core.store.write(async |tx| users::delete(&tx, &realm, &alice).await).await.expect("deletes");
    assert_eq!(load(&core, "photos").await.size(), 1);
    let is_stored = async || stored_json(&core, "photos").await.is_none();
    support::within(Duration::from_secs(10), "the cleanup is stored", is_stored).await;
    assert_eq!(load(&core, "photos").await.size(), 1);

    let closed = load(&core, "broken").await;
    assert_eq!((closed.size(), closed.server.policy_enforcement_mode), (0, EnforcementMode::Enforcing));
    assert_eq!(stored_json(&core, "broken").await, Some(broken));
    support::stop(core).await;
}
