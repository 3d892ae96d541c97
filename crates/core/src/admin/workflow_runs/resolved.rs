//! Resolves the names in a workflow, and evaluates its condition and the parameters of its events.

use std::collections::HashMap;

use keyraft_model::{
    ClientUuid, Group, Role, User,
    workflow::{Call, ConditionKind, EventKind, NameKind, Workflow},
};
use keyraft_store::{Source, Tx, clients::find_by_client_id, users, workflows::events::Event};

use crate::{Core, Error, RealmView, UserRecord, realm::user_profile};

/// The most slashes in a role's name that are tried as the end of a client id.
const MAX_SLASHES: usize = 25;

type Clients<'a> = HashMap<&'a str, ClientUuid>;

/// A workflow in one version of its realm.
pub(super) struct Resolved<'a> {
    pub(super) realm: &'a RealmView,
    pub(super) workflow: &'a Workflow,
    /// The id for each of [`Workflow::names`] that exists.
    pub(super) ids: Vec<Option<String>>,
}

impl<'a> Resolved<'a> {
    pub(super) async fn of(core: &Core, realm: &'a RealmView, workflow: &'a Workflow) -> Result<Self, Error> {
        let mut clients = Clients::new();
        for name in client_names(workflow) {
            if let Some(view) = core.client(realm, name).await? {
                clients.insert(name, view.client.id.clone());
            }
        }
        Ok(Self::with(realm, workflow, &clients))
    }

    /// Like [`Self::of`], for a realm that the transaction is writing.
    pub(super) async fn within(tx: &Tx, realm: &'a RealmView, workflow: &'a Workflow) -> Result<Self, Error> {
        let mut clients = Clients::new();
        for name in client_names(workflow) {
            if let Some(found) = find_by_client_id(tx, &realm.id, name).await? {
                clients.insert(name, found.value.id);
            }
        }
        Ok(Self::with(realm, workflow, &clients))
    }

    fn with(realm: &'a RealmView, workflow: &'a Workflow, clients: &Clients<'_>) -> Self {
        let of_client =
            |(client, role): (&str, &str)| realm.roles.find_by_name(Some(clients.get(client)?), role);
        let ids = workflow.names.iter().map(|(kind, name)| match kind {
            NameKind::Role => {
                let role = realm.roles.find_by_name(None, name).or_else(|| splits(name).find_map(of_client));
                role.map(|role| role.id.to_string())
            }
            NameKind::Group => realm.groups.find_by_path(name).map(|group| group.id.to_string()),
            NameKind::Client => clients.get(name.as_str()).map(ClientUuid::to_string),
        });
        Self { realm, workflow, ids: ids.collect() }
    }

    /// Returns a role that the workflow names, or the message that it is missing.
    pub(super) fn role(&self, name: &str) -> Result<&'a Role, String> {
        let index =
            self.workflow.names.iter().position(|(kind, known)| *kind == NameKind::Role && known == name);
        let role = index.and_then(|index| self.realm.roles.find(&self.ids[index].as_deref()?.into()));
        role.ok_or_else(|| format!("The role '{name}' does not exist."))
    }

    /// Returns a group, or the message that it is missing.
    pub(super) fn group(&self, path: &str) -> Result<&'a Group, String> {
        self.realm.groups.find_by_path(path).ok_or_else(|| format!("The group '{path}' does not exist."))
    }

    /// The reason why the condition has no value. Were it false, deleting a group would expose those whom `not` exempts.
    pub(super) fn defect(&self) -> Option<String> {
        self.workflow.condition.as_ref()?.calls().iter().find_map(|call| {
            match (call.kind, call.parameter.as_deref().filter(|text| !text.trim().is_empty())) {
                (kind, None) => Some(format!("The condition '{kind}' needs a parameter.")),
                (ConditionKind::HasRole, Some(name)) => self.role(name).err(),
                (ConditionKind::IsMemberOf, Some(path)) => self.group(path).err(),
                (ConditionKind::HasIdentityProviderLink, Some(alias))
                    if self.realm.identity_provider(alias).is_none() =>
                {
                    Some(format!("The identity provider '{alias}' does not exist."))
                }
                _ => None,
            }
        })
    }

    /// Whether the condition holds. `record` is `None` for a client or a deleted user.
    pub(super) fn admits(&self, record: Option<&UserRecord>) -> bool {
        let Some(condition) = &self.workflow.condition else { return true };
        record.is_some_and(|record| condition.evaluate(&|call| self.holds(call, record)))
            && self.defect().is_none()
    }

    /// Like [`Self::admits`], for the id of a user or client.
    pub(super) async fn admits_stored(&self, on: &impl Source, id: &str) -> Result<bool, Error> {
        let found = users::load(on, &self.realm.id, &id.into()).await?;
        Ok(self.admits(found.as_ref().map(|found| &found.value)))
    }

    fn holds(&self, call: &Call<ConditionKind>, record: &UserRecord) -> bool {
        let (realm, parameter) = (self.realm, call.parameter.as_deref().unwrap_or_default());
        match call.kind {
            // As in Keycloak, the roles of the user's groups do not count.
            ConditionKind::HasRole => self
                .role(parameter)
                .is_ok_and(|role| record.roles.iter().any(|held| realm.roles.includes(held, &role.id))),
            ConditionKind::IsMemberOf => self.group(parameter).is_ok_and(|group| {
                record
                    .groups
                    .iter()
                    .flat_map(|id| realm.groups.with_ancestors(id))
                    .any(|held| held.id == group.id)
            }),
            ConditionKind::HasUserAttribute => has_attribute(&record.user, parameter),
            ConditionKind::HasIdentityProviderLink => {
                record.user.federated_identities().any(|link| link.identity_provider == parameter)
            }
        }
    }

    /// Whether the parameter of an event in an expression names the subject of `event`.
    pub(super) fn names_subject(&self, parameter: &str, event: &Event) -> bool {
        let subject = event.subject.as_str();
        match (event.kind, event.kind.parameter()) {
            (EventKind::UserCreated | EventKind::ClientCreated | EventKind::ClientAuthenticated, _) => true,
            // Keycloak matches a bare name with the roles of every client. Here a realm role wins, or whoever manages a
            // client could start the workflow with a role of the same name.
            (_, Some(NameKind::Role)) => match self.role(parameter) {
                Ok(role) => role.id.as_str() == subject,
                Err(_) => self.realm.roles.find(&subject.into()).is_some_and(|role| role.name == parameter),
            },
            (_, Some(NameKind::Group)) => {
                self.group(parameter).is_ok_and(|group| group.id.as_str() == subject)
            }
            _ => parameter == subject,
        }
    }
}

/// The ways to read a name as `clientId/role`. Both parts may contain slashes.
fn splits(name: &str) -> impl Iterator<Item = (&str, &str)> {
    name.rmatch_indices('/').take(MAX_SLASHES).map(move |(slash, _)| (&name[..slash], &name[slash + 1..]))
}

/// The client ids that a workflow may name.
fn client_names(workflow: &Workflow) -> Vec<&str> {
    let mut found = Vec::new();
    for (kind, name) in &workflow.names {
        match kind {
            NameKind::Role => found.extend(splits(name).map(|(client, _)| client)),
            NameKind::Client => found.push(name.as_str()),
            NameKind::Group => {}
        }
    }
    found
}

/// Whether a user has any value for `name`, or exactly the values of `name:one,two`.
fn has_attribute(user: &User, parameter: &str) -> bool {
    let (name, list) = split_property(parameter);
    let mut values = user_profile::values_of(user).swap_remove(&name).unwrap_or_default();
    if list.is_empty() {
        return !values.is_empty();
    }
    let mut expected: Vec<_> = list.trim_end_matches(',').split(',').collect();
    expected.sort_unstable();
    values.sort_unstable();
    values == expected
}

/// Splits a line of Java properties at the first `:`, `=` or space that no backslash escapes.
fn split_property(line: &str) -> (String, String) {
    let mut rest = line.trim_start();
    let key = unescape_until(&mut rest, &[':', '=', ' ', '\t']);
    rest = rest.trim_start();
    rest = rest.strip_prefix([':', '=']).unwrap_or(rest).trim_start();
    (key, unescape_until(&mut rest, &[]))
}

fn unescape_until(rest: &mut &str, ends: &[char]) -> String {
    let (mut letters, mut text) = (rest.chars(), String::new());
    while let Some(letter) = letters.next().filter(|letter| !ends.contains(letter)) {
        text.extend(if letter == '\\' { letters.next() } else { Some(letter) });
        *rest = letters.as_str();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attribute_condition_needs_any_value_or_exactly_the_listed_ones() {
        let mut user = User { username: "ada".into(), ..User::default() };
        user.attributes.insert("site".into(), vec!["Rome".into(), "New York".into()]);
        user.attributes.insert("urn:x".into(), vec!["a:b".into()]);
        for (parameter, expected) in [
            ("site", true),
            ("site:", true),
            (" site = New York,Rome", true),
            ("site:Rome", false),
            ("site:rome,new york", false),
            ("urn\\:x:a:b", true),
            ("username ada", true),
            ("email", false),
        ] {
            assert_eq!(has_attribute(&user, parameter), expected, "{parameter}");
        }
    }
}
