//! The prefix cache: for each very common name prefix, the first matching users by username. See
//! `docs/decisions/0035-user-search-prefix-cache.md`.
//!
//! No index provides this: the last name index does not have the hundred thousand users starting with "Ma" in page
//! order. A write to a user leaves the lists alone and records the changed names (`name_changes`). [`tend`] applies
//! those and builds missing lists (`rebuild`). A search reads both, so it is correct however late that happens.

use std::collections::{BTreeMap, BTreeSet};

use keyraft_model::RealmId;

use super::{ranges::after, search::starts::is_shared};
use crate::{
    Db, Error, Isolation, Source as _, Sql, doc, leases,
    source::{Arg, args},
    sql::statements,
};
use namings::Naming;

pub(crate) mod namings;
pub(crate) mod survey;

statements! {
    FIND_FIRST = "SELECT prefix, doc FROM usr_shortlist WHERE realm_id = $1 AND prefix >= $2 AND prefix < $3 \
                  ORDER BY prefix LIMIT 1";
    PUT = "INSERT INTO usr_shortlist (realm_id, prefix, doc) SELECT id, CAST($2 AS TEXT), CAST($3 AS TEXT) FROM realm \
           WHERE id = $1 ON CONFLICT (realm_id, prefix) DO UPDATE SET doc = excluded.doc";
    DELETE_ONE = "DELETE FROM usr_shortlist WHERE realm_id = $1 AND prefix = $2";
    DELETE = "DELETE FROM usr_shortlist WHERE realm_id = $1 AND prefix IN \
              (SELECT prefix FROM usr_shortlist WHERE realm_id = $1 AND prefix >= $2 AND prefix < $3 LIMIT 500)";
}

/// The number of names that make a prefix common. Fewer are sorted as fast as a list is read.
pub(crate) const COMMON: u16 = 1_000;
/// The number of users on a new list.
pub(crate) const LENGTH: u16 = 256;
/// The length below which a list is rebuilt: two pages of 100, and one user to show that more follow.
const SHORTEST: usize = 201;
/// The maximum length in bytes of a cached prefix. Otherwise a thousand users with one long name would create hundreds
/// of lists.
const LONGEST_START: usize = 48;
/// The lease for writing lists. A list built by a second writer could miss a name change that is applied in the
/// meantime.
const LEASE: &str = "shortlists";

/// Updates the prefix cache of all realms, taking the lease from any other writer. After an import it reads all names
/// of the realm once.
///
/// # Errors
/// [`Error::Unavailable`]; [`Error::Conflict`] if another writer took the lease. The next call continues the work.
pub async fn tend(db: &Db) -> Result<(), Error> {
    let mut realms = namings::realms(db).await?;
    if realms.is_empty() {
        return Ok(());
    }
    let fence = leases::seize(db, LEASE).await?;
    let mut outcome = Ok(());
    // One batch per realm at a time, so that neither a constantly written realm nor a failing one delays the others.
    loop {
        let mut is_done = true;
        for realm in &realms {
            match (Lists { db, realm, fence }).catch_up().await {
                Ok(is_all) => is_done &= is_all,
                Err(error @ Error::Corrupt { .. }) => outcome = Err(error),
                Err(error) => return Err(error),
            }
        }
        if is_done {
            return outcome;
        }
        realms = namings::realms(db).await?;
    }
}

/// The lists of a realm, as accessed by the lease holder.
struct Lists<'a> {
    db: &'a Db,
    realm: &'a RealmId,
    fence: i64,
}

impl Lists<'_> {
    /// Applies and deletes one batch of name changes, and returns whether it was the last.
    async fn catch_up(&self) -> Result<bool, Error> {
        let of_anybody = namings::of_anybody(self.db, self.realm).await?;
        if !of_anybody.is_empty() {
            self.renew("").await?;
            namings::forget(self, &of_anybody).await?;
        }
        let namings = namings::batch(self.db, self.realm).await?;
        let mut open = vec![("", namings.iter().collect::<Vec<_>>())];
        while let Some((start, namings)) = open.pop() {
            if self.amend(start, &namings).await? {
                open.extend(longer(start, &namings));
            }
        }
        namings::forget(self, &namings).await?;
        Ok(namings.len() < namings::BATCH.into())
    }

    /// Applies these name changes to a prefix's list, and returns whether the lists of longer prefixes still need them.
    async fn amend(&self, start: &str, namings: &[&Naming]) -> Result<bool, Error> {
        match self.db.row(FIND_FIRST, self.range(start)).await? {
            None if !is_shared(self.db, self.realm, start, COMMON.into()).await? => return Ok(false),
            // The empty prefix is never searched: its list only marks that others may exist.
            Some(row) if row.text(FIND_FIRST, 0)?.is_empty() => return Ok(true),
            Some(row) if row.text(FIND_FIRST, 0)? == start => {
                let before = doc::read(FIND_FIRST, &row, 1).unwrap_or_default();
                let list = amended(&before, start, namings);
                if list.len() < SHORTEST {
                    // The lists of longer prefixes are still correct, and serve in the meantime.
                    self.write(DELETE_ONE, &[args![self.realm.as_str(), start]]).await?;
                    survey::run(self, start).await?;
                } else if list != before {
                    self.put([(start.to_owned(), Vec::from_iter(list))]).await?;
                }
                return Ok(true);
            }
            // The prefix has become common, or an earlier rebuild was interrupted.
            _ => {}
        }
        self.renew(start).await.map(|()| false)
    }

    /// Rebuilds the lists of a prefix and of all its extensions.
    async fn renew(&self, start: &str) -> Result<(), Error> {
        while self.write(DELETE, &[self.range(start)]).await? > 0 {}
        survey::run(self, start).await
    }

    async fn put(&self, lists: impl IntoIterator<Item = (String, Vec<String>)>) -> Result<(), Error> {
        let row = |(start, names)| Ok(args![self.realm.as_str(), start, doc::write(&names)?]);
        let rows: Vec<_> = lists.into_iter().map(row).collect::<Result<_, Error>>()?;
        self.write(PUT, &rows).await.map(|_| ())
    }

    /// Runs a statement for each row unless the lease is lost, and returns the number of affected rows.
    async fn write(&self, sql: Sql, rows: &[Vec<Arg>]) -> Result<u64, Error> {
        let mut touched = 0;
        for rows in rows.chunks(namings::BATCH.into()) {
            let written = self.db.write_long(Isolation::ReadCommitted, async |tx| {
                leases::hold(&tx, LEASE, self.fence).await?;
                let mut touched = 0;
                for row in rows {
                    touched += tx.exec(sql, row.clone()).await?;
                }
                Ok::<_, Error>(touched)
            });
            touched += written.await?;
        }
        Ok(touched)
    }

    fn range(&self, start: &str) -> Vec<Arg> {
        args![self.realm.as_str(), start, after(start)]
    }
}

/// Returns the list updated to the users who have the prefix now. No user is added after its end, because the users in
/// between are unknown.
fn amended(before: &BTreeSet<String>, start: &str, namings: &[&Naming]) -> BTreeSet<String> {
    let mut list = before.clone();
    for naming in namings {
        let username = &naming.noted.username;
        if !naming.now.iter().any(|name| name.starts_with(start)) {
            list.remove(username);
        } else if Some(username) < before.last() {
            list.insert(username.clone());
        }
    }
    list.into_iter().take(LENGTH.into()).collect()
}

/// Groups name changes by the prefixes of their names that are one character longer.
fn longer<'a>(start: &str, namings: &[&'a Naming]) -> BTreeMap<&'a str, Vec<&'a Naming>> {
    let next = |name: &'a String| {
        let end = start.len() + name.strip_prefix(start)?.chars().next()?.len_utf8();
        name.get(..end).filter(|_| end <= LONGEST_START)
    };
    let mut longer: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for naming in namings {
        for start in naming.noted.keys.iter().filter_map(next).collect::<BTreeSet<_>>() {
            longer.entry(start).or_default().push(*naming);
        }
    }
    longer
}
