//! The operations that only a user may perform on their own account, through the handle of the interfaces.

use keyraft_core::{
    Error,
    auth::api_keys::NewApiKey,
    identity::actor::Actor,
    services::external_mappers::transient_session,
    sharing::{SharingError, UnlistedScopes},
};
use keyraft_management::CheckedOperations;
use keyraft_model::{UnixMs, UserId};
use serde_json::json;

use super::{Lab, clients::client};

#[tokio::test(flavor = "multi_thread")]
async fn own_account_operations_deny_everyone_but_that_user() {
    let resources =
        json!([{"_id": "album", "name": "album", "owner": {"id": "alice"}, "ownerManagedAccess": true}]);
    let api = json!({
        "clientId": "api", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
        "authorizationSettings": {"resources": resources},
    });
    let lab = Lab::with(json!({"userManagedAccessAllowed": true, "clients": [api]})).await;
    let alice = UserId::from("alice");
    let api = client(&lab, "api").await;
    let session = transient_session(&lab.realm, &*lab.record("alice").await, UnixMs(0));
    let album = lab.core.owned_resource(&lab.realm, &alice, &"album".into()).await.expect("is hers");

    let others = lab.outsiders.iter().map(|(name, actor)| (*name, actor.clone(), true));
    let callers =
        [("the system", lab.core.system_actor(), true), ("alice", Actor::user(&lab.realm.id, &alice), false)];
    for (name, actor, is_denied) in others.chain(callers) {
        let operations = CheckedOperations::new(&lab.core, actor, lab.realm.clone());

        let cancelled = operations.cancel_own_email_change(&alice).await;
        assert_eq!(matches!(cancelled, Err(Error::Denied(_))), is_denied, "{name}: {cancelled:?}");

        let key = NewApiKey { name: "laptop", scopes: &[], days: 1 };
        let created = operations.create_own_api_key(&api, &session, key).await.err();
        assert_eq!(matches!(created, Some(Error::Denied(_))), is_denied, "{name}: {created:?}");

        let shared = operations.share_own_resource(&album, &[], UnlistedScopes::Keep).await;
        assert_eq!(
            matches!(shared, Err(SharingError::Failure(Error::Denied(_)))),
            is_denied,
            "{name}: {shared:?}"
        );
    }
}
