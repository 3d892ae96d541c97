//! Keeps restricting rules in force when a partial import replaces what they name.
//!
//! A rule that uses a name finds the replacement by itself. An authorization policy uses an id, so the replacement takes
//! that id. A subgroup or client role without a replacement is deleted, and checked like any deletion.

use std::collections::HashSet;

use keyraft_model::{Group, GroupId, JsonObject};
use serde_json::Value;

use super::{Plan, Planned};
use crate::{
    Error, RealmView, identity::actor::Actor, references::Names, representation::merge::text,
    transfer::Transfer,
};

impl Transfer<'_> {
    /// Gives replacements the ids that restricting policies name.
    ///
    /// # Errors
    /// [`Error::Invalid`] if the target of a restricting rule would be deleted without a replacement.
    pub(super) async fn keep_rules(
        &self,
        actor: &Actor,
        view: &RealmView,
        plan: &mut Plan,
    ) -> Result<(), Error> {
        let restricting = &self.restricting_ids(view).await?;
        keep_ids(restricting, &mut plan.users);
        keep_ids(restricting, &mut plan.clients);
        keep_ids(restricting, &mut plan.realm_roles);
        keep_ids(restricting, plan.client_roles.iter_mut().map(|(_, planned)| planned));
        let mut deleted_groups = Vec::new();
        for Planned { input, replaces } in &mut plan.groups {
            if let Some(id) = replaces {
                keep_group_ids(restricting, view, id, input, &mut deleted_groups);
            }
        }
        let clients: Vec<_> = plan.clients.iter().filter_map(|planned| planned.replaces.clone()).collect();
        plan.kept_clients = clients.iter().filter(|id| restricting.contains(id.as_str())).cloned().collect();

        let replaced: HashSet<_> =
            plan.client_roles.iter().filter_map(|(_, role)| role.replaces.as_ref()).collect();
        let roles = clients.iter().flat_map(|client| view.roles.of(Some(client)));
        let deleted_roles: Vec<_> = roles.filter(|role| !replaced.contains(&role.id)).collect();
        for role in deleted_roles {
            let names = Names::of_role(&self.store, view, role).await?;
            self.require_deletable(actor, view, &names, &clients).await?;
        }
        for group in deleted_groups {
            let names = Names::of_group(&self.store, view, group).await?;
            self.require_deletable(actor, view, &names, &clients).await?;
        }
        Ok(())
    }
}

fn keep_id(restricting: &HashSet<String>, id: &str, input: &mut JsonObject) {
    if restricting.contains(id) {
        input.insert("id".to_owned(), id.into());
    }
}

fn keep_ids<'a, I: AsRef<str> + 'a>(
    restricting: &HashSet<String>,
    all: impl IntoIterator<Item = &'a mut Planned<I>>,
) {
    for Planned { input, replaces } in all {
        if let Some(id) = replaces.as_ref() {
            keep_id(restricting, id.as_ref(), input);
        }
    }
}

/// Pairs the subgroups of a group and of its replacement by name. Adds those without a replacement to `deleted`.
fn keep_group_ids<'a>(
    restricting: &HashSet<String>,
    view: &'a RealmView,
    id: &GroupId,
    input: &mut JsonObject,
    deleted: &mut Vec<&'a Group>,
) {
    keep_id(restricting, id.as_str(), input);
    for child in view.groups.children(Some(id)) {
        let given = input.get_mut("subGroups").and_then(Value::as_array_mut).into_iter().flatten();
        match given
            .filter_map(Value::as_object_mut)
            .find(|group| text(group, "name") == Some(child.name.as_str()))
        {
            Some(group) => keep_group_ids(restricting, view, &child.id, group, deleted),
            None => deleted.push(child),
        }
    }
}
