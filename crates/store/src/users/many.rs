//! Many users at once, each with all that is his.

use std::collections::BTreeMap;

use keyraft_model::{Consent, Credential, GroupId, RealmId, RoleId, User};

use super::{
    COUNT_UP, INSERT, INSERT_ATTRIBUTE, JOIN_GROUP, Names, attributes, bucket, folded, links, namings, row,
};
use crate::{
    Error, Flavor, Sql, Tx, bulk,
    changes::Kind,
    consents, credentials, organizations, role_lists,
    source::{Arg, args},
};

/// A user who is to be inserted, with all that is his.
#[derive(Clone, Copy, Debug)]
pub struct NewUser<'a> {
    /// The user.
    pub user: &'a User,
    /// His credentials, preferred ones first.
    pub credentials: &'a [Credential],
    /// Roles that he holds directly.
    pub roles: &'a [RoleId],
    /// Groups that he stands in directly.
    pub groups: &'a [GroupId],
    /// What he allowed clients.
    pub consents: &'a [Consent],
}

/// Has PostgreSQL count users again, unless another transaction does: that may be an import that takes minutes.
const MEASURE: Sql = Sql::new("keyraft_store::users::many::MEASURE", "ANALYZE (SKIP_LOCKED) usr");

/// Says that many more users follow those whom this transaction has inserted.
///
/// PostgreSQL looks up the user of every row that refers to one, by a plan that it keeps. What an import that was killed
/// has left behind counts as an empty table to it, in which one index is as good as another; then it reads all users of
/// the realm for each row. Measured now it finds users here, and until the end of the transaction nobody measures anew.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn more_follow(tx: &Tx) -> Result<(), Error> {
    if tx.flavor() == Flavor::Postgres {
        tx.exec(MEASURE, Vec::new()).await?;
    }
    Ok(())
}

/// Inserts users, as [`insert`](super::insert) does, with all that is theirs.
///
/// # Errors
/// [`Error::Conflict`] when an id, name, or unique address is taken.
pub async fn insert_all(
    tx: &Tx,
    realm: &RealmId,
    users: &[NewUser<'_>],
    unique_email: bool,
) -> Result<(), Error> {
    let ver = Tx::first_ver();
    let mut rows = Vec::with_capacity(users.len());
    let mut of_attributes = Vec::new();
    let mut named = Vec::new();
    let mut counts: BTreeMap<i64, i64> = BTreeMap::new();
    for new in users {
        let user = folded(new.user);
        rows.push(row(realm, &user, unique_email, ver)?);
        of_attributes.extend(attributes(realm, &user));
        if let Some(names) = Names::of(&user) {
            named.push(names);
            *counts.entry(bucket(&user.id)).or_default() += 1;
        }
        tx.changed(Kind::User, realm.as_str(), user.id.as_str(), Some(ver));
    }
    bulk::insert(tx, INSERT, rows).await?;
    bulk::insert(tx, INSERT_ATTRIBUTE, of_attributes).await?;
    namings::note(tx, realm, named).await?;
    let counts = counts.into_iter().map(|(bucket, count)| args![realm.as_str(), bucket, count]).collect();
    bulk::insert(tx, COUNT_UP, counts).await?;
    role_lists::add_to_users(tx, realm, users.iter().map(|new| (&new.user.id, new.roles))).await?;
    bulk::insert(tx, JOIN_GROUP, memberships(realm, users)).await?;
    credentials::insert_all(tx, realm, users.iter().map(|new| (&new.user.id, new.credentials))).await?;
    for new in users {
        links::replace(tx, realm, new.user, true).await?;
        for membership in &new.user.organizations {
            organizations::join(tx, realm, &new.user.id, membership).await?;
        }
        for consent in new.consents {
            consents::put(tx, realm, &new.user.id, consent).await?;
        }
    }
    Ok(())
}

fn memberships(realm: &RealmId, users: &[NewUser<'_>]) -> Vec<Vec<Arg>> {
    let of = |new: &NewUser<'_>| {
        let id = new.user.id.as_str();
        new.groups.iter().map(|group| args![realm.as_str(), id, group.as_str()]).collect::<Vec<_>>()
    };
    users.iter().flat_map(of).collect()
}
