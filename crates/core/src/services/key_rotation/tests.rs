use std::collections::BTreeSet;

use keyraft_cluster::Cluster;
use keyraft_crypto::{keys::Algorithm, password::Hasher, seal::MasterKeys};
use keyraft_model::RealmId;
use keyraft_store::DbSettings;

use super::*;
use crate::{services::outbound::Outbound, storage::seal};

const DAY: DurationMs = DurationMs(24 * 3_600_000);

/// Creates a realm with a three-day rotation period, two generated key pairs, a secret and an imported key.
async fn realm(core: &Core) -> Realm {
    let mut realm = Realm { id: "shop".into(), name: "shop".to_owned(), ..Realm::default() };
    realm.attributes.insert(DAYS.to_owned(), "3".to_owned());
    let mut keys = ["rsa-generated", "ecdsa-generated", "hmac-generated"].map(|provider| Component {
        id: provider.into(),
        parent_id: realm.id.to_string(),
        provider_id: provider.to_owned(),
        provider_type: KEY_PROVIDER.to_owned(),
        config: [("priority".to_owned(), vec!["100".to_owned()])].into_iter().collect(),
        ..Component::default()
    });
    let now = core.cluster.view().await.expect("views").now();
    key_providers::fill(&mut keys, "shop", now).await.expect("is made");
    let mut imported = Component { id: "imported".into(), provider_id: "rsa".to_owned(), ..keys[0].clone() };
    imported.config.insert("priority".to_owned(), vec!["50".to_owned()]);
    let insert = core.store.write(async |tx| {
        keyraft_store::realms::insert(&tx, &realm).await?;
        for key in &keys {
            components::insert(&tx, &realm.id, key).await?;
        }
        components::insert(&tx, &realm.id, &imported).await
    });
    insert.await.expect("they are stored");
    realm
}

async fn listed(core: &Core, realm: &RealmId) -> Vec<Versioned<Component>> {
    let all = components::list(&core.store, realm).await.expect("lists");
    all.into_iter().filter(|component| component.value.provider_type == KEY_PROVIDER).collect()
}

/// Ids of the keys of some providers.
fn of(keys: &[Versioned<Component>], is_signer: bool) -> BTreeSet<String> {
    let those = keys.iter().filter(|key| SIGNERS.contains(&key.value.provider_id.as_str()) == is_signer);
    those.map(|key| key.value.id.to_string()).collect()
}

#[tokio::test]
async fn signing_key_is_rotated_once_by_two_nodes_and_deleted_after_another_period() {
    let folder = std::env::temp_dir().join(format!("keyraft-rotation-{}", keyraft_crypto::random::uuid()));
    let settings = DbSettings::new(format!("sqlite:{}", folder.join("k.db").display()));
    let masters = MasterKeys::parse(["a passphrase of more than 32 characters"]).expect("is long enough");
    let (store, data_keys) = seal::open_store(&settings, &masters, "here").await.expect("opens");
    let cluster =
        Cluster::open(keyraft_cluster::ClusterSettings::new(folder.join("cluster"))).await.expect("opens");
    let hasher = Hasher::with_threads(1).expect("starts");
    let core = Core::new(store, cluster, hasher, data_keys, Outbound::new(true).expect("is made"));
    let realm = realm(&core).await;
    let start = core.cluster.view().await.expect("views").now();
    let period = period(&realm).expect("reads").expect("is asked for");
    let first = listed(&core, &realm.id).await;

    rotate(&core, &realm, start.plus(DurationMs(2 * DAY.0))).await.expect("does nothing");
    assert_eq!(listed(&core, &realm.id).await, first);

    // Both nodes have read the keys before either replaces one.
    let later = start.plus(DurationMs(4 * DAY.0));
    let due = Due::among(&first, period, later);
    for _ in 0..2 {
        apply_due(&core, &realm, &due, later).await.expect("one does it, the other finds it done");
    }
    let second = listed(&core, &realm.id).await;
    assert_eq!(of(&second, false), of(&first, false), "secrets and what was brought stay");
    assert!(of(&second, true).is_superset(&of(&first, true)));
    assert_eq!((of(&first, true).len(), of(&second, true).len()), (2, 4));
    let view = core.realm("shop").await.expect("reads").expect("is there");
    for (algorithm, verifying) in [(Algorithm::RS256, 3), (Algorithm::ES256, 2)] {
        let signs = view.keys.active(algorithm).expect("one signs").kid().to_owned();
        let key = view.keys.iter().find(|key| key.kid == signs).expect("it is among them");
        assert!(!of(&first, true).contains(key.component.id.as_str()), "{algorithm}: the new one signs");
        assert_eq!(view.keys.verifying(algorithm).count(), verifying, "{algorithm}");
    }

    // The new keys are younger than they appear here, by the amount that the clock was advanced.
    let last = later.plus(DurationMs(4 * DAY.0));
    rotate(&core, &realm, last).await.expect("deletes");
    let third = listed(&core, &realm.id).await;
    assert!(of(&third, true).is_disjoint(&of(&first, true)), "what was passive for a period is gone");
    assert_eq!((of(&third, true).len(), of(&third, false)), (4, of(&first, false)));
    core.cluster.shutdown().await.expect("stops");
    core.store.close().await;
    std::fs::remove_dir_all(folder).expect("is removed");
}

#[test]
fn rotation_period_is_a_whole_number_of_days() {
    let period_for = |text: &str| {
        let mut realm = Realm::default();
        realm.attributes.insert(DAYS.to_owned(), text.to_owned());
        period(&realm)
    };

    assert_eq!(period(&Realm::default()).expect("reads"), None);
    assert_eq!(period_for("90").expect("reads"), Some(DurationMs(90 * DAY.0)));
    assert_eq!(period_for("").expect("reads"), None);
    for text in ["0", "-1", "soon", "1.5", "4000"] {
        assert!(
            matches!(period_for(text), Err(Error::Invalid { field, .. }) if field.as_str() == DAYS),
            "{text}"
        );
    }
}

#[test]
fn key_made_passive_by_an_administrator_is_not_deleted() {
    let key = |config: &[(&str, &str)]| {
        let config = config.iter().map(|(name, value)| ((*name).to_owned(), vec![(*value).to_owned()]));
        let value = Component {
            provider_id: "rsa-generated".to_owned(),
            provider_type: KEY_PROVIDER.to_owned(),
            config: config.collect(),
            ..Component::default()
        };
        Versioned { value, ver: 0 }
    };
    let counts = |config: &[(&str, &str)]| {
        let keys = [key(config)];
        let due = Due::among(&keys, DAY, UnixMs(2 * DAY.0));
        (due.to_replace.len(), due.to_delete.len())
    };

    assert_eq!(counts(&[]), (1, 0));
    assert_eq!(counts(&[("enabled", "false")]), (0, 0));
    assert_eq!(counts(&[("active", "false")]), (0, 0));
    assert_eq!(counts(&[("active", "false"), (key_config::PASSIVE_SINCE.key, "1")]), (0, 1));
    assert_eq!(counts(&[("active", "false"), (key_config::PASSIVE_SINCE.key, "86400001")]), (0, 0));
}
