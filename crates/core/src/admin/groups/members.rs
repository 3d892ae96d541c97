//! Lists and changes the members of a realm's or an organization's group.

use keyraft_model::{Group, GroupId, Operation, ResourceType, User, UserId};
use keyraft_store::{groups, users};

use super::{
    GroupInput, Tree, may_join,
    representation::{self, GroupShape},
};
use crate::{
    Core, Error, RealmView, UserRecord,
    admin::{
        actor::{Actor, Permission, Resource},
        audit::Audit,
        input::Input,
        merge::invalid,
    },
    directory::groups::Edit,
};

impl Core {
    /// Lists a page of a group's direct members. It is empty for a caller who may only query an organization's members.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_members(
        &self,
        actor: &Actor,
        realm: &RealmView,
        group: &GroupId,
        first: i64,
        max: Option<i64>,
    ) -> Result<Vec<User>, Error> {
        let permission = match Tree::of(realm, Some(group)) {
            Tree::Realm => Permission::ViewUsers,
            Tree::Organization(_) => Permission::QueryMembers,
        };
        actor.require(realm, permission, Resource::Group(group))?;
        if !actor.has(Permission::ViewUsers) {
            return Ok(Vec::new());
        }
        let found = groups::members(&self.store, &realm.id, group, first, max.unwrap_or(i64::MAX)).await?;
        Ok(found.into_iter().map(|found| found.value).collect())
    }

    /// Counts a group's direct members.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn count_group_members(
        &self,
        actor: &Actor,
        realm: &RealmView,
        group: &GroupId,
    ) -> Result<i64, Error> {
        let permission = match Tree::of(realm, Some(group)) {
            Tree::Realm => Permission::ViewUsers,
            Tree::Organization(_) => Permission::ViewMembers,
        };
        actor.require(realm, permission, Resource::Group(group))?;
        Ok(groups::count_members(&self.store, &realm.id, group).await?)
    }

    /// Adds a user to a group.
    ///
    /// # Errors
    /// [`Error::Denied`], also if the group grants permissions that the caller lacks. For an organization's group,
    /// [`Error::Invalid`] if the user is not in the organization, and [`Error::Conflict`] (`group member`).
    pub async fn join_group(
        &self,
        actor: &Actor,
        realm: &RealmView,
        record: &UserRecord,
        group: &Group,
    ) -> Result<(), Error> {
        let (of, user) = (&realm.id, &record.user);
        let tree = require_manager(actor, realm, &user.id, &group.id)?;
        if let Tree::Organization(id) = tree {
            if user.membership(&id.into()).is_none() {
                return Err(invalid("userId", "User is not member of the organization"));
            }
            if record.groups.contains(&group.id) {
                return Err(Error::Conflict { what: "group member", name: user.username.clone() });
            }
        }
        require_permissions_of_group(actor, realm, &group.id)?;
        self.change_directory_group(actor, realm, (record, group), Edit::Add).await?;
        let audit = self.audit_membership(actor, realm, Operation::Create, user, group).await?;
        self.write_audited(&audit, async |tx| users::join_group(&tx, of, &user.id, &group.id).await).await?;
        Ok(())
    }

    /// Removes a user from a group. It succeeds if the user is not a member.
    ///
    /// # Errors
    /// [`Error::Denied`], also if the group grants permissions that the caller lacks.
    pub async fn leave_group(
        &self,
        actor: &Actor,
        realm: &RealmView,
        record: &UserRecord,
        group: &Group,
    ) -> Result<(), Error> {
        let (of, user) = (&realm.id, &record.user);
        require_manager(actor, realm, &user.id, &group.id)?;
        require_permissions_of_group(actor, realm, &group.id)?;
        self.change_directory_group(actor, realm, (record, group), Edit::Remove).await?;
        let audit = self.audit_membership(actor, realm, Operation::Delete, user, group).await?;
        self.write_audited(&audit, async |tx| users::leave_group(&tx, of, &user.id, &group.id).await).await?;
        Ok(())
    }

    /// Describes a membership change. Only a realm's group is recorded with its attributes and roles.
    async fn audit_membership(
        &self,
        actor: &Actor,
        realm: &RealmView,
        operation: Operation,
        user: &User,
        group: &Group,
    ) -> Result<Audit, Error> {
        let (resource, path, client_ids) = match Tree::of(realm, Some(&group.id)) {
            Tree::Realm => {
                let roles = group.roles.iter().filter_map(|id| realm.roles.find(id));
                let clients: Vec<_> = roles.filter_map(|role| role.client.clone()).collect();
                let path = format!("users/{}/groups/{}", user.id, group.id);
                (ResourceType::GroupMembership, path, Some(self.client_ids(realm, clients).await?))
            }
            tree @ Tree::Organization(_) => {
                let path = format!("{}/{}/members/{}", tree.path(), group.id, user.id);
                (ResourceType::OrganizationGroupMembership, path, None)
            }
        };
        let shape = GroupShape { full: client_ids.as_ref(), counted: false, access: None };
        Ok(actor
            .audit(realm, operation, resource, path)
            .representation(GroupInput::CLASS, || representation::group(realm, group, shape, Vec::new()))
            .detail("email", user.email.as_deref().unwrap_or_default())
            .detail("username", &user.username))
    }
}

/// Checks the permission to change a group's members, and returns the group's tree.
fn require_manager<'a>(
    actor: &Actor,
    realm: &'a RealmView,
    user: &UserId,
    group: &'a GroupId,
) -> Result<Tree<'a>, Error> {
    let tree = Tree::of(realm, Some(group));
    let permission = if tree == Tree::Realm { Permission::ManageUsers } else { Permission::ManageMembers };
    actor.require(realm, permission, Resource::User(user))?;
    Ok(tree)
}

fn require_permissions_of_group(actor: &Actor, realm: &RealmView, group: &GroupId) -> Result<(), Error> {
    if may_join(realm, group, actor) {
        Ok(())
    } else {
        Err(Error::Denied("the group grants permissions that the caller lacks"))
    }
}
