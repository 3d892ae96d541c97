//! A whole realm in memory: what an import builds, a fresh realm starts as, and an export reads.

use keyraft_crypto::Secret;
use keyraft_model::{Client, Consent, Credential, GroupId, Realm, Rest, RoleId, User};
use keyraft_store::{Error, RealmParts, Tx, clients, realm_parts, users, users::NewUser};

use crate::import::Progress;

/// Users that are written together.
pub(crate) const AT_ONCE: usize = 1024;

/// A realm with all that is in it.
#[derive(Debug, Default)]
pub struct RealmImage {
    /// Settings, flows, components, scopes, roles, groups.
    pub parts: RealmParts,
    /// Clients.
    pub clients: Vec<ClientImage>,
    /// Users, service accounts included.
    pub users: Vec<UserImage>,
}

/// A client with its scope mappings.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientImage {
    /// The client.
    pub client: Client,
    /// Roles that its tokens may carry where it may not carry all.
    pub scope_mappings: Vec<RoleId>,
}

/// A user with all that is his.
#[derive(Debug, Default)]
pub struct UserImage {
    /// The user.
    pub user: User,
    /// His credentials, preferred ones first.
    pub credentials: Vec<Credential>,
    /// Roles that he holds directly.
    pub roles: Vec<RoleId>,
    /// Groups that he stands in directly.
    pub groups: Vec<GroupId>,
    /// What he allowed clients.
    pub consents: Vec<Consent>,
    /// A password in clear that an import brought, to be hashed before it is written.
    pub password: Option<Secret>,
    /// The number of credentials that the import listed before that password.
    pub password_position: usize,
    /// Whether another user has his address too, from a time when the realm allowed that.
    pub shares_email: bool,
    /// The file, line and JSON path that the user was imported from, for messages.
    pub place: Option<String>,
}

impl RealmImage {
    /// Writes the realm with all that is in it; its id and name must be free.
    ///
    /// # Errors
    /// [`Error::Conflict`] when the id or name is taken; [`Error::Unavailable`].
    pub async fn insert(&self, tx: &Tx, progress: &Progress) -> Result<(), Error> {
        let (parts, realm) = (&self.parts, &self.parts.realm.id);
        realm_parts::insert(tx, parts).await?;
        let all: Vec<_> =
            self.clients.iter().map(|entry| (&entry.client, entry.scope_mappings.as_slice())).collect();
        clients::insert_all(tx, realm, &all).await?;
        for (at, some) in self.users.chunks(AT_ONCE).enumerate() {
            if at == 1 {
                users::more_follow(tx).await?;
            }
            insert_users(tx, &parts.realm, some).await?;
            progress.written(some.len());
        }
        Ok(())
    }
}

/// Writes a batch of users.
pub(crate) async fn insert_users(tx: &Tx, realm: &Realm, batch: &[UserImage]) -> Result<(), Error> {
    for shares_email in [false, true] {
        let alike = batch.iter().filter(|entry| entry.shares_email == shares_email);
        let alike: Vec<_> = alike.map(UserImage::as_new).collect();
        users::insert_all(tx, &realm.id, &alike, !realm.duplicate_emails_allowed && !shares_email).await?;
    }
    Ok(())
}

impl UserImage {
    /// What the store writes of him.
    pub(crate) fn as_new(&self) -> NewUser<'_> {
        NewUser {
            user: &self.user,
            credentials: &self.credentials,
            roles: &self.roles,
            groups: &self.groups,
            consents: &self.consents,
        }
    }
}

/// A representation as it is read and written: a JSON object.
pub type Representation = Rest;
