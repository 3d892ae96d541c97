//! What an administrator may do in a realm, and which roles he may give.
//!
//! Authority is the roles that the caller holds as they are stored now, within his client's scope: claims in
//! his token count for nothing. In a realm it comes from the roles of its client `realm-management`; from
//! `master` it comes from the roles of the client that stands for the realm there (`<realm>-realm`).
//!
//! A role that carries authority is given by nobody who does not hold that authority himself. Everything that
//! can bring a role to someone (mappings, composites, groups, default roles, scopes, mappers) asks
//! [`Authority::may_give`] first; taking over an account or a client that holds more authority than the
//! caller does is giving it to himself, and asks [`Authority::covers`].
//!
//! `manage-realm` needs no gift: its holder decides how people prove who they are, and so may be anybody in his realm
//! (`docs/decisions/0020-manage-realm-is-full-control.md`).

mod held;
mod rights;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use keyraft_model::{ClientUuid, RealmId, RoleId};

pub use held::Permissions;
pub use rights::{AdminRole, AdminRoles, Right};

use crate::{Core, Error, RealmView, UserRecord, authz, view::ClientView};

/// The realm whose administrators may administer every realm.
pub const MASTER: &str = "master";

/// The client whose roles are authority over its own realm.
pub const REALM_MANAGEMENT: &str = "realm-management";

/// Who asks: a user at a client, both as stored now.
#[derive(Clone, Debug)]
pub struct Asker {
    /// His realm.
    pub realm: Arc<RealmView>,
    /// Himself.
    pub user: Arc<UserRecord>,
    /// The client that he asks through.
    pub client: Arc<ClientView>,
    /// Client scopes that were granted to it beyond its default ones, by name.
    pub scopes: Vec<String>,
}

impl Asker {
    /// The roles that count: those he holds and his client may carry.
    pub fn roles(&self) -> HashSet<RoleId> {
        let defaults = self.realm.scopes_of(&self.client.client.default_client_scopes);
        let optional = self.realm.scopes_of(&self.client.client.optional_client_scopes);
        let asked = optional.filter(|scope| self.scopes.contains(&scope.name));
        let scopes: Vec<_> = defaults.chain(asked).collect();
        authz::granted_roles(&self.realm, &self.client, &self.user, &scopes)
            .iter()
            .map(|role| role.id.clone())
            .collect()
    }
}

/// A caller's authority over one realm.
#[derive(Clone, Debug, Default)]
pub struct Authority {
    roles: AdminRoles,
    sources: Sources,
    may_create_realms: bool,
}

/// Which roles of a realm carry authority, and over what. In `master` that is every realm at once.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// What a role means, by its id; composites are not resolved here.
    powers: Arc<HashMap<RoleId, Power>>,
    /// What the caller has.
    held: Permissions,
}

/// What authority is made of in a realm.
#[derive(Debug)]
pub struct Management {
    /// The client that stands for each realm there.
    clients: Vec<(RealmId, ClientUuid)>,
    /// What the roles mean.
    powers: Arc<HashMap<RoleId, Power>>,
    recent: held::Recent,
}

/// One piece of authority.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Power {
    /// An admin role over a realm.
    Over(RealmId, AdminRole),
    /// `create-realm` in `master`.
    CreateRealm,
    /// `admin` in `master`: whatever there is and will be.
    Everything,
}

impl Authority {
    /// Whether the caller has `right`.
    pub fn has(&self, right: Right) -> bool {
        right.allows(self.roles)
    }

    /// The admin roles that the caller has over the realm.
    pub fn roles(&self) -> AdminRoles {
        self.roles
    }

    /// Whether the caller may create realms.
    pub fn may_create_realms(&self) -> bool {
        self.may_create_realms
    }

    /// Whether a role is one that authority is made of, directly and not by what it includes.
    pub fn is_admin_role(&self, role: &RoleId) -> bool {
        self.sources.powers.contains_key(role)
    }

    /// Whether the caller may give a role of `realm`: he has all the authority that it carries.
    pub fn may_give(&self, realm: &RealmView, role: &RoleId) -> bool {
        self.covers(realm, [role])
    }

    /// Whether the caller has all the authority that these roles of `realm` carry together.
    pub fn covers<'a>(&self, realm: &'a RealmView, roles: impl IntoIterator<Item = &'a RoleId>) -> bool {
        let powers = realm.roles.effective(roles);
        powers
            .iter()
            .filter_map(|role| self.sources.powers.get(&role.id))
            .all(|power| self.sources.has(power))
    }

    /// Whether the caller has all the authority that a user of `realm` has.
    pub fn covers_user(&self, realm: &RealmView, user: &UserRecord) -> bool {
        let held = authz::held_roles(realm, user);
        held.iter().filter_map(|role| self.sources.powers.get(&role.id)).all(|power| self.sources.has(power))
    }

    /// Refuses a caller who lacks a permission that the user has.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn require_user(&self, realm: &RealmView, user: &UserRecord) -> Result<(), Error> {
        if self.covers_user(realm, user) {
            Ok(())
        } else {
            Err(Error::Denied("the user has more authority than the caller"))
        }
    }

    /// Whether the caller has every permission that a user of the realm can have.
    pub fn covers_everyone(&self) -> bool {
        self.sources.powers.values().all(|power| self.sources.has(power))
    }
}

impl Sources {
    fn has(&self, power: &Power) -> bool {
        self.held.has(power)
    }
}

/// What the roles of a realm mean, when `management` is the client that stands for each realm there.
fn powers(realm: &RealmView, management: &[(RealmId, ClientUuid)]) -> HashMap<RoleId, Power> {
    let mut powers = HashMap::new();
    for (over, client) in management {
        for role in realm.roles.of(Some(client)) {
            if let Some(admin) = AdminRole::from_name(&role.name) {
                powers.insert(role.id.clone(), Power::Over(over.clone(), admin));
            }
        }
    }
    if realm.realm.realm == MASTER {
        let named = [("admin", Power::Everything), ("create-realm", Power::CreateRealm)];
        for (name, power) in named {
            powers.extend(realm.roles.find_by_name(None, name).map(|role| (role.id.clone(), power)));
        }
    }
    powers
}

impl Core {
    /// What `asker` may do in `target`. An administrator of neither that realm nor `master` may do nothing.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn authority(&self, asker: &Asker, target: &RealmView) -> Result<Authority, Error> {
        let from_master = asker.realm.realm.realm == MASTER;
        if !from_master && asker.realm.realm.id != target.realm.id {
            return Ok(Authority::default());
        }
        let held = self.permissions(asker).await?.in_realm(&target.realm.id);
        let (roles, may_create_realms) = (held.roles(&target.realm.id), held.may_create_realms());
        let powers = Arc::clone(&self.management(target).await?.powers);
        Ok(Authority { roles, sources: Sources { powers, held }, may_create_realms })
    }

    /// The permissions of `asker` over all realms, without loading any of them.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn permissions(&self, asker: &Asker) -> Result<Permissions, Error> {
        let own = self.management(&asker.realm).await?;
        Ok(own
            .recent
            .get_or(asker, || asker.roles().iter().filter_map(|id| own.powers.get(id)).cloned().collect()))
    }

    /// Whether authority over a realm is made of a client's roles: nobody changes such a client.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn is_management(&self, realm: &RealmView, client: &ClientUuid) -> Result<bool, Error> {
        Ok(self.management_clients(realm).await?.iter().any(|(_, id)| id == client))
    }

    /// The clients of a realm whose roles are authority, each with the realm that it is over.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn management_clients<'a>(
        &self,
        realm: &'a RealmView,
    ) -> Result<&'a [(RealmId, ClientUuid)], Error> {
        Ok(&self.management(realm).await?.clients)
    }

    /// What authority is made of in a realm. It is found out once for each version of the realm: `master` has a new one
    /// when a realm comes or goes, because its client and roles do.
    async fn management<'a>(&self, realm: &'a RealmView) -> Result<&'a Management, Error> {
        let find = async || {
            let clients = self.find_management_clients(realm).await?;
            let powers = Arc::new(powers(realm, &clients));
            Ok::<_, Error>(Management { clients, powers, recent: held::Recent::default() })
        };
        realm.management.get_or_try_init(find).await
    }

    async fn find_management_clients(&self, realm: &RealmView) -> Result<Vec<(RealmId, ClientUuid)>, Error> {
        if realm.realm.realm != MASTER {
            let client = self.client(realm, REALM_MANAGEMENT).await?;
            return Ok(client
                .map(|client| (realm.realm.id.clone(), client.client.id.clone()))
                .into_iter()
                .collect());
        }
        let all = self.list_realm_summaries().await?;
        let with_client = all.into_iter().filter(|realm| !realm.master_admin_client.is_empty());
        Ok(with_client.map(|realm| (realm.id, realm.master_admin_client)).collect())
    }
}

#[cfg(test)]
mod tests;
