//! Rewrites references in the transaction of a rename or move, and guards the taking of a referenced name.

use keyraft_macros::boxed_future;
use keyraft_model::{EntityKind, Group, RealmId};
use keyraft_realm::{admin_roles::Permission, group_index::GroupIndex, representation::merge::invalid};
use keyraft_store::{Tx, client_scopes, clients, components, flows, groups, realms, roles};

use super::{
    EntityNames, Kind, ReferenceEffect, ReferenceOwner, Site, names::role_readings, sites::Document,
};
use crate::{
    Error, RealmView,
    auth::client_access::{AccessList, SEPARATOR},
    identity::actor::Actor,
};

/// The creation, rename or move of an entity.
pub struct Rename<'a> {
    /// The caller who renames.
    pub actor: &'a Actor,
    /// Its names so far; none for a new entity.
    pub from: EntityNames,
    /// The new names.
    pub to: EntityNames,
    /// Whether the actor has every permission that the entity gives.
    pub may_grant: bool,
}

impl Rename<'_> {
    /// Points the references to the old names at the new ones.
    ///
    /// # Errors
    /// [`Error::Denied`] if a new name is referenced already, and the actor may not decide what it stands for;
    /// [`Error::Invalid`] if a reference cannot express the new name.
    #[boxed_future]
    pub async fn follow(&self, tx: &Tx, realm: &RealmView) -> Result<(), Error> {
        let may_take_any = self.may_grant
            && self.actor.has(Permission::ManageRealm)
            && self.actor.has(Permission::ManageClients)
            && self.actor.has(Permission::ViewUsers);
        if self.from == self.to || (self.from.all.is_empty() && may_take_any) {
            return Ok(());
        }
        self.follow_in_stores(tx, realm).await?;
        let realm_id = &realm.id;
        let written = &mut Vec::new();
        let found = realms::find(tx, realm_id).await?.ok_or(Error::NotFound(EntityKind::Realm))?;
        if let Some(changed) = self.rewritten(realm, &found.value, written)? {
            realms::update(tx, &changed, found.ver).await?;
        }
        for found in flows::list_configs(tx, realm_id).await? {
            if let Some(changed) = self.rewritten(realm, &found.value, written)? {
                flows::update_config(tx, realm_id, &changed, found.ver).await?;
            }
        }
        for found in components::list(tx, realm_id).await? {
            if let Some(changed) = self.rewritten(realm, &found.value, written)? {
                components::update(tx, realm_id, &changed, found.ver).await?;
            }
        }
        for found in client_scopes::list(tx, realm_id).await? {
            if let Some(changed) = self.rewritten(realm, &found.value, written)? {
                client_scopes::update(tx, realm_id, &changed, found.ver).await?;
            }
        }
        let mut affected = std::collections::BTreeSet::new();
        for marker in [self.from.marker_in_clients(), self.to.marker_in_clients()].into_iter().flatten() {
            for client in clients::containing(tx, realm_id, &marker).await? {
                affected.extend(self.rewritten(realm, &client, written)?.map(|changed| changed.id));
            }
        }
        for id in affected {
            if let Some(found) = clients::find(tx, realm_id, &id).await?
                && let Some(changed) = self.rewritten(realm, &found.value, written)?
            {
                clients::update(tx, realm_id, &changed, found.ver).await?;
            }
        }
        for (kind, name) in written {
            if self.names_another(tx, realm_id, *kind, name).await? {
                return Err(invalid(
                    "name",
                    format!("A rule or mapper would refer to it as '{name}', which also names another"),
                ));
            }
        }
        Ok(())
    }

    /// Whether a reference also fits another entity. Names may contain dots and slashes, so a rename could otherwise point a
    /// mapper at a stronger role or group.
    async fn names_another(
        &self,
        tx: &Tx,
        realm_id: &RealmId,
        kind: Kind,
        name: &str,
    ) -> Result<bool, Error> {
        let is_own = |id: &str| self.from.ids.iter().any(|own| own == id);
        match kind {
            Kind::Group | Kind::GroupName | Kind::OrganizationGroup => {
                let all = GroupIndex::new(
                    groups::list(tx, realm_id).await?.into_iter().map(|found| found.value).collect(),
                );
                let organization =
                    |group: &Group| all.with_ancestors(&group.id).last().and_then(|top| top.parent.clone());
                let own = all.iter().find(|group| is_own(group.id.as_str())).and_then(organization);
                let fits = |group: &&Group| match (kind, &own) {
                    (Kind::GroupName, _) => group.name == name,
                    (Kind::OrganizationGroup, Some(id)) => {
                        super::names::in_organization(id.as_str(), &all.path(&group.id)) == name
                    }
                    _ => all.path(&group.id) == name,
                };
                Ok(all
                    .iter()
                    .filter(fits)
                    .any(|group| !is_own(group.id.as_str()) && organization(group) == own))
            }
            Kind::Role | Kind::WorkflowRole | Kind::Listed(AccessList::ClientRoles) => {
                let readings = role_readings(tx, realm_id, kind, name).await?;
                let mut all = roles::list(tx, realm_id).await?.into_iter().map(|found| found.value);
                Ok(all.any(|role| {
                    !is_own(role.id.as_str())
                        && readings.iter().any(|(client, name)| role.client == *client && role.name == *name)
                }))
            }
            _ => Ok(false),
        }
    }

    /// Returns a document with the new names, or `None` if it stays as it is. Adds the names that must be unambiguous.
    fn rewritten<D: Document>(
        &self,
        realm: &RealmView,
        stored: &D,
        written: &mut Vec<(Kind, String)>,
    ) -> Result<Option<D>, Error> {
        let mut changed = stored.clone();
        let mut result = Ok(());
        changed.visit(&mut |site, name| {
            let before = name.clone();
            if result.is_ok() {
                result = self.rewrite(realm, site, name);
            }
            if *name != before && !written.contains(&(site.kind, name.clone())) {
                written.push((site.kind, name.clone()));
                // A bare name covers its namesakes, which must not drop out of the rule.
                written.extend((site.kind == Kind::GroupName).then_some((site.kind, before)));
            }
        });
        result.map(|()| (changed != *stored).then_some(changed))
    }

    fn rewrite(&self, realm: &RealmView, site: Site<'_>, reference: &mut String) -> Result<(), Error> {
        let Some((at, rest)) = self.from.find(site, reference) else {
            return if self.to.find(site, reference).is_some() {
                self.require_may_take(realm, site)
            } else {
                Ok(())
            };
        };
        let refused =
            |rule: &str| invalid("name", format!("A client or rule lists users by this name. {rule}"));
        let Some((_, Some(name))) = self.to.all.get(at) else {
            return Err(refused("No name in the path of an admitted group may contain a slash"));
        };
        let name = format!("{name}{rest}");
        if let Kind::Listed(list) = site.kind {
            list.check_name(&name).map_err(|rule| refused(&rule))?;
        }
        // Prevents privilege escalation: the parts of such a name would list other clients.
        let is_listed_client =
            site.kind == Kind::Client && *site.owner == ReferenceOwner::OrganizationSettings;
        if is_listed_client && (name.contains(SEPARATOR) || name.starts_with('#') || name.ends_with('#')) {
            let rule = "The ID of a client that may call the organization API cannot contain ##, or start or end with #";
            return Err(invalid("clientId", rule));
        }
        *reference = name;
        Ok(())
    }

    /// Prevents privilege escalation: taking a referenced name has the same effect as editing the reference.
    fn require_may_take(&self, realm: &RealmView, site: Site<'_>) -> Result<(), Error> {
        let (may_take, reason) = match (site.effect, site.owner) {
            (ReferenceEffect::Describes, _) => return Ok(()),
            (ReferenceEffect::Grants, _) => (
                self.may_grant,
                "a mapper or workflow gives users what has this name, and it carries permissions that the caller lacks",
            ),
            (ReferenceEffect::Admits, ReferenceOwner::Client(id, _))
                if realm.provisioning_of(id).is_some() =>
            {
                (
                    self.actor.has(Permission::ManageClients) && self.actor.has(Permission::ViewUsers),
                    "an application receives the users who have this name, so taking it needs manage-clients and view-users",
                )
            }
            (ReferenceEffect::Admits | ReferenceEffect::Restricts, ReferenceOwner::Client(..)) => (
                self.actor.has(Permission::ManageClients),
                "a client admits users by this name, so taking it needs manage-clients",
            ),
            (ReferenceEffect::Admits | ReferenceEffect::Restricts, _) => (
                self.actor.has(Permission::ManageRealm),
                "a rule of the realm uses this name, so taking it needs manage-realm",
            ),
        };
        if may_take { Ok(()) } else { Err(Error::Denied(reason)) }
    }
}
