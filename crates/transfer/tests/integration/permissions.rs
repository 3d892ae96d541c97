//! Calls every administrative operation with actors that lack its permission.

mod authorization;
mod clients;
mod coverage;
mod filters;
mod fine_grained;
mod flows;
mod groups;
mod organizations;
mod own_account;
mod realms;
mod roles;
mod user_jobs;
mod users;
mod workflow_definitions;

use std::sync::Arc;

use keyraft_core::{Core, Error, RealmView, identity::actor::Actor};
use keyraft_model::UnixMs;
use keyraft_realm::admin_roles::{AdminRole, Principal};
use keyraft_transfer::import;
use serde_json::{Value, json};

use crate::support::{Folder, TestDatabase, administrator, node};

/// The realm `lab`, and the actors that must not be able to administer it.
struct Lab {
    core: Core,
    realm: Arc<RealmView>,
    /// Actors without any permission in the realm, by description.
    outsiders: Vec<(&'static str, Actor)>,
    /// An administrator with every `view-` and `query-` role.
    viewer: Actor,
    _folder: Folder,
}

impl Lab {
    /// Imports `lab` with these fields. Users have their name as their id: `alice`, `bob` and `viewer`.
    async fn with(mut representation: Value) -> Self {
        let folder = Folder::new();
        let core = node(&TestDatabase::File(folder.join("k.db")), &folder.join("node"), None).await;
        let user = |name: &str, roles: &[&str]| json!({"id": name, "username": name, "enabled": true, "clientRoles": {"realm-management": roles}});
        let names = AdminRole::ALL.map(AdminRole::name);
        let reading: Vec<_> = names
            .into_iter()
            .filter(|name| name.starts_with("view-") || name.starts_with("query-"))
            .collect();
        representation["realm"] = "lab".into();
        representation["users"] = json!([user("alice", &[]), user("bob", &[]), user("viewer", &reading)]);
        let other = json!({"realm": "other", "users": [user("owner", &["realm-admin"])]});
        let first = keyraft_transfer::bootstrap::BootstrapAdmin::default();
        keyraft_transfer::bootstrap::run(&core.store, &core.hasher, &first, UnixMs(0))
            .await
            .expect("creates master");
        for realm in [representation, other] {
            let realm = realm.as_object().expect("an object").clone();
            import::create_realm(&core.store, &core.hasher, realm, UnixMs(0)).await.expect("imports");
        }
        let view = async |name| core.realm(name).await.expect("reads").expect("exists");
        let realm = view("lab").await;
        let other = view("other").await;
        let owner: Principal = crate::support::principal(&core, &other, "owner").await;
        let outsiders = vec![
            ("a user without roles", administrator(&core, &realm, "bob").await),
            ("another realm's administrator", core.administrator(&owner, &realm).await.expect("resolves")),
            ("an actor for another realm", core.administrator(&owner, &other).await.expect("resolves")),
            ("self-service of another user", Actor::user(&realm.id, &"bob".into())),
            ("a registrant in another realm", Actor::registrant(&other.settings.id)),
        ];
        let viewer = administrator(&core, &realm, "viewer").await;
        assert!(
            viewer.roles().has(AdminRole::ViewUsers) && outsiders[2].1.roles().has(AdminRole::ManageUsers)
        );
        Self { core, realm, outsiders, viewer, _folder: folder }
    }

    /// Asserts that a read is denied to every outsider.
    async fn denies_read<T>(&self, name: &str, operation: impl AsyncFn(&Actor) -> Result<T, Error>) {
        for (description, actor) in &self.outsiders {
            let error = operation(actor).await.err();
            assert!(matches!(error, Some(Error::Denied(_))), "{name} by {description}: {error:?}");
        }
    }

    /// Asserts that a change is denied to every outsider and to the viewer.
    async fn denies_write<T>(&self, name: &str, operation: impl AsyncFn(&Actor) -> Result<T, Error>) {
        self.denies_read(name, &operation).await;
        let error = operation(&self.viewer).await.err();
        assert!(matches!(error, Some(Error::Denied(_))), "{name} by the viewer: {error:?}");
    }
}

/// An operation's error type, which can carry an [`Error`].
trait CoreError {
    fn into_core(self) -> Error;
}

impl CoreError for Error {
    fn into_core(self) -> Error {
        self
    }
}

impl CoreError for keyraft_management::flows::FlowError {
    fn into_core(self) -> Error {
        match self {
            Self::Core(error) => error,
            other => Error::Internal(other.to_string()),
        }
    }
}

/// Asserts that each `read` or `write` operation is denied. The actor is passed before the listed arguments.
macro_rules! denied {
    ($lab:ident; $($access:ident $operation:ident($($argument:expr),*);)*) => {
        $(denied!(@$access $lab, stringify!($operation), async |actor| {
            Box::pin(keyraft_transfer::Transfer::new(&$lab.core).$operation(actor, $($argument),*)).await.map_err(super::CoreError::into_core)
        });)*
    };
    (@read $lab:ident, $name:expr, $call:expr) => { $lab.denies_read($name, $call).await };
    (@write $lab:ident, $name:expr, $call:expr) => { $lab.denies_write($name, $call).await };
}
use denied;
