//! Parts of statements: the ranges of the indexes in which names that begin alike stand.

macro_rules! starts {
    ($column:literal, $from:literal, $to:literal) => {
        concat!($column, " >= ", $from, " AND ", $column, " < ", $to)
    };
}

// No start finds a service account, so the indexes have none.
macro_rules! range {
    ($column:literal, $from:literal, $to:literal) => {
        concat!(
            "SELECT username FROM usr WHERE realm_id = $1 AND service_client_id = '' AND ",
            starts!($column, $from, $to)
        )
    };
}

// That his user name does not tell his address: the condition is that of the index, word for word.
macro_rules! untold_email {
    () => {
        " AND substr(email_key || '@', 1, length(username) + 1) <> username || '@'"
    };
}

// The same of his first or last name.
macro_rules! untold_name {
    ($column:literal) => {
        concat!(" AND substr(username_key, 1, length(", $column, ")) <> ", $column)
    };
}

// Whose address begins so and is not told by his user name.
macro_rules! email_else {
    ($from:literal, $to:literal) => {
        concat!(range!("email_key", $from, $to), untold_email!())
    };
}

// The same of his first or last name.
macro_rules! name_else {
    ($column:literal, $from:literal, $to:literal) => {
        concat!(range!($column, $from, $to), untold_name!($column))
    };
}

// Whose user name is the part of his address before the @. It tells the address, but not to a start that goes on after it.
// He is found by his user name: the address is compared in a way for which there is no index.
macro_rules! mailbox {
    ($from:literal, $mailbox:literal) => {
        concat!(
            "SELECT username FROM usr WHERE realm_id = $1 AND service_client_id = '' AND username = ",
            $mailbox,
            " AND substr(email_key, 1, length(",
            $from,
            ")) = ",
            $from
        )
    };
}

// Who is found by his user name, the first so many at least. User names are in order in their index, but for the few that a
// search takes otherwise than they are written.
macro_rules! told {
    ($count:literal, $mailbox:literal) => {
        concat!(
            "SELECT username FROM (",
            range!("username_key", "$2", "$3"),
            " AND username_key = username ORDER BY realm_id, username_key, username LIMIT ",
            $count,
            ") AS by_username UNION ",
            range!("username_key", "$2", "$3"),
            " AND username_key <> username UNION ",
            mailbox!("$2", $mailbox)
        )
    };
}

// In the order of its index, so that no more of it is read than is counted.
macro_rules! in_order {
    ($entries:expr, $column:literal) => {
        concat!(
            "SELECT username FROM (",
            $entries,
            " ORDER BY realm_id, ",
            $column,
            " LIMIT $4) AS in_",
            $column
        )
    };
}

// At most $4 of the names that no user name tells, from $2 to $3.
macro_rules! entries {
    () => {
        concat!(
            "(",
            in_order!(email_else!("$2", "$3"), "email_key"),
            " UNION ALL ",
            in_order!(name_else!("first_key", "$2", "$3"), "first_key"),
            " UNION ALL ",
            in_order!(name_else!("last_key", "$2", "$3"), "last_key"),
            " LIMIT $4) AS entries"
        )
    };
}

/// Where the texts with that start end.
pub(super) fn after(start: &str) -> String {
    format!("{start}\u{10ffff}")
}

/// The user name that the start of an address has before its @.
pub(super) fn mailbox(start: &str) -> &str {
    start.rsplit_once('@').map_or(start, |(mailbox, _)| mailbox)
}
