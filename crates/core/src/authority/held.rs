//! The permissions that a caller holds over all realms.

use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, Mutex, PoisonError},
};

use keyraft_model::RealmId;

use super::{AdminRole, AdminRoles, Asker, Power, Right};
use crate::{ClientView, UserRecord};

/// The number of callers whose permissions a realm remembers.
const CALLERS: usize = 16;

/// A caller's permissions over every realm. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Permissions {
    by_realm: Arc<HashMap<RealmId, AdminRoles>>,
    /// The realm over which the caller counts as `realm-admin` because they have all its other roles.
    complete: Option<RealmId>,
    may_create_realms: bool,
    has_everything: bool,
}

impl FromIterator<Power> for Permissions {
    fn from_iter<T: IntoIterator<Item = Power>>(powers: T) -> Self {
        let (mut all, mut by_realm) = (Self::default(), HashMap::<RealmId, AdminRoles>::new());
        for power in powers {
            match power {
                Power::Over(realm, role) => by_realm.entry(realm).or_default().insert(role),
                Power::CreateRealm => all.may_create_realms = true,
                Power::Everything => all.has_everything = true,
            }
        }
        Self { by_realm: Arc::new(by_realm), ..all }
    }
}

impl Permissions {
    /// Whether the caller has `right` in a realm.
    pub fn allows(&self, realm: &RealmId, right: Right) -> bool {
        right.allows(self.clone().in_realm(realm).roles(realm))
    }

    /// Whether the caller has `right` in any realm.
    pub fn allows_anywhere(&self, right: Right) -> bool {
        self.by_realm.keys().any(|realm| self.allows(realm, right))
    }

    /// The permissions for a request to `realm`. `<realm>-realm` in `master` has no `realm-admin`, so holding all its
    /// roles stands for it.
    pub(super) fn in_realm(self, realm: &RealmId) -> Self {
        Self { complete: self.roles(realm).is_complete().then(|| realm.clone()), ..self }
    }

    pub(super) fn roles(&self, realm: &RealmId) -> AdminRoles {
        let mut roles = self.by_realm.get(realm).copied().unwrap_or_default();
        if self.complete.as_ref() == Some(realm) {
            roles.insert(AdminRole::RealmAdmin);
        }
        roles
    }

    pub(super) fn may_create_realms(&self) -> bool {
        self.may_create_realms
    }

    pub(super) fn has(&self, power: &Power) -> bool {
        self.has_everything
            || match power {
                Power::Over(realm, role) => self.roles(realm).has(*role),
                Power::CreateRealm => self.may_create_realms,
                Power::Everything => false,
            }
    }
}

/// The permissions of the latest callers from one version of a realm. In `master`, `admin` includes 21 roles per realm,
/// which are too many to resolve for each request.
#[derive(Debug, Default)]
pub(super) struct Recent(Mutex<VecDeque<Caller>>);

#[derive(Debug)]
struct Caller {
    user: Arc<UserRecord>,
    client: Arc<ClientView>,
    scopes: Vec<String>,
    permissions: Permissions,
}

impl Recent {
    /// The remembered permissions of a caller, or those that `resolve` finds.
    pub(super) fn get_or(&self, asker: &Asker, resolve: impl FnOnce() -> Permissions) -> Permissions {
        let callers = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // Prevents stale permissions: a user or client that has changed is another allocation.
        let is_same = |known: &&Caller| {
            Arc::ptr_eq(&known.user, &asker.user)
                && Arc::ptr_eq(&known.client, &asker.client)
                && known.scopes == asker.scopes
        };
        if let Some(known) = callers().iter().find(is_same) {
            return known.permissions.clone();
        }
        let permissions = resolve();
        let mut callers = callers();
        callers.truncate(CALLERS - 1);
        callers.push_front(Caller {
            user: Arc::clone(&asker.user),
            client: Arc::clone(&asker.client),
            scopes: asker.scopes.clone(),
            permissions: permissions.clone(),
        });
        permissions
    }
}
