//! Searches by how a name begins: user name, e-mail address, first or last name.
//!
//! By user name people are found in the order of a page. Names that it does not tell have an index each, with the user
//! name, by which a page is put in order; only who stands on it is read. The `first_pages` take the same time however many
//! have such a name. Where those are very many, a later one is found sooner among the first users of the realm, if it stands
//! there: a last index knows all four names of everybody, by user name.

use keyraft_model::{RealmId, User};

use super::{UserQuery, conditions, first_pages, number, read};
use crate::{
    Error, Source, Versioned,
    source::{Arg, args},
    sql::statements,
    users::ranges::{after, mailbox},
};

// All who are found, as a set.
macro_rules! found {
    ($from:literal, $to:literal, $mailbox:literal) => {
        concat!(
            range!("username_key", $from, $to),
            " AND username_key = username UNION ",
            range!("username_key", $from, $to),
            " AND username_key <> username UNION ",
            mailbox!($from, $mailbox),
            " UNION ",
            email_else!($from, $to),
            " UNION ",
            name_else!("first_key", $from, $to),
            " UNION ",
            name_else!("last_key", $from, $to)
        )
    };
}

// The first $6 of a range, which is all that a page needs of it. `coalesce` changes nothing, but SQLite would take an order by
// the name itself for a reason to walk the realm by name.
macro_rules! top {
    ($range:expr, $name:literal) => {
        concat!("SELECT username FROM (", $range, " ORDER BY coalesce(username, '') LIMIT $6) AS ", $name)
    };
}

// Who has the start among the first users of the realm; all of it is in one index, but for who is a service account. That
// their clients' ids are greater than nothing is said for SQLite, which else reads all of the realm to see who is one.
macro_rules! firsts {
    ($from:literal, $to:literal, $count:literal) => {
        concat!(
            "(SELECT username, username_key, email_key, first_key, last_key FROM usr WHERE realm_id = $1 \
             ORDER BY username LIMIT ",
            $count,
            ") AS firsts WHERE (",
            starts!("username_key", $from, $to),
            " OR ",
            starts!("email_key", $from, $to),
            " OR ",
            starts!("first_key", $from, $to),
            " OR ",
            starts!("last_key", $from, $to),
            ") AND username NOT IN (SELECT username FROM usr WHERE realm_id = $1 AND service_client_id <> '' \
             AND service_client_id > '')"
        )
    };
}

statements! {
    ENTRIES = concat!("SELECT count(*) FROM ", entries!());
    PAGE = concat!("SELECT doc, ver FROM usr WHERE realm_id = $1 AND username IN (SELECT username FROM (",
                   told!("$6", "$7"),
                   " UNION ", top!(email_else!("$2", "$3"), "by_email"),
                   " UNION ", top!(name_else!("first_key", "$2", "$3"), "by_first"),
                   " UNION ", top!(name_else!("last_key", "$2", "$3"), "by_last"),
                   ") AS found ORDER BY username LIMIT $4 OFFSET $5) ORDER BY username");
    COUNT = concat!("SELECT count(*) FROM (SELECT username FROM (", found!("$2", "$3", "$4"), ") AS found) AS people");
    FILTERED = concat!("SELECT doc, ver FROM (SELECT username AS name FROM (", found!("$15", "$16", "$17"),
                       ") AS found ORDER BY username) AS found JOIN usr ON username = name WHERE ", conditions!(),
                       " ORDER BY name LIMIT $18 OFFSET $19");
    FILTERED_COUNT = concat!("SELECT count(*) FROM (SELECT username AS name FROM (", found!("$15", "$16", "$17"),
                             ") AS found) AS found JOIN usr ON username = name WHERE ", conditions!());
    NEAR = concat!("SELECT doc, ver FROM usr WHERE realm_id = $1 AND username IN (SELECT username FROM ",
                   firsts!("$2", "$3", "$6"), " ORDER BY username LIMIT $4 OFFSET $5) \
                    ORDER BY username");
    NEAR_FILTERED = concat!("SELECT doc, ver FROM (SELECT username AS name FROM ", firsts!("$15", "$16", "$17"),
                            ") AS near JOIN usr ON username = name WHERE ", conditions!(),
                            " ORDER BY name LIMIT $18 OFFSET $19");
}

/// A page of the users that match, by user name.
pub(super) async fn page(
    on: &impl Source,
    realm: &RealmId,
    query: &UserQuery,
    start: &str,
    (first, max): (i64, i64),
) -> Result<Vec<Versioned<User>>, Error> {
    if let Some(page) = first_pages::page(on, realm, query, start, (first, max)).await? {
        return Ok(page);
    }
    let end = first.saturating_add(max);
    let near = near(on, realm, start, end).await?;
    if query.is_search() {
        let args = |last: i64| args![realm.as_str(), start, after(start), max, first, last];
        if let Some(users) = near {
            let page = read(on, NEAR.planned_anew(), args(users)).await?;
            if is_full(&page, max) {
                return Ok(page);
            }
        }
        let mut args = args(end);
        args.push(Arg::Text(mailbox(start).into()));
        return read(on, PAGE.planned_anew(), args).await;
    }
    let args = |last: Arg| [filters(realm, query, start), vec![last], args![max, first]].concat();
    if let Some(users) = near {
        let page = read(on, NEAR_FILTERED.planned_anew(), args(Arg::Int(users))).await?;
        if is_full(&page, max) {
            return Ok(page);
        }
    }
    read(on, FILTERED.planned_anew(), args(Arg::Text(mailbox(start).into()))).await
}

pub(super) fn is_full(page: &[Versioned<User>], max: i64) -> bool {
    i64::try_from(page.len()) == Ok(max)
}

/// Among how many of the realm's first users a page that ends there is to be looked for, before all are read who have
/// the start; none where that is cheaper.
///
/// Of `people`, `n` with the start cost `n` entries of the indexes, or `people / n · end` users until the page is full: as much
/// where `n` is the square root of `people · end`. An entry costs a little more than a user, and who has the start does
/// not stand evenly among the others.
async fn near(on: &impl Source, realm: &RealmId, start: &str, end: i64) -> Result<Option<i64>, Error> {
    let people = super::people(on, realm).await?;
    let even = people.saturating_mul(end).isqrt();
    if even.saturating_mul(3) >= people {
        return Ok(None);
    }
    let many = even - even / 6;
    Ok(is_shared(on, realm, start, many).await?.then_some(even * 3))
}

/// Whether so many names that no user name tells have the start.
pub(crate) async fn is_shared(
    on: &impl Source,
    realm: &RealmId,
    start: &str,
    many: i64,
) -> Result<bool, Error> {
    Ok(number(on, ENTRIES, args![realm.as_str(), start, after(start), many]).await? == many)
}

/// How many users match.
pub(super) async fn count(
    on: &impl Source,
    realm: &RealmId,
    query: &UserQuery,
    start: &str,
) -> Result<i64, Error> {
    let (sql, mut args) = if query.is_search() {
        (COUNT, args![realm.as_str(), start, after(start)])
    } else {
        (FILTERED_COUNT, filters(realm, query, start))
    };
    args.push(Arg::Text(mailbox(start).into()));
    number(on, sql.planned_anew(), args).await
}

/// What else is asked for, and the range of the start. That is all of the search: said once more, it would mislead who
/// plans the statement.
fn filters(realm: &RealmId, query: &UserQuery, start: &str) -> Vec<Arg> {
    let mut args = conditions(realm, &UserQuery { search: None, ..query.clone() });
    args.extend(args![start, after(start)]);
    args
}
