//! Shortlists: for each start that very many names have, the first people who have it, by user name.
//! See `docs/decisions/0035-user-search-prefix-cache.md`.
//!
//! No index tells them: one by last name has the hundred thousand who begin with "Ma" in another order than a page. Who
//! writes a user leaves the lists alone and notes his names (`namings`); [`tend`] works those in, and makes lists where
//! they are missing (`survey`). A search reads both, so it is right however late that is done.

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

/// So many names make a start common. Fewer are put in order as fast as a list is read.
pub(crate) const COMMON: u16 = 1_000;
/// People on a list that is new.
pub(crate) const LENGTH: u16 = 256;
/// With fewer, two pages of 100 and who says that more follow, it is made anew.
const SHORTEST: usize = 201;
/// No longer start has a list, in bytes: a thousand people of one long name would else make hundreds.
const LONGEST_START: usize = 48;
/// Who has it alone writes lists: one made by another could miss a naming that is worked in meanwhile.
const LEASE: &str = "shortlists";

/// Brings the shortlists of all realms up to date, and takes that over from whoever is at it. After an import it reads all
/// names of the realm once.
///
/// # Errors
/// [`Error::Unavailable`]; [`Error::Conflict`] where another took it over. What is left is found again.
pub async fn tend(db: &Db) -> Result<(), Error> {
    let mut realms = namings::realms(db).await?;
    if realms.is_empty() {
        return Ok(());
    }
    let fence = leases::seize(db, LEASE).await?;
    let mut outcome = Ok(());
    // Batch by batch: neither a realm that is written without end nor one that fails keeps the others waiting.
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

/// The lists of a realm, for who has the lease.
struct Lists<'a> {
    db: &'a Db,
    realm: &'a RealmId,
    fence: i64,
}

impl Lists<'_> {
    /// Works a batch of namings in and forgets them; says whether those were all.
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

    /// Has the list of a start know of these namings; says whether lists of longer starts still have to.
    async fn amend(&self, start: &str, namings: &[&Naming]) -> Result<bool, Error> {
        match self.db.row(FIND_FIRST, self.range(start)).await? {
            None if !is_shared(self.db, self.realm, start, COMMON.into()).await? => return Ok(false),
            // Nobody searches for nothing: that list only says that there may be others.
            Some(row) if row.text(FIND_FIRST, 0)?.is_empty() => return Ok(true),
            Some(row) if row.text(FIND_FIRST, 0)? == start => {
                let before = doc::read(FIND_FIRST, &row, 1).unwrap_or_default();
                let list = amended(&before, start, namings);
                if list.len() < SHORTEST {
                    // The lists of longer starts are right, and serve meanwhile.
                    self.write(DELETE_ONE, &[args![self.realm.as_str(), start]]).await?;
                    survey::run(self, start).await?;
                } else if list != before {
                    self.put([(start.to_owned(), Vec::from_iter(list))]).await?;
                }
                return Ok(true);
            }
            // It has become common, or who made its lists did not get to the end.
            _ => {}
        }
        self.renew(start).await.map(|()| false)
    }

    /// Makes the lists of a start and of all that go on from it anew.
    async fn renew(&self, start: &str) -> Result<(), Error> {
        while self.write(DELETE, &[self.range(start)]).await? > 0 {}
        survey::run(self, start).await
    }

    async fn put(&self, lists: impl IntoIterator<Item = (String, Vec<String>)>) -> Result<(), Error> {
        let row = |(start, names)| Ok(args![self.realm.as_str(), start, doc::write(&names)?]);
        let rows: Vec<_> = lists.into_iter().map(row).collect::<Result<_, Error>>()?;
        self.write(PUT, &rows).await.map(|_| ())
    }

    /// Runs a statement for each of the rows, unless the lease is lost; says how many it touched.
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

/// A list with who has the start now. Nobody is added behind its end: who else stands between is not known.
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

/// The starts of the noted names that are one letter longer, each with its namings.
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
