//! The reads that fill the caches, on every database.

use keyraft_model::{Client, ClientUuid, Credential, RoleId, User};
use keyraft_store::{clients, clients::records, credentials, realm_lists, realms, users};

use super::{add, realm, user, with_realm};
use crate::support;

#[tokio::test]
async fn pages_of_clients_have_each_client_once_with_its_mappings_and_service_account() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &with_realm(&fresh).await;
        let client = |number| Client {
            id: format!("c{number:03}").into(),
            client_id: format!("app-{number}"),
            ..Client::default()
        };
        let all: Vec<_> = (0..150).map(client).collect();
        let roles: [RoleId; 2] = ["b".into(), "a".into()];
        let new: Vec<_> = all.iter().map(|client| (client, roles.as_slice())).collect();
        db.write(async |tx| clients::insert_all(&tx, realm, &new).await).await.expect("inserts");
        add(db, realm, &User { service_account_client: Some("c120".into()), ..user("s", "service") }).await;

        let first = records::page(db, realm, &ClientUuid::default()).await.expect("reads");
        let second = records::page(db, realm, first.next.as_ref().expect("has more")).await.expect("reads");

        assert!(first.service_accounts.is_empty() && second.next.is_none());
        assert_eq!(second.service_accounts["c120"].value.as_str(), "s");
        let mut found: Vec<_> =
            first.clients.into_iter().chain(second.clients).map(|one| one.expect("opens")).collect();
        found.sort_by_key(|one| one.value.client.id.clone());
        assert!(found.iter().map(|one| &one.value.client).eq(&all));
        let missing = ClientUuid::from("none");
        let ids: Vec<_> = all.iter().map(|client| &client.id).chain([&missing]).collect();
        let mut many = records::find_many(db, realm, &ids).await.expect("reads");
        many.sort_by_key(|one| one.value.client.id.clone());
        assert_eq!(many, found);
        assert!(found.iter().all(|one| one.value.scope_mappings == ["a".into(), "b".into()]));
        assert_eq!(records::find(db, realm, &"c007".into()).await.expect("reads").as_ref(), Some(&found[7]));
        assert_eq!(
            records::find_by_client_id(db, realm, "app-7").await.expect("reads").as_ref(),
            Some(&found[7])
        );
    }
}

#[tokio::test]
async fn user_record_lists_credentials_in_order_and_without_secrets() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &with_realm(&fresh).await;
        let alice = user("alice", "alice");
        add(db, realm, &alice).await;
        for (id, kind) in [("z", "otp"), ("a", "password")] {
            let secret_data = "hidden".to_owned();
            let credential_data = "hidden".to_owned();
            let new = Credential {
                id: id.into(),
                kind: kind.into(),
                secret_data,
                credential_data,
                ..Credential::default()
            };
            db.write(async |tx| credentials::insert(&tx, realm, &alice.id, &new).await)
                .await
                .expect("inserts");
        }

        let record = users::load(db, realm, &alice.id).await.expect("reads").expect("is there").value;

        assert_eq!(
            serde_json::json!(record.credentials),
            serde_json::json!([{"id": "z", "type": "otp", "createdDate": 0}, {"id": "a", "type": "password", "createdDate": 0}])
        );
    }
}

#[tokio::test]
async fn realm_summaries_span_pages_and_are_sorted_by_name() {
    for fresh in support::each().await {
        let named = |number: u32| keyraft_model::Realm {
            name: format!("n{:03}", 500 - number),
            ..realm(&format!("r{number:03}"))
        };
        let all: Vec<_> = (0..=500).map(named).collect();
        let insert = async |tx| {
            for realm in &all {
                realms::insert(&tx, realm).await?;
            }
            Ok::<_, keyraft_store::Error>(())
        };
        fresh.db.write(insert).await.expect("inserts");

        let listed = realm_lists::summaries(&fresh.db).await.expect("reads");

        assert!(listed.into_iter().eq(all.iter().rev().map(realm_lists::RealmSummary::from)));
    }
}
