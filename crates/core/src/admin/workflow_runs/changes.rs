//! Turns a step into operations of the admin API. Those that would change nothing are left out.

use keyraft_model::{
    Group, JsonObject, Operation, Role, User,
    workflow::{Step, StepKind, key},
};
use serde_json::{Value, json};

use super::{lockout::Loss, resolved::Resolved};
use crate::{
    Error, RealmView, RolesOf, UserRecord,
    admin::{Administration, role_lists::RoleList, roles::RoleInput, users::UserPatch},
    identity::actor::Actor,
    realm::{
        federation,
        user_profile::{self, Editor, Unmanaged},
    },
};

/// One operation on a user, which is one transaction.
pub(super) enum Change<'a> {
    /// A field of a merge patch.
    Patch(&'static str, Value),
    Grant(&'a Role),
    Revoke(&'a Role),
    Join(&'a Group),
    Leave(&'a Group),
    Unlink(String),
    Delete,
    /// Deletes a federated user, but not their entry in the directory.
    DeleteCopy,
}

/// Returns the changes that a step has yet to make to a user, or the reason why it cannot.
pub(super) fn plan<'a>(
    resolved: &Resolved<'a>,
    step: &Step,
    record: &UserRecord,
) -> Result<Vec<Change<'a>>, String> {
    let (realm, user) = (resolved.realm, &record.user);
    let roles = step.values(key::ROLE).iter().map(|name| resolved.role(name));
    let groups = step.values(key::GROUP).iter().map(|path| resolved.group(path));
    let has_role = |role: &&Role| record.roles.contains(&role.id);
    let has_group = |group: &&Group| record.groups.contains(&group.id);
    Ok(match step.kind {
        StepKind::GrantRole => {
            let roles = roles.collect::<Result<Vec<_>, _>>()?;
            roles.into_iter().filter(|role| !has_role(role)).map(Change::Grant).collect()
        }
        StepKind::JoinGroup => {
            let groups = groups.collect::<Result<Vec<_>, _>>()?;
            groups.into_iter().filter(|group| !has_group(group)).map(Change::Join).collect()
        }
        StepKind::RevokeRole => roles.flatten().filter(has_role).map(Change::Revoke).collect(),
        StepKind::LeaveGroup => groups.flatten().filter(has_group).map(Change::Leave).collect(),
        StepKind::AddRequiredAction | StepKind::RemoveRequiredAction => {
            Vec::from_iter(actions(realm, step, user)?)
        }
        StepKind::SetUserAttribute | StepKind::RemoveUserAttribute => {
            Vec::from_iter(attributes(realm, step, user)?)
        }
        StepKind::UnlinkUser => {
            let is_named = |alias: &String| {
                step.values("idp").iter().any(|name| ["*", alias.as_str()].contains(&name.trim()))
            };
            user.federated_identities()
                .map(|link| link.identity_provider)
                .filter(is_named)
                .map(Change::Unlink)
                .collect()
        }
        StepKind::DisableUser => {
            Vec::from_iter(user.enabled.then_some(Change::Patch("enabled", Value::Bool(false))))
        }
        StepKind::DeleteUser => {
            let propagates =
                step.value("propagate-to-provider").is_some_and(|flag| flag.eq_ignore_ascii_case("true"));
            vec![if propagates || federation::link(user).is_none() {
                Change::Delete
            } else {
                Change::DeleteCopy
            }]
        }
        StepKind::NotifyUser | StepKind::Restart | StepKind::DisableClient | StepKind::DeleteClient => {
            Vec::new()
        }
    })
}

fn actions(realm: &RealmView, step: &Step, user: &User) -> Result<Option<Change<'static>>, String> {
    let mut due = user.required_actions.clone();
    for name in step.values("action") {
        let is_named = |alias: &str| alias == name || alias.eq_ignore_ascii_case(&name.replace('-', "_"));
        if step.kind == StepKind::RemoveRequiredAction {
            due.retain(|alias| !is_named(alias));
        } else if !due.iter().any(|alias| is_named(alias)) {
            let action =
                realm.required_actions.iter().find(|action| action.enabled && is_named(&action.alias));
            due.push(
                action.ok_or_else(|| format!("The required action '{name}' is not enabled."))?.alias.clone(),
            );
        }
    }
    Ok((due != user.required_actions).then(|| Change::Patch("requiredActions", json!(due))))
}

fn attributes(realm: &RealmView, step: &Step, user: &User) -> Result<Option<Change<'static>>, String> {
    let stored = user_profile::values_of(user);
    let patch: JsonObject = if step.kind == StepKind::SetUserAttribute {
        let wanted =
            step.config.iter().filter(|(name, _)| ![key::AFTER, key::PRIORITY].contains(&name.as_str()));
        let changed = wanted.filter(|(name, values)| stored.get(*name) != Some(*values));
        changed.map(|(name, values)| (name.clone(), json!(values))).collect()
    } else {
        let present = step.values("attribute").iter().filter(|name| stored.contains_key(*name));
        present.map(|name| (name.clone(), Value::Null)).collect()
    };
    // The admin API drops these changes without an error.
    let profile = realm.profile_of(user);
    let is_editable = |name: &str| match profile.attribute(name) {
        Some(attribute) => attribute.may_edit(Editor::Admin),
        None => {
            profile.may_view(name, Editor::Admin)
                && !matches!(profile.unmanaged_attribute_policy, Some(Unmanaged::AdminView))
        }
    };
    if let Some(name) = patch.keys().find(|name| !is_editable(name)) {
        return Err(format!("The user profile does not let administrators edit the attribute '{name}'."));
    }
    Ok((!patch.is_empty()).then(|| Change::Patch("attributes", patch.into())))
}

/// Returns a merge patch of one field.
pub(super) fn patch_of(field: &str, value: Value) -> JsonObject {
    JsonObject::from_iter([(field.to_owned(), value)])
}

impl Change<'_> {
    pub(super) fn loss(&self) -> Option<Loss> {
        match self {
            Self::Patch("enabled", _) | Self::Unlink(_) | Self::Delete | Self::DeleteCopy => {
                Some(Loss::Access)
            }
            Self::Revoke(role) => Some(Loss::Role(role.id.clone())),
            Self::Leave(group) => Some(Loss::Group(group.id.clone())),
            Self::Patch(..) | Self::Grant(_) | Self::Join(_) => None,
        }
    }

    pub(super) async fn make(
        &self,
        admin: Administration<'_>,
        actor: &Actor,
        realm: &RealmView,
        record: &UserRecord,
    ) -> Result<(), Error> {
        let id = &record.user.id;
        match self {
            Self::Patch(field, value) => {
                admin.patch_user(actor, realm, record, &UserPatch(patch_of(field, value.clone()))).await
            }
            Self::Grant(role) | Self::Revoke(role) => {
                let list = RoleList { holder: RolesOf::User(id), client: role.client.as_ref() };
                let roles = [RoleInput {
                    id: Some(role.id.to_string()),
                    name: Some(role.name.clone()),
                    ..RoleInput::default()
                }];
                if matches!(self, Self::Grant(_)) {
                    admin.grant_roles(actor, realm, list, &roles).await
                } else {
                    admin.revoke_roles(actor, realm, list, &roles).await
                }
            }
            Self::Join(group) => admin.join_group(actor, realm, record, group).await,
            Self::Leave(group) => admin.leave_group(actor, realm, record, group).await,
            Self::Unlink(alias) => admin.remove_federated_identity(actor, realm, record, alias).await,
            Self::Delete => admin.delete_user(actor, realm, &record.user).await,
            Self::DeleteCopy => {
                admin.remove_user(actor, &actor.audit_user(realm, Operation::Delete, id, ""), realm, id).await
            }
        }
    }
}
