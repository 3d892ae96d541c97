//! Realm creation and import against a real store.

use std::path::PathBuf;

use keyraft_core::storage::seal;
use keyraft_crypto::{Secret, password::Hasher, seal::MasterKeys};
use keyraft_model::{Conflict, JsonObject, RealmId, UnixMs};
use keyraft_store::{
    Db, DbSettings, RealmParts, RolesOf, clients, credentials, realm_parts, realms, role_lists, roles, users,
};
use keyraft_transfer::{
    bootstrap::{self, BootstrapAdmin},
    import::{self, IfRealmExists, ImportOutcome, TransferProgress},
};
use serde_json::{Value, json};

const NOW: UnixMs = UnixMs(1_800_000_000_000);

struct Fixture {
    store: Db,
    hasher: Hasher,
    folder: PathBuf,
}

impl Fixture {
    async fn open() -> Self {
        let folder = std::env::temp_dir().join(format!("keyraft-core-{}", keyraft_crypto::random::uuid()));
        let masters = MasterKeys::parse(["a passphrase of more than 32 characters"]).expect("is long enough");
        let settings = DbSettings::new(format!("sqlite:{}", folder.join("k.db").display()));
        let (store, _) = seal::open_store(&settings, &masters, "test").await.expect("opens");
        Self { store, hasher: Hasher::with_threads(1).expect("starts"), folder }
    }

    async fn bootstrap(&self) {
        let first = BootstrapAdmin {
            has_lockouts: false,
            username: "Admin".into(),
            password: Some(Secret::new("admin")),
            client_id: "temp-admin".into(),
            client_secret: Some(Secret::new("s3cret")),
        };
        assert!(bootstrap::run(&self.store, &self.hasher, &first, NOW).await.expect("makes master"));
        assert!(!bootstrap::run(&self.store, &self.hasher, &first, NOW).await.expect("is there already"));
    }

    async fn create(&self, representation: Value) -> RealmId {
        let representation = representation.as_object().expect("an object").clone();
        import::create_realm(&self.store, &self.hasher, representation, NOW).await.expect("is made").0
    }

    async fn parts(&self, name: &str) -> RealmParts {
        realm_parts::load_by_name(&self.store, name).await.expect("reads").expect("is there")
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

#[expect(clippy::needless_pass_by_value, reason = "reads better at its callers' `json!`")]
fn object(value: Value) -> JsonObject {
    value.as_object().expect("an object").clone()
}

#[tokio::test]
async fn first_start_creates_master_with_a_temporary_administrator() {
    let fixture = Fixture::open().await;
    fixture.bootstrap().await;

    let master = fixture.parts("master").await;
    let id = &master.realm.id;
    let admin = users::find_by_username(&fixture.store, id, "admin").await.expect("reads").expect("is there");
    let held = role_lists::list(&fixture.store, id, RolesOf::User(&admin.value.id)).await.expect("reads");
    let stored = credentials::list(&fixture.store, id, &admin.value.id).await.expect("reads");
    let client =
        clients::find_by_client_id(&fixture.store, id, "temp-admin").await.expect("reads").expect("is there");
    let account = users::find_service_account(&fixture.store, id, &client.value.id).await.expect("reads");

    assert_eq!(admin.value.attribute("is_temporary_admin"), Some("true"));
    assert_eq!((held.len(), stored.len()), (2, 1));
    assert_eq!(client.value.secret.as_deref(), Some("s3cret"));
    assert!(account.is_some());
    assert_eq!(master.realm.access_token_lifespan, 60);
    assert_eq!(
        master.components.iter().filter(|component| component.provider_id.contains("generated")).count(),
        4
    );
}

#[tokio::test]
async fn new_realm_gets_a_management_client_whose_roles_admin_includes() {
    let fixture = Fixture::open().await;
    fixture.bootstrap().await;

    let id = fixture.create(json!({"realm": "Demo", "enabled": true})).await;

    let demo = fixture.parts("Demo").await;
    let master = fixture.parts("master").await;
    let client =
        clients::find_by_client_id(&fixture.store, &master.realm.id, "Demo-realm").await.expect("reads");
    let client = client.expect("is there").value;
    let admin = master.roles.iter().find(|role| role.name == "admin").expect("is there");
    let of_client: Vec<_> =
        master.roles.iter().filter(|role| role.client.as_ref() == Some(&client.id)).collect();
    assert_eq!(demo.realm.master_admin_client, client.id);
    assert_eq!(of_client.len(), 21);
    assert!(of_client.iter().all(|role| admin.composites.contains(&role.id)));
    assert!(client.default_client_scopes.is_empty() && client.protocol.is_none());
    let default =
        roles::find(&fixture.store, &id, &demo.realm.default_role).await.expect("reads").expect("is there");
    assert_eq!((default.value.name.as_str(), default.value.composites.len()), ("default-roles-demo", 4));
}

#[tokio::test]
async fn a_taken_name_is_a_conflict_and_changes_nothing() {
    let fixture = Fixture::open().await;
    fixture.bootstrap().await;
    fixture.create(json!({"realm": "demo"})).await;

    let again =
        import::create_realm(&fixture.store, &fixture.hasher, object(json!({"realm": "demo"})), NOW).await;

    assert!(matches!(again, Err(keyraft_core::Error::Conflict { what: Conflict::Realm, .. })));
    assert_eq!(realms::names(&fixture.store).await.expect("reads").len(), 2);
}

#[tokio::test]
async fn concurrent_first_starts_import_the_same_file_once() {
    let fixture = Fixture::open().await;
    let store = &fixture.store;
    let hasher = &fixture.hasher;
    let progress = TransferProgress::default();
    let prepare = async || {
        let representation = vec![object(json!({"realm": "shop"}))];
        let batch =
            import::ImportBatch::prepare(store, hasher, representation, IfRealmExists::Skip, NOW, &progress)
                .await;
        let mut batch = batch.expect("fits");
        bootstrap::ensure_master(&mut batch, store, hasher, &BootstrapAdmin::default(), NOW)
            .await
            .expect("fits");
        batch
    };
    let one = prepare().await;
    let other = prepare().await;

    let first = one.write(store, &progress).await.expect("writes");
    let later = other.write(store, &progress).await.expect("gives way");

    assert_eq!((first.has_first_admin, first.reports[0].outcome), (true, ImportOutcome::Created));
    assert_eq!((later.has_first_admin, later.reports[0].outcome), (false, ImportOutcome::Skipped));
}

#[tokio::test]
async fn import_is_atomic_and_names_the_failing_path() {
    let fixture = Fixture::open().await;
    fixture.bootstrap().await;
    let good = object(json!({"realm": "good"}));
    let bad = object(json!({"realm": "bad", "users": [{"username": "x", "clientRoles": {"nope": ["r"]}}]}));

    let refused = import::import(
        &fixture.store,
        &fixture.hasher,
        vec![good, bad],
        IfRealmExists::Skip,
        NOW,
        &TransferProgress::default(),
    )
    .await;

    let text = refused.expect_err("is refused").to_string();
    assert!(text.contains("$.users[0].clientRoles.nope") && text.contains("nope"), "{text}");
    assert_eq!(realms::names(&fixture.store).await.expect("reads").len(), 1);
}

#[tokio::test]
async fn existing_realm_is_skipped_or_replaced_whole() {
    let fixture = Fixture::open().await;
    fixture.bootstrap().await;
    let representation =
        |title: &str| vec![object(json!({"realm": "demo", "id": "d", "displayName": title}))];
    let import = async |title: &str, if_exists| {
        import::import(
            &fixture.store,
            &fixture.hasher,
            representation(title),
            if_exists,
            NOW,
            &TransferProgress::default(),
        )
        .await
        .map(|reports| reports[0].outcome)
    };

    assert_eq!(import("one", IfRealmExists::Skip).await.expect("imports"), ImportOutcome::Created);
    assert_eq!(import("two", IfRealmExists::Skip).await.expect("imports"), ImportOutcome::Skipped);
    assert!(import("two", IfRealmExists::Refuse).await.is_err());
    assert_eq!(import("three", IfRealmExists::Replace).await.expect("imports"), ImportOutcome::Replaced);
    assert_eq!(fixture.parts("demo").await.realm.display_name.as_deref(), Some("three"));
}

#[tokio::test]
async fn import_creates_a_mapped_but_undefined_role() {
    let fixture = Fixture::open().await;
    let representation = object(json!({"realm": "r", "users": [{"username": "x", "realmRoles": ["new"]}]}));

    let (id, report) =
        import::create_realm(&fixture.store, &fixture.hasher, representation, NOW).await.expect("is made");

    let user = users::find_by_username(&fixture.store, &id, "x").await.expect("reads").expect("is there");
    let held = role_lists::list(&fixture.store, &id, RolesOf::User(&user.value.id)).await.expect("reads");
    let role = roles::find(&fixture.store, &id, &held[0]).await.expect("reads").expect("is there");
    assert_eq!(role.value.name, "new");
    assert_eq!(report.made.len(), 1);
}
