//! The users of a directory, with the mappers that translate between an entry's attributes and a user's fields.

use keyraft_crypto::Secret;
use keyraft_model::{Component, UnixMs, User};

use super::{Directory, Entry, Filter, LdapError, Pages};

/// The provider ids of the mappers that [`Users`] runs.
pub const ATTRIBUTE_MAPPERS: [&str; 8] = [
    "user-attribute-ldap-mapper",
    "full-name-ldap-mapper",
    "certificate-ldap-mapper",
    "hardcoded-attribute-mapper",
    "hardcoded-ldap-attribute-mapper",
    "msad-user-account-control-mapper",
    "msad-lds-user-account-control-mapper",
    "kerberos-principal-attribute-mapper",
];

/// The provider ids of the mappers of groups and roles, which [`Users`] leaves to its caller.
pub const MEMBERSHIP_MAPPERS: [&str; 4] =
    ["group-ldap-mapper", "role-ldap-mapper", "hardcoded-ldap-group-mapper", "hardcoded-ldap-role-mapper"];

/// The users of one LDAP provider.
#[derive(Clone, Debug)]
pub struct Users {}

/// The entry of a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserEntry {
    /// The value of the provider's UUID attribute, in Keycloak's text form (`LDAP_ID`).
    pub id: String,
    /// The username as the directory spells it.
    pub username: String,
    /// The entry.
    pub entry: Entry,
}

/// The part of an entry that is copied to a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Read {
    /// Every mapped attribute, as at an import or a sync.
    All,
    /// Only the attributes that are always read from the directory, and the state of the account.
    Always,
}

/// The directory's answer to a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bind {
    /// The password is correct.
    Valid,
    /// The password is correct, but has expired or must be changed.
    MustChange,
    /// The password is wrong or empty, or the account is locked or disabled.
    Invalid,
}

impl Users {
    /// Reads the settings of a provider and its mappers. `extra` names more attributes to read, such as `memberOf`.
    ///
    /// # Errors
    /// [`LdapError`].
    pub fn new(
        directory: Directory,
        provider: &Component,
        mappers: &[&Component],
        extra: Vec<String>,
    ) -> Result<Self, LdapError> {
        todo!()
    }

    /// The directory.
    pub fn directory(&self) -> &Directory {
        todo!()
    }

    /// The LDAP attribute behind a field or attribute of users, such as `username`, `email` or `firstName`.
    pub fn attribute_of(&self, field: &str) -> Option<&str> {
        todo!()
    }

    /// Finds the user with that id.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn by_id(&self, id: &str) -> Result<Option<UserEntry>, LdapError> {
        todo!()
    }

    /// Returns the first `max` of the provider's users that match. Malformed entries are logged and left out.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn find(&self, filter: Option<Filter>, max: usize) -> Result<Vec<UserEntry>, LdapError> {
        todo!()
    }

    /// Starts a search for all users, or for those created or changed since a time. See [`Users::parse`].
    pub fn pages(&self, changed_since: Option<UnixMs>) -> Pages {
        todo!()
    }

    /// Reads the id and username of an entry.
    ///
    /// # Errors
    /// [`LdapError`].
    pub fn parse(&self, entry: Entry) -> Result<UserEntry, LdapError> {
        todo!()
    }

    /// Copies mapped attributes, the `LDAP_*` attributes and the state of an Active Directory account to a user.
    pub fn read(&self, entry: &UserEntry, read: Read, user: &mut User) {
        todo!()
    }

    /// The mapped fields and attributes that differ between two states of a user, each with whether its mapper is read-only.
    pub fn changed(&self, before: &User, after: &User) -> Vec<(&str, bool)> {
        todo!()
    }

    /// Checks a password by a bind. An empty one is never sent.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn authenticate(&self, entry: &UserEntry, password: &Secret) -> Result<Bind, LdapError> {
        todo!()
    }

    /// Sets a password.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn set_password(&self, entry: &UserEntry, password: &Secret) -> Result<(), LdapError> {
        todo!()
    }

    /// Creates the entry of a user.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn create(&self, user: &User) -> Result<UserEntry, LdapError> {
        todo!()
    }

    /// Writes the changes of writable mappers and of the account state, renames the entry if needed, and returns it.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn update(
        &self,
        entry: &UserEntry,
        before: &User,
        after: &User,
    ) -> Result<UserEntry, LdapError> {
        todo!()
    }
}
