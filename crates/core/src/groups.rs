//! Groups: a tree of them, what their members hold, and who joins a realm's new users to which.

use keyraft_model::{Group, GroupId, Rest};
use keyraft_store::{Tx, dependents::Owner, groups, realms};

use crate::{
    Core, Error, RealmView, audit,
    authority::Authority,
    overlay::{fits, invalid, multi_attributes, text},
    roles::taken,
};

/// Longest name of a group.
const MAX_NAME: usize = 255;

/// How deep a tree of groups may grow.
const MAX_DEPTH: usize = 30;

impl Core {
    /// Creates a group under `parent`, or at the top, from Keycloak's `GroupRepresentation`.
    ///
    /// # Errors
    /// [`Error::Conflict`] when a sibling has the name, [`Error::Invalid`].
    pub async fn create_group(
        &self,
        realm: &RealmView,
        parent: Option<&GroupId>,
        given: &Rest,
    ) -> Result<Group, Error> {
        let name = name_of(given)?;
        let tree = parent.map_or(&realm.groups, |parent| realm.tree_of(parent));
        if tree.children(parent).iter().any(|sibling| sibling.name == name) {
            return Err(conflict(parent, name));
        }
        let group = Group {
            id: GroupId::random(),
            name: name.to_owned(),
            description: text(given, "description").map(str::to_owned),
            parent: parent.cloned(),
            attributes: multi_attributes(given, "attributes").unwrap_or_default(),
            ..Group::default()
        };
        audit::made(group.id.as_str());
        let (of, stored) = (&realm.realm.id, &group);
        let inserted = self
            .write(async |tx| {
                line(&tx, realm, parent).await?;
                groups::insert(&tx, of, stored).await?;
                Ok::<_, Error>(())
            })
            .await;
        inserted.map_err(|error| taken(error, what(parent), name))?;
        Ok(group)
    }

    /// Replaces name, description and attributes of a group; attributes and description that do not come are kept.
    ///
    /// # Errors
    /// [`Error::Conflict`] when a sibling has the name, [`Error::Invalid`].
    pub async fn update_group(&self, realm: &RealmView, group: &Group, given: &Rest) -> Result<(), Error> {
        let name = name_of(given)?;
        let siblings = realm.tree_of(&group.id).children(group.parent.as_ref());
        if siblings.iter().any(|sibling| sibling.name == name && sibling.id != group.id) {
            return Err(Error::Conflict { what: "sibling group", name: name.to_owned() });
        }
        self.change_group(realm, &group.id, name, |group| {
            name.clone_into(&mut group.name);
            if let Some(attributes) = multi_attributes(given, "attributes") {
                group.attributes = attributes;
            }
            group.description = text(given, "description").map(str::to_owned);
        })
        .await
    }

    /// Moves a group under `parent`, or to the top. Its members then hold what their new ancestors give them.
    ///
    /// # Errors
    /// [`Error::Conflict`] when a sibling has the name, [`Error::Invalid`] for a circle, [`Error::Denied`] when the
    /// group or an old or new ancestor gives authority that the caller does not have.
    pub async fn move_group(
        &self,
        realm: &RealmView,
        group: &Group,
        parent: Option<&GroupId>,
        by: &Authority,
    ) -> Result<(), Error> {
        may_take_away(realm, [group], by)?;
        let (of, id) = (&realm.realm.id, &group.id);
        let written = self
            .write(async |tx| {
                // One move after the other: two that are right each for itself may make a circle together.
                groups::hold_tree(&tx, of).await?;
                let mut found = groups::find(&tx, of, id).await?.ok_or(Error::NotFound("group"))?;
                let line = line(&tx, realm, parent).await?;
                if line.iter().any(|ancestor| ancestor.id == *id) {
                    return Err(invalid("parentId", "A group cannot stand in itself"));
                }
                if !by.covers(realm, line.iter().flat_map(|ancestor| &ancestor.roles)) {
                    return Err(Error::Denied("the group carries more authority than its giver has"));
                }
                found.value.parent = parent.cloned();
                groups::update(&tx, of, &found.value, found.ver).await?;
                Ok::<_, Error>(())
            })
            .await;
        written.map_err(|error| taken(error, what(parent), &group.name))
    }

    async fn change_group(
        &self,
        realm: &RealmView,
        id: &GroupId,
        name: &str,
        change: impl Fn(&mut Group) + Send + Sync,
    ) -> Result<(), Error> {
        let (of, change) = (&realm.realm.id, &change);
        let written = self
            .write(async |tx| {
                let mut found = groups::find(&tx, of, id).await?.ok_or(Error::NotFound("group"))?;
                change(&mut found.value);
                groups::update(&tx, of, &found.value, found.ver).await?;
                Ok::<_, Error>(())
            })
            .await;
        written.map_err(|error| taken(error, "sibling group", name))
    }

    /// Deletes a group with all that stands in it.
    ///
    /// # Errors
    /// [`Error::NotFound`]; [`Error::Denied`] when the group, an ancestor or a subgroup gives authority that the caller
    /// does not have.
    pub async fn delete_group(&self, realm: &RealmView, id: &GroupId, by: &Authority) -> Result<(), Error> {
        may_delete(realm, id, by)?;
        let of = &realm.realm.id;
        let was_there = self
            .delete_in_batches(of, Owner::Group(id), async |tx| groups::delete(&tx, of, id).await)
            .await?;
        if was_there { Ok(()) } else { Err(Error::NotFound("group")) }
    }

    /// Has new users join a group, or no longer.
    ///
    /// # Errors
    /// [`Error::Denied`] when the group gives authority that the caller does not have.
    pub async fn set_default_group(
        &self,
        realm: &RealmView,
        group: &GroupId,
        is_default: bool,
        by: &Authority,
    ) -> Result<(), Error> {
        if is_default && !may_join(realm, group, by) {
            return Err(Error::Denied("the group carries more authority than its giver has"));
        }
        let id = &realm.realm.id;
        self.write(async |tx| {
            let mut found = realms::find(&tx, id).await?.ok_or(Error::NotFound("realm"))?;
            found.value.default_groups.retain(|other| other != group);
            if is_default {
                found.value.default_groups.push(group.clone());
            }
            realms::update(&tx, &found.value, found.ver).await?;
            Ok::<_, Error>(())
        })
        .await
    }
}

/// Whether the caller may bring someone into a group: he has all the authority that it and its ancestors give.
pub fn may_join(realm: &RealmView, group: &GroupId, by: &Authority) -> bool {
    let line = realm.tree_of(group).with_ancestors(group);
    by.covers(realm, line.into_iter().flat_map(|group| &group.roles))
}

/// Refuses to delete a group if it, an ancestor or a subgroup gives more than the caller holds.
pub(crate) fn may_delete(realm: &RealmView, id: &GroupId, by: &Authority) -> Result<(), Error> {
    let is_deleted = |group: &&Group| realm.groups.with_ancestors(&group.id).iter().any(|of| of.id == *id);
    may_take_away(realm, realm.groups.iter().filter(is_deleted), by)
}

/// Refuses to change what the members of these groups hold if that is more than the caller holds.
///
/// Prevents privilege escalation: a member who lost the roles could be taken over, and would get them back when the group
/// is restored. Groups of organizations give no permissions, and have no ancestors in the realm's tree.
fn may_take_away<'a>(
    realm: &'a RealmView,
    groups: impl IntoIterator<Item = &'a Group>,
    by: &Authority,
) -> Result<(), Error> {
    let lines = groups.into_iter().flat_map(|group| realm.groups.with_ancestors(&group.id));
    if by.covers(realm, lines.flat_map(|group| &group.roles)) {
        Ok(())
    } else {
        Err(Error::Denied("the group carries more authority than the caller has"))
    }
}

fn name_of(given: &Rest) -> Result<&str, Error> {
    let name = text(given, "name").filter(|name| !name.trim().is_empty());
    let name = name.ok_or_else(|| invalid("name", "Group name is missing"))?;
    fits("name", name, MAX_NAME)?;
    Ok(name)
}

/// A group that another shall stand in, and its ancestors, as they are stored.
///
/// # Errors
/// [`Error::NotFound`] when one is gone; [`Error::Invalid`] when there is no room below them.
async fn line(tx: &Tx, realm: &RealmView, parent: Option<&GroupId>) -> Result<Vec<Group>, Error> {
    let (mut line, mut next) = (Vec::new(), parent.cloned());
    // The groups at the top of an organization stand in the organization itself.
    while let Some(id) = next.take_if(|id| realm.organizations.find(&id.as_str().into()).is_none()) {
        let found = groups::find(tx, &realm.realm.id, &id).await?.ok_or(Error::NotFound("group"))?.value;
        next.clone_from(&found.parent);
        line.push(found);
        if line.len() >= MAX_DEPTH {
            return Err(invalid("parentId", "Groups are nested too deeply"));
        }
    }
    Ok(line)
}

fn what(parent: Option<&GroupId>) -> &'static str {
    if parent.is_some() { "sibling group" } else { "top group" }
}

fn conflict(parent: Option<&GroupId>, name: &str) -> Error {
    Error::Conflict { what: what(parent), name: name.to_owned() }
}
