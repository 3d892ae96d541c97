//! Tests invitations to organizations, on every database.

use keyraft_model::{Invitation, Organization, Realm, RealmId, UnixMs};
use keyraft_store::{
    Db, Error,
    invitations::{self, InvitationQuery},
    organizations, realms,
};

use crate::support;

fn invitation(id: &str, organization: &str, email: &str, expires: i64) -> Invitation {
    let first_name = Some("Zoë".into());
    let last_name = Some("O'Neil".into());
    let organization = organization.into();
    let email = email.into();
    let sent = UnixMs(1);
    let expires = UnixMs(expires);
    Invitation {
        id: id.into(),
        organization,
        email,
        first_name,
        last_name,
        client: None,
        sent,
        expires,
        roles: vec!["billing".to_owned()],
        is_guest: true,
    }
}

async fn insert(db: &Db, realm: &RealmId, invitation: &Invitation) -> Result<(), Error> {
    db.write(async |tx| invitations::insert(&tx, realm, invitation).await).await
}

#[tokio::test]
async fn invitation_is_unique_per_email_and_organization_and_single_use() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &RealmId::from("r");
        let first = invitation("1", "acme", "zoe@x.test", 10);
        insert(db, realm, &first).await.expect("inserts");
        let double = insert(db, realm, &invitation("2", "acme", "zoe@x.test", 10)).await;
        insert(db, realm, &invitation("2", "beta", "zoe@x.test", 10)).await.expect("another organization's");

        assert!(matches!(double, Err(Error::Conflict { stale: false, .. })));
        assert_eq!(invitations::find(db, realm, &first.id).await.expect("reads"), Some(first.clone()));
        let found = invitations::find_by_email(db, realm, &first.organization, "ZOE@x.test").await;
        assert_eq!(found.expect("reads"), Some(first.clone()));
        let take = async |organization: &str| {
            let organization = organization.into();
            db.write(async |tx| invitations::delete(&tx, realm, &organization, &first.id).await).await
        };
        assert!(!take("beta").await.expect("runs"), "it is another organization's");
        assert!(take("acme").await.expect("runs"));
        assert!(!take("acme").await.expect("runs"), "it was taken");
    }
}

#[tokio::test]
async fn invitations_are_searchable_and_deleted_with_their_organization() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &RealmId::from("r");
        let acme = Organization { id: "acme".into(), name: "acme".into(), ..Organization::default() };
        let settings = Realm { id: realm.clone(), name: "r".into(), ..Realm::default() };
        db.write(async |tx| realms::insert(&tx, &settings).await).await.expect("the realm is inserted");
        db.write(async |tx| organizations::insert(&tx, realm, &acme).await).await.expect("inserts");
        insert(db, realm, &invitation("2", "acme", "zoe@x.test", 10)).await.expect("inserts");
        let bare =
            Invitation { first_name: None, last_name: None, ..invitation("1", "acme", "a_b@x.test", 20) };
        insert(db, realm, &bare).await.expect("inserts");
        let ids = async |query: InvitationQuery| -> Vec<String> {
            let found = invitations::list(db, realm, &acme.id, &query, 0, 10).await.expect("reads");
            found.into_iter().map(|one| one.id.to_string()).collect()
        };
        let all = InvitationQuery::default;

        assert_eq!(ids(all()).await, ["1", "2"]);
        for search in ["ZOË", "neil", "zo*test", "e@x"] {
            assert_eq!(ids(InvitationQuery { search: search.into(), ..all() }).await, ["2"], "{search}");
        }
        assert_eq!(ids(InvitationQuery { search: "_".into(), ..all() }).await, ["1"], "no wildcard");
        assert_eq!(ids(InvitationQuery { email: "Zoe@X.test".into(), ..all() }).await, ["2"]);
        assert_eq!(ids(InvitationQuery { first_name: "zoë".into(), ..all() }).await, ["2"]);
        assert!(ids(InvitationQuery { last_name: "neil".into(), ..all() }).await.is_empty());
        for (now, expired, pending) in
            [(9, &[][..], &["1", "2"][..]), (10, &["2"], &["1"]), (20, &["1", "2"], &[])]
        {
            assert_eq!(ids(InvitationQuery { expired: Some((true, UnixMs(now))), ..all() }).await, expired);
            assert_eq!(ids(InvitationQuery { expired: Some((false, UnixMs(now))), ..all() }).await, pending);
        }
        let second = invitations::list(db, realm, &acme.id, &all(), 1, 1).await.expect("reads");
        assert_eq!(second[0].id.as_str(), "2");
        db.write(async |tx| organizations::delete(&tx, realm, &acme.id).await).await.expect("deletes");
        assert!(ids(all()).await.is_empty());
    }
}
