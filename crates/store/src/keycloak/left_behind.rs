//! Counts the rows that are in no export and that no step of a migration moves.

use keyraft_model::RealmId;

use super::{KeycloakSnapshot, server::has_table};
use crate::{Error, Sql, source::args, sql::statements};

statements! {
    LOGIN_FAILURES = "SELECT count(*) FROM login_failure WHERE realm_id = $1";
    OUTBOX = "SELECT count(*) FROM outbox_entry WHERE realm_id = $1";
    GRANTED = "SELECT count(*) FROM user_ver_credential v JOIN user_entity u ON u.id = v.user_id WHERE u.realm_id = $1";
    ISSUED = "SELECT count(*) FROM issued_ver_credential v JOIN user_entity u ON u.id = v.user_id WHERE u.realm_id = $1";
    FEDERATED_GRANTED = "SELECT count(*) FROM fed_user_ver_credential WHERE realm_id = $1";
    FEDERATED_ISSUED = "SELECT count(*) FROM fed_issued_ver_credential WHERE realm_id = $1";
}

/// The tables, which older releases lack, each with its statement and its contents in words.
const TABLES: [(&str, Sql, &str); 6] = [
    ("login_failure", LOGIN_FAILURES, "login failure counters"),
    ("outbox_entry", OUTBOX, "queued outgoing messages"),
    ("user_ver_credential", GRANTED, "verifiable credentials"),
    ("fed_user_ver_credential", FEDERATED_GRANTED, "verifiable credentials"),
    ("issued_ver_credential", ISSUED, "issued verifiable credentials"),
    ("fed_issued_ver_credential", FEDERATED_ISSUED, "issued verifiable credentials"),
];

/// Returns the contents of each such table in words, with its number of rows of the realm.
pub async fn count(
    snapshot: &KeycloakSnapshot,
    realm: &RealmId,
) -> Result<Vec<(&'static str, usize)>, Error> {
    let mut counts = Vec::new();
    for (table, sql, what) in TABLES {
        if has_table(snapshot, table).await?
            && let Some(row) = snapshot.rows(sql, args![realm.as_str()]).await?.pop()
        {
            counts.push((what, usize::try_from(row.int(sql, 0)?).unwrap_or_default()));
        }
    }
    Ok(counts)
}
