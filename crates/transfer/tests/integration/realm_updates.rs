//! A realm that was updated from its journal equals a freshly loaded one, in memory and in the disk cache.

use std::{sync::Arc, time::Duration};

use keyraft_core::{Core, Error, RealmView, runtime::supervised_tasks::TaskHeartbeat, storage::disk_cache};
use keyraft_crypto::password::Hasher;
use keyraft_management::{AdministrationExt as _, realms::CacheKind, role_lists::RoleList};
use keyraft_model::{ClientScope, ClientUuid, Group, GroupId, ListKey, RealmId, Role, UnixMs};
use keyraft_realm::representation::role::RoleRepresentation;
use keyraft_store::{
    ReadSource as _, RolesOf, client_scopes, groups, realm_journal, realm_lists, realm_parts, realms, roles,
};
use keyraft_transfer::{
    bootstrap::{self, BootstrapAdmin},
    import::{self, IfRealmExists, TransferProgress},
};
use serde_json::{Value, json};

use crate::support::{Folder, TestDatabase, fill, node, stop, store, within};

/// The number of kinds of [`operate`] that never need a reload, and of all kinds.
const JOURNALED: usize = 18;
const KINDS: usize = 23;

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).expect("fits") % limit.max(1)
    }

    /// Picks by name, because ids differ between runs.
    fn pick<'a, T>(&mut self, all: impl Iterator<Item = &'a T>, name: fn(&T) -> &str) -> Option<&'a T> {
        let mut all: Vec<_> = all.collect();
        all.sort_by(|a, b| name(a).cmp(name(b)));
        all.get(self.below(all.len())).copied()
    }
}

fn input<T: serde::de::DeserializeOwned>(value: &Value) -> T {
    serde_json::from_value(value.clone()).expect("parses")
}

async fn lab(core: &Core) -> Arc<RealmView> {
    core.realm("lab").await.expect("reads").expect("exists")
}

async fn loaded(core: &Core) -> RealmView {
    RealmView::of(realm_parts::load_by_name(&core.store, "lab").await.expect("reads").expect("exists"))
}

#[track_caller]
fn assert_same(view: &RealmView, fresh: &RealmView, when: &str) {
    // The order of mappers matters only among those of one provider.
    let ordered = |of: &RealmView| {
        let mappers = of.identity_provider_mappers.sorted_by(ListKey::Alias).collect::<Vec<_>>();
        keyraft_model::Realm {
            identity_provider_mappers: json!(mappers).into(),
            ..of.settings.as_ref().clone()
        }
    };
    assert_eq!((view.ver, ordered(view), &view.scopes), (fresh.ver, ordered(fresh), &fresh.scopes), "{when}");
    for key in [ListKey::Id, ListKey::Alias, ListKey::VisibleAlias, ListKey::Organization] {
        assert!(view.identity_providers.sorted_by(key).eq(fresh.identity_providers.sorted_by(key)), "{when}");
        assert!(
            view.identity_provider_mappers.sorted_by(key).eq(fresh.identity_provider_mappers.sorted_by(key)),
            "{when}"
        );
    }
    assert_eq!(view.roles, fresh.roles, "{when}");
    assert_eq!(view.groups, fresh.groups, "{when}");
    assert_eq!(view.organization_groups, fresh.organization_groups, "{when}");
    assert_eq!(view.organizations, fresh.organizations, "{when}");
}

/// A reload parses the settings again.
fn is_update_of(view: &RealmView, earlier: &RealmView) -> bool {
    Arc::ptr_eq(&view.settings, &earlier.settings)
}

/// Two nodes with the realm `lab`, which has organizations enabled, a client scope and that many roles.
async fn nodes(database: &TestDatabase, folder: &Folder, size: usize) -> [Core; 2] {
    fill(&store(database).await).await;
    let folder = folder.join(database.name());
    let here = node(database, &folder.join("here"), None).await;
    let there = node(database, &folder.join("there"), Some(here.cluster.clone())).await;
    let scope = ClientScope { id: "scope".into(), ..ClientScope::default() };
    let id = RealmId::from("lab");
    let all: Vec<_> = (0..size)
        .map(|n| Role { id: format!("r{n}").into(), name: format!("r{n}"), ..Role::default() })
        .collect();
    let written = here.store.write(async |tx| {
        let mut found = realms::find(&tx, &id).await?.expect("exists");
        found.value.extra.insert("organizationsEnabled".into(), true.into());
        realms::update(&tx, &found.value, found.ver).await?;
        roles::insert_all(&tx, &id, &all).await?;
        client_scopes::insert(&tx, &id, &scope).await
    });
    written.await.expect("writes");
    [here, there]
}

/// Runs an admin operation on random entities. Returns `None` if it has none to work on, or is refused.
async fn operate(core: &Core, realm: &RealmView, kind: usize, random: &mut Random) -> Option<()> {
    let admin = core.admin();
    let by = &core.system_actor();
    let shop = ClientUuid::from("shop");
    let [group, parent] = [(); 2]
        .map(|()| random.pick(realm.groups.iter().chain(realm.organization_groups.iter()), |one| &one.name));
    let [role, composite] = [(); 2].map(|()| random.pick(realm.roles.iter(), |one| &one.name));
    let organization = random.pick(realm.organizations.iter(), |one| &one.name);
    let name = format!("n{}", random.below(1 << 30));
    let domain = format!("d{}.test", random.below(8));
    let body = &json!({"name": name, "attributes": {"a": [name]}, "domains": [{"name": domain}]});
    let parent = parent.map(|parent| &parent.id);
    let scope = "scope".into();
    let result = match kind {
        0 => admin.create_group(by, realm, None, &input(body)).await.map(drop),
        1 | 2 => admin.create_group(by, realm, parent, &input(body)).await.map(drop),
        3 => admin
            .create_group(by, realm, Some(&GroupId::from(organization?.id.as_str())), &input(body))
            .await
            .map(drop),
        4 => admin.update_group(by, realm, group?, &input(body)).await,
        5 => admin.move_group(by, realm, group?, parent, &input(body)).await,
        6 => admin.delete_group(by, realm, group?).await,
        7 | 8 => admin.create_role(by, realm, (kind == 8).then_some(&shop), &input(body)).await.map(drop),
        9 => admin.update_role(by, realm, role?, &input(body)).await,
        10 | 11 => admin.create_organization(by, realm, &input(body)).await.map(drop),
        12 => admin.update_organization(by, realm, organization?, &input(body)).await,
        13 => admin.delete_organization(by, realm, &organization?.id).await,
        14 => admin.revoke_roles_by_id(by, realm, RolesOf::Group(&group?.id), &group?.roles).await,
        15 => admin.revoke_roles_by_id(by, realm, RolesOf::Role(&role?.id), &role?.composites).await,
        16..=18 => {
            let holder = [RolesOf::Group(&group?.id), RolesOf::Role(&composite?.id), RolesOf::Scope(&scope)]
                [kind - 16];
            admin
                .grant_roles(
                    by,
                    realm,
                    RoleList { holder, client: role?.client.as_ref() },
                    &[RoleRepresentation::reference(role?)],
                )
                .await
        }
        19 | 20 => admin.delete_role(by, realm, role?).await,
        21 => admin.set_default_group(by, realm, &group?.id, true).await,
        _ => admin.clear_cache(by, realm, CacheKind::Realm).await,
    };
    assert!(!matches!(result, Err(Error::Unavailable(_))), "{result:?}");
    result.ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn updated_realm_equals_a_loaded_one_after_each_random_operation() {
    let folder = Folder::new();
    for (database, seed) in TestDatabase::each(&folder).into_iter().zip(1..) {
        let both = nodes(&database, &folder, 3).await;
        let mut random = Random(seed);
        let mut done = [0; KINDS];
        let lagging =
            node(&database, &folder.join(&format!("lagging-{seed}")), Some(both[0].cluster.clone())).await;
        for step in 0..400 {
            let kind = random.below(KINDS);
            let writer = random.below(2);
            let before = [lab(&both[0]).await, lab(&both[1]).await];

            let outcome = Box::pin(operate(&both[writer], &before[writer], kind, &mut random)).await;

            done[kind] += usize::from(outcome.is_some());
            let fresh = loaded(&lagging).await;
            let when = format!("seed {seed}, step {step}, kind {kind}");
            for (core, before) in both.iter().zip(&before) {
                let view = lab(core).await;
                assert_same(&view, &fresh, &when);
                assert!(
                    kind >= JOURNALED || before.position.is_none() || is_update_of(&view, before),
                    "{when}"
                );
            }
            if random.below(8) == 0 {
                assert_same(&*lab(&lagging).await, &fresh, &when);
            }
        }
        assert!(!done.contains(&0), "{done:?}");
        stop(lagging).await;
    }
}

/// The number of kinds of [`operate_on_provider`] that never need a reload, and of all kinds.
const JOURNALED_OF_PROVIDERS: usize = 11;
const KINDS_OF_PROVIDERS: usize = 14;

/// Like [`operate`], for identity providers and their mappers.
async fn operate_on_provider(core: &Core, realm: &RealmView, kind: usize, random: &mut Random) -> Option<()> {
    let admin = core.admin();
    let by = &core.system_actor();
    let name = format!("n{}", random.below(1 << 30));
    let provider = random.pick(realm.identity_providers.iter(), |one| &one.alias);
    let mapper =
        random.pick(realm.identity_provider_mappers.iter(), |one| one.name.as_deref().unwrap_or_default());
    let organization = random.pick(realm.organizations.iter(), |one| &one.name);
    let is_hidden = random.below(2) == 0;
    let of_provider = |alias: &str| {
        let config = json!({"clientSecret": format!("clear-{name}")});
        input(&json!({"alias": alias, "providerId": "github", "hideOnLogin": is_hidden, "config": config}))
    };
    let of_mapper = |alias: &str, length: usize| {
        let config = json!({"note": "x".repeat(length)});
        input(
            &json!({"name": name, "identityProviderAlias": alias, "identityProviderMapper": "m", "config": config}),
        )
    };
    let alias = provider.map(|provider| provider.alias.as_str());
    let result = match kind {
        0 | 1 => admin.create_identity_provider(by, realm, &of_provider(&name)).await,
        2 => admin.update_identity_provider(by, realm, alias?, &of_provider(alias?)).await,
        3 | 4 => admin.add_identity_provider_mapper(by, realm, &of_mapper(alias?, 1)).await.map(drop),
        5 => {
            let changed = of_mapper(mapper?.identity_provider_alias.as_deref()?, 2);
            admin.update_identity_provider_mapper(by, realm, &mapper?.id, &changed).await
        }
        6 => admin.remove_identity_provider_mapper(by, realm, &mapper?.id).await,
        7 => admin.create_organization(by, realm, &input(&json!({"name": name}))).await.map(drop),
        8 => admin.link_organization_identity_provider(by, realm, &organization?.id, alias?).await,
        9 => {
            let linked = realm.identity_providers.iter().find(|one| one.organization_id.is_some())?;
            admin
                .unlink_organization_identity_provider(
                    by,
                    realm,
                    linked.organization_id.as_ref()?,
                    &linked.alias,
                )
                .await
        }
        10 => admin.delete_identity_provider(by, realm, alias?).await,
        11 => admin.update_identity_provider_mapper(by, realm, &mapper?.id, &of_mapper(alias?, 3)).await,
        12 => admin.delete_organization(by, realm, &organization?.id).await,
        _ => {
            let large =
                json!({"alias": name, "providerId": "github", "config": {"note": "x".repeat(40_000)}});
            admin.create_identity_provider(by, realm, &input(&large)).await.expect("creates");
            let realm = lab(core).await;
            admin.update_identity_provider(by, &realm, &name, &of_provider(&name)).await
        }
    };
    assert!(!matches!(result, Err(Error::Unavailable(_))), "{result:?}");
    result.ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn updated_identity_providers_equal_loaded_ones_and_their_secrets_stay_sealed() {
    let folder = Folder::new();
    for (database, seed) in TestDatabase::each(&folder).into_iter().zip(1..) {
        let [here, lagging] = nodes(&database, &folder, 1).await;
        let mut random = Random(seed);
        let mut done = [0; KINDS_OF_PROVIDERS];
        for step in 0..200 {
            let kind = random.below(KINDS_OF_PROVIDERS);
            let before = lab(&here).await;

            let outcome = Box::pin(operate_on_provider(&here, &before, kind, &mut random)).await;

            done[kind] += usize::from(outcome.is_some());
            let view = lab(&here).await;
            let fresh = loaded(&here).await;
            let when = format!("seed {seed}, step {step}, kind {kind}");
            assert_same(&view, &fresh, &when);
            let is_shared =
                view.roles.iter().zip(before.roles.iter()).any(|(new, old)| std::ptr::eq(new, old));
            assert!(kind >= JOURNALED_OF_PROVIDERS || is_shared, "{when}");
            let mut owners = view.identity_providers.values_of(ListKey::Organization);
            assert!(owners.all(|id| view.organizations.find(&id.into()).is_some()), "{when}");
            if random.below(5) == 0 {
                assert_same(&*lab(&lagging).await, &fresh, &when);
            }
        }
        assert!(!done.contains(&0), "{done:?}");
        let mut sql = keyraft_store::statements()[0];
        sql.text = "SELECT doc FROM identity_provider WHERE doc LIKE '%clear-n%' \
                    UNION ALL SELECT doc FROM realm WHERE doc LIKE '%clear-n%'";
        assert!(here.store.rows(sql, Vec::new()).await.expect("reads").is_empty());
        stop(here).await;
    }
}

async fn add_groups(core: &Core, names: &[String]) {
    let id = RealmId::from("lab");
    let written = core.store.write(async |tx| {
        for name in names {
            let group = Group { id: name.as_str().into(), name: name.clone(), ..Group::default() };
            groups::insert(&tx, &id, &group).await?;
        }
        Ok::<_, keyraft_store::Error>(())
    });
    written.await.expect("writes");
}

#[tokio::test(flavor = "multi_thread")]
async fn realm_is_reloaded_unless_the_journal_describes_every_version() {
    let cases: [(&str, &[&'static str]); 3] = [
        ("a release without the journal", &["DELETE FROM grp", "UPDATE realm SET ver = ver + 1"]),
        (
            "a restored database",
            &["DELETE FROM grp WHERE id = 'a restored database 0'", "DELETE FROM realm_journal"],
        ),
        (
            "a later format",
            &["INSERT INTO realm_journal VALUES ('lab', 9223372036854775807, 'x', 0, 'more', '', '', 0)"],
        ),
    ];
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let [here, there] = nodes(&database, &folder, 0).await;
        for (case, statements) in cases {
            add_groups(&here, &[format!("{case} 0")]).await;
            let before = lab(&there).await;
            for text in statements {
                let mut sql = keyraft_store::statements()[0];
                sql.text = text;
                here.store.write(async |tx| tx.rows(sql, Vec::new()).await.map(drop)).await.expect("runs");
            }
            add_groups(&here, &[format!("{case} 1")]).await;
            add_groups(&here, &[format!("{case} 2")]).await;

            let view = lab(&there).await;

            assert_same(&view, &loaded(&here).await, case);
            assert!(!is_update_of(&view, &before), "{case}");
        }
        stop(here).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn updated_realm_shares_its_entries_and_never_shows_half_a_transaction() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let [here, there] = nodes(&database, &folder, 50).await;
        let first = lab(&there).await;
        let idle = lab(&here).await;
        let write = async |writer: u8| {
            for round in 0..15 {
                add_groups(&here, &(0..10).map(|n| format!("{writer}-{round}-{n}")).collect::<Vec<_>>())
                    .await;
            }
        };
        let read = within(Duration::from_mins(2), "all groups are seen", async || {
            let view = lab(&there).await;
            assert_eq!(view.groups.iter().count() % 10, 0);
            view.groups.iter().count() == 300
        });

        tokio::join!(write(0), write(1), read);

        for (core, before) in [(&there, &first), (&here, &idle)] {
            let view = lab(core).await;
            assert_same(&view, &loaded(core).await, database.name());
            assert!(view.roles.iter().zip(before.roles.iter()).all(|(new, old)| std::ptr::eq(new, old)));
            assert_eq!(before.groups.iter().count(), 0);
        }
        stop(here).await;
    }
}

/// The sizes and times of the files that are large enough to hold the realm, and the number of all files.
fn realm_files(folder: &Folder) -> (Vec<(u64, std::time::SystemTime)>, usize) {
    let list = |path| std::fs::read_dir(path).into_iter().flatten().flatten();
    let files = list(folder.join("PostgreSQL/here/copies/realms")).flat_map(|inner| list(inner.path()));
    let all: Vec<_> = files.filter_map(|file| file.metadata().ok()).collect();
    let large = all.iter().filter(|file| file.len() > 25_000);
    (large.map(|file| (file.len(), file.modified().expect("has a time"))).collect(), all.len())
}

#[tokio::test(flavor = "multi_thread")]
async fn disk_cache_serves_a_large_realm_from_its_changes_and_never_stale() {
    let folder = Folder::new();
    let Some(database) = TestDatabase::server(&folder) else { return };
    let TestDatabase::Server(server) = &database else { return };
    let [here, there] = nodes(&database, &folder, 1_000).await;
    let mut random = Random(3);
    let id = lab(&here).await.id.clone();
    let limit = Duration::from_mins(1);
    within(limit, "the realm is copied", async || realm_files(&folder).1 == 3).await;
    let filling = tokio::spawn(disk_cache::fill::run(here.clone(), TaskHeartbeat::new("fill")));
    within(limit, "the scan has copied the client", async || realm_files(&folder).1 == 5).await;
    let (written, _) = realm_files(&folder);
    lab(&there).await;
    for step in 0..2 * JOURNALED {
        Box::pin(operate(&here, &*lab(&here).await, step % JOURNALED, &mut random)).await;
    }
    for kind in 0..JOURNALED_OF_PROVIDERS {
        Box::pin(operate_on_provider(&here, &*lab(&here).await, kind, &mut random)).await.expect("succeeds");
    }
    let realm = lab(&here).await;
    let role = realm.roles.iter().last().expect("exists");
    here.admin().delete_role(&here.system_actor(), &realm, role).await.expect("deletes");
    let fresh = loaded(&here).await;

    server.stop();
    here.caches.drop_all(&id);

    let copied = here.realm_by_id(&id).await.expect("is copied").expect("exists");
    assert_same(&copied, &fresh, "during the outage");
    assert_eq!(
        (written.len(), &written),
        (1, &realm_files(&folder).0),
        "the realm's file is not written again"
    );
    assert!(matches!(there.realm("lab").await, Err(Error::Unavailable(_))), "its copies are all stale");
    filling.abort();
    stop(here).await;
}

/// Returns a node's `master`, after comparing it and its management clients with the database.
async fn checked_master(core: &Core, when: &str) -> Arc<RealmView> {
    let view = core.realm("master").await.expect("reads").expect("exists");
    let parts = realm_parts::load(&core.store, &view.id).await.expect("reads").expect("exists");
    assert_same(&view, &RealmView::of(parts), when);
    let all = realm_lists::summaries(&core.store).await.expect("reads");
    let mut stored: Vec<_> = all.into_iter().map(|realm| (realm.id, realm.master_admin_client)).collect();
    let mut known = core.management_clients(&view).await.expect("reads").to_vec();
    stored.sort();
    known.sort();
    assert_eq!(known, stored, "{when}");
    view
}

#[tokio::test(flavor = "multi_thread")]
async fn master_follows_new_replaced_and_deleted_realms_without_reading_the_others() {
    let folder = Folder::new();
    let hasher = Hasher::with_threads(1).expect("starts");
    let now = UnixMs(1);
    for database in TestDatabase::each(&folder) {
        let folder = folder.join(database.name());
        let here = node(&database, &folder.join("here"), None).await;
        let lagging = node(&database, &folder.join("lagging"), Some(here.cluster.clone())).await;
        bootstrap::run(&here.store, &hasher, &BootstrapAdmin::default(), now).await.expect("creates");
        let put = async |name: &str| {
            let all = vec![input(&json!({"realm": name}))];
            let progress = TransferProgress::default();
            Box::pin(import::import(&here.store, &hasher, all, IfRealmExists::Replace, now, &progress))
                .await
                .expect("imports");
        };
        put("a").await;
        checked_master(&lagging, "first").await;
        let mut before = checked_master(&here, "first").await;

        for name in ["b", "a", "a", "b"] {
            match here.realm(name).await.expect("reads") {
                Some(realm) => {
                    here.admin().delete_realm(&here.system_actor(), &realm).await.expect("deletes");
                }
                None => put(name).await,
            }

            let from = before.position.as_ref().expect("is journaled");
            let delta =
                realm_journal::since(&here.store, &before.id, from).await.expect("reads").expect("exists");
            assert_eq!((delta.ids.len(), delta.composites.len()), (21, 21));
            before = checked_master(&here, name).await;
            assert!(before.earlier_management.is_some());
        }
        assert!(checked_master(&lagging, "lagging").await.earlier_management.is_some());
        put("a").await;
        checked_master(&lagging, "replaced under another id").await;
        stop(here).await;
    }
}
