//! The rules for joining a group or an organization.

use keyraft_model::{Conflict, EntityKind, GroupId, Membership, OrganizationId, User};
use keyraft_store::{Tx, Versioned, organizations, users};

use super::actor::Actor;
use crate::{Error, RealmView};

/// Adds a user who is not yet a member as an unmanaged member, whose account outlives the organization.
pub async fn join(
    tx: &Tx,
    view: &RealmView,
    id: &OrganizationId,
    found: Versioned<User>,
    managed: bool,
) -> Result<(), Error> {
    let realm = &view.id;
    let unique_email = !view.duplicate_emails_allowed;
    organizations::find(tx, realm, id).await?.ok_or(Error::NotFound(EntityKind::Organization))?;
    if found.value.membership(id).is_some() {
        return Err(Error::Conflict { what: Conflict::Member, name: found.value.username });
    }
    let membership = Membership { id: id.clone(), managed };
    organizations::join(tx, realm, &found.value.id, &membership).await?;
    let mut member = found.value.clone();
    member.organizations.push(membership);
    users::update(tx, realm, &found, &member, unique_email).await?;
    Ok(())
}

/// Whether the caller may add users to a group, which requires every permission that it and its ancestors grant.
pub fn may_join(realm: &RealmView, group: &GroupId, actor: &Actor) -> bool {
    let line = realm.tree_of(group).with_ancestors(group);
    actor.has_all_permissions_of(realm, line.into_iter().flat_map(|group| &group.roles))
        && !actor.is_guarded_group(realm, group)
}
