//! Runs the mappers of groups and roles.

use keyraft_federation::ldap::users::UserEntry;
use keyraft_model::{Component, GroupId, RoleId, User};

use super::LdapProvider;
use crate::{Core, Error, RealmView};

/// The groups and roles that a directory decides for one user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Memberships {}

impl Memberships {
    /// Changes a user's groups and roles accordingly. `is_new` says that the user is being imported.
    ///
    /// It also records in `user` which of them came from the directory, so the caller stores all three together.
    pub(crate) fn apply(
        &self,
        is_new: bool,
        user: &mut User,
        groups: &mut Vec<GroupId>,
        roles: &mut Vec<RoleId>,
    ) {
        todo!()
    }
}

/// The attributes of a user's entry that the mappers of groups and roles read.
pub(crate) fn user_attributes(mappers: &[Component]) -> Vec<String> {
    todo!()
}

impl Core {
    /// Reads the memberships of users, in the order of `entries`, and creates the groups and roles that are missing.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub(crate) async fn directory_memberships(
        &self,
        realm: &RealmView,
        provider: &LdapProvider,
        entries: &[UserEntry],
    ) -> Result<Vec<Memberships>, Error> {
        todo!()
    }
}
