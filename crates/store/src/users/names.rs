//! Finds who has a name as their username or their email address, with one statement for both.

use std::collections::HashSet;

use keyraft_model::{RealmId, UserId, text};

use super::{
    holdings::{keys, with_keys},
    search,
};
use crate::{Error, ReadSource, source::args, sql::statements};

statements! {
    FIND = "SELECT id, username, 'username' FROM usr WHERE realm_id = $1 AND username IN ($2, $3) \
        UNION ALL SELECT id, email, 'email' FROM (SELECT id, email FROM usr \
         WHERE realm_id = $1 AND email_key = $4 AND email = $2 AND $2 <> '' ORDER BY username LIMIT 2) AS of_first \
        UNION ALL SELECT id, email, 'email' FROM (SELECT id, email FROM usr \
         WHERE realm_id = $1 AND email_key = $5 AND email = $3 AND $3 <> '' AND $3 <> $2 ORDER BY username LIMIT 2) AS of_second";
    FIND_TAKEN = concat!(
        "SELECT username FROM usr WHERE realm_id = $1 AND username IN (", keys!(), ") \
         UNION SELECT email_key FROM usr WHERE realm_id = $1 AND email_key IN (", keys!(), ")"
    );
}

/// The users who have one of two lower-case names.
#[derive(Debug, Default)]
pub struct NameHolders {
    usernames: Vec<(String, UserId)>,
    emails: Vec<(String, UserId)>,
}

impl NameHolders {
    /// Returns the user with that username.
    pub fn of_username(&self, name: &str) -> Option<&UserId> {
        self.usernames.iter().find(|(own, _)| own == name).map(|(_, id)| id)
    }

    /// Returns up to two of the users with that email address.
    pub fn of_email(&self, name: &str) -> Vec<&UserId> {
        self.emails.iter().filter(|(own, _)| own == name).map(|(_, id)| id).collect()
    }
}

/// Finds the holders of two lower-case names. An empty name matches no email address.
pub async fn holders(on: &impl ReadSource, realm: &RealmId, names: [&str; 2]) -> Result<NameHolders, Error> {
    let [first, second] = names;
    let mut holders = NameHolders::default();
    for row in
        on.rows(FIND, args![realm.as_str(), first, second, search::key(first), search::key(second)]).await?
    {
        let list = if row.text(FIND, 2)? == "email" { &mut holders.emails } else { &mut holders.usernames };
        list.push((row.text(FIND, 1)?, row.id(FIND, 0)?));
    }
    Ok(holders)
}

/// Returns the names that may be in use as a username or an email address. The others are free.
pub async fn taken<'a>(
    on: &impl ReadSource,
    realm: &RealmId,
    names: &[&'a str],
) -> Result<Vec<&'a str>, Error> {
    let spellings = |name: &str| [text::lower(name), search::key(&text::lower(name))];
    let keys: HashSet<_> =
        names.iter().flat_map(|name| spellings(name)).filter(|key| !key.is_empty()).collect();
    let rows = with_keys(on, FIND_TAKEN, realm, &Vec::from_iter(keys)).await?;
    let found = rows.iter().map(|row| row.text(FIND_TAKEN, 0)).collect::<Result<HashSet<_>, _>>()?;
    Ok(names.iter().copied().filter(|name| spellings(name).iter().any(|key| found.contains(key))).collect())
}
