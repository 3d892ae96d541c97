//! Collects the entities that a transaction changes, so that every node's cache can be invalidated.

use std::collections::{BTreeMap, BTreeSet};

use keyraft_model::{ProviderEntries, RealmId, UserId};

use crate::{Error, ReadSource, Tx, realm_journal::CompositeChange, source::args, sql::statements};

statements! {
    RAISE_REALM = "UPDATE realm SET ver = ver + 1 WHERE id = $1 AND id = $2 RETURNING ver";
    RAISE_CLIENT = "UPDATE client SET ver = ver + 1 WHERE realm_id = $1 AND id = $2 RETURNING ver";
    RAISE_USER = "UPDATE usr SET ver = ver + 1 WHERE realm_id = $1 AND id = $2 RETURNING ver";
}

/// The kind of cached entity that changed. Roles, groups, scopes, flows and components are part of their realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChangeKind {
    /// A realm with everything in it, which was created, replaced or deleted.
    Whole,
    /// A realm with all its parts except clients and users.
    Realm,
    /// A client with its scope mappings.
    Client,
    /// A user with their roles, groups, credentials and consents.
    User,
}

impl ChangeKind {
    /// Returns the stored name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Realm => "realm",
            Self::Client => "client",
            Self::User => "user",
        }
    }

    /// Parses a stored name.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Whole, Self::Realm, Self::Client, Self::User].into_iter().find(|kind| kind.as_str() == text)
    }
}

/// Kind, realm, entity.
pub(crate) type Key = (ChangeKind, String, String);

/// The changed entities. They are ordered, so that two transactions lock the same rows in the same order.
#[derive(Debug, Default)]
pub(crate) struct ChangeSet {
    changed: BTreeMap<Key, Option<i64>>,
    new_realms: BTreeSet<String>,
    /// The changed roles, groups and organizations of each realm; `None` once another part of it has changed.
    parts: BTreeMap<String, Option<BTreeSet<String>>>,
    /// The changed identity providers of each realm, sealed.
    providers: BTreeMap<String, Vec<ProviderEntries>>,
    /// The composites that came or went with a role of each realm.
    composites: BTreeMap<String, Vec<CompositeChange>>,
    /// The users of each realm whose attributes, roles or groups changed.
    to_provision: BTreeMap<RealmId, BTreeSet<UserId>>,
}

impl ChangeSet {
    pub(crate) fn add(&mut self, kind: ChangeKind, realm: &str, entity: &str, ver: Option<i64>) {
        if matches!(kind, ChangeKind::Whole | ChangeKind::Realm) {
            self.parts.insert(realm.to_owned(), None);
        }
        self.note(kind, realm, entity, ver);
    }

    pub(crate) fn add_part(&mut self, realm: &str, id: &str) {
        if let Some(ids) = self.parts.entry(realm.to_owned()).or_insert_with(|| Some(BTreeSet::new())) {
            ids.insert(id.to_owned());
        }
        self.note(ChangeKind::Realm, realm, realm, None);
    }

    pub(crate) fn add_provider(&mut self, realm: &str, ver: i64, sealed: ProviderEntries) {
        self.parts.entry(realm.to_owned()).or_insert_with(|| Some(BTreeSet::new()));
        self.providers.entry(realm.to_owned()).or_default().push(sealed);
        self.note(ChangeKind::Realm, realm, realm, Some(ver));
    }

    pub(crate) fn add_composite(&mut self, realm: &str, change: CompositeChange) {
        self.add_part(realm, change.child.as_str());
        self.composites.entry(realm.to_owned()).or_default().push(change);
    }

    /// The first reconciliation finds the users of a new realm.
    pub(crate) fn add_to_provision(&mut self, realm: &RealmId, user: &UserId) {
        if !self.new_realms.contains(realm.as_str()) {
            self.to_provision.entry(realm.clone()).or_default().insert(user.clone());
        }
    }

    pub(crate) fn take_to_provision(&mut self) -> BTreeMap<RealmId, BTreeSet<UserId>> {
        std::mem::take(&mut self.to_provision)
    }

    pub(crate) fn take_composites(&mut self, realm: &str) -> Vec<CompositeChange> {
        self.composites.remove(realm).unwrap_or_default()
    }

    pub(crate) fn take_providers(&mut self, realm: &str) -> Vec<ProviderEntries> {
        self.providers.remove(realm).unwrap_or_default()
    }

    pub(crate) fn take_parts(&mut self, realm: &str) -> Option<BTreeSet<String>> {
        self.parts.remove(realm).flatten()
    }

    fn note(&mut self, kind: ChangeKind, realm: &str, entity: &str, ver: Option<i64>) {
        if self.new_realms.contains(realm) {
            return;
        }
        let changed = self.changed.entry((kind, realm.to_owned(), entity.to_owned())).or_default();
        *changed = (*changed).max(ver);
    }

    pub(crate) fn realm_is_new(&mut self, realm: &str) {
        self.new_realms.insert(realm.to_owned());
    }

    pub(crate) fn take(&mut self) -> BTreeMap<Key, Option<i64>> {
        std::mem::take(&mut self.changed)
    }
}

/// Increments a row's version and returns it. For a deleted row, returns the version of a new row.
pub(crate) async fn bump_version(tx: &Tx, kind: ChangeKind, realm: &str, entity: &str) -> Result<i64, Error> {
    let sql = match kind {
        ChangeKind::Whole | ChangeKind::Realm => RAISE_REALM,
        ChangeKind::Client => RAISE_CLIENT,
        ChangeKind::User => RAISE_USER,
    };
    match tx.row(sql, args![realm, entity]).await? {
        Some(row) => row.int(sql, 0),
        None => Ok(Tx::first_ver()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entity_is_recorded_once_with_its_highest_version() {
        let mut change_set = ChangeSet::default();
        change_set.add(ChangeKind::User, "r", "alice", None);
        change_set.add(ChangeKind::User, "r", "alice", Some(3));
        change_set.add(ChangeKind::User, "r", "alice", None);

        assert_eq!(change_set.take().into_values().collect::<Vec<_>>(), [Some(3)]);
    }

    #[test]
    fn changes_in_a_new_realm_are_not_recorded() {
        let mut change_set = ChangeSet::default();
        change_set.add(ChangeKind::Realm, "r", "r", Some(1));
        change_set.realm_is_new("r");
        change_set.add(ChangeKind::User, "r", "alice", Some(1));

        assert_eq!(change_set.take().len(), 1);
    }
}
