//! Making lists: one walk over the names in their order, in which those that begin alike stand together.

use super::{COMMON, LENGTH, LONGEST_START, Lists};
use crate::{Error, Source as _, source::args, sql::statements, users::ranges::after};

macro_rules! next {
    ($column:literal, $untold:expr) => {
        concat!(
            "SELECT name, username FROM (SELECT ",
            $column,
            " AS name, username FROM usr WHERE realm_id = $1 AND service_client_id = ''",
            $untold,
            " AND (",
            $column,
            ", username) > ($2, $3) AND ",
            $column,
            " < $4 ORDER BY ",
            $column,
            ", username LIMIT $5) AS by_",
            $column
        )
    };
}

statements! {
    FIND_NEXT = concat!(next!("email_key", untold_email!()), " UNION ALL ", next!("first_key", untold_name!("first_key")),
                   " UNION ALL ", next!("last_key", untold_name!("last_key")), " ORDER BY name, username LIMIT $5");
}

/// Names that are read at once.
const STRIDE: u16 = 2_000;

/// Writes the lists of a start and of all that go on from it, the longer ones first.
pub(super) async fn run(lists: &Lists<'_>, start: &str) -> Result<(), Error> {
    let mut survey = Survey::of(start);
    let mut from = args![start, ""];
    loop {
        let args = [args![lists.realm.as_str()], from, args![after(start), i64::from(STRIDE)]].concat();
        let rows = lists.db.rows(FIND_NEXT, args).await?;
        for row in &rows {
            survey.see(&row.text(FIND_NEXT, 0)?, row.text(FIND_NEXT, 1)?);
        }
        let Some(last) = rows.get(usize::from(STRIDE) - 1) else { return lists.put(survey.end()).await };
        from = args![last.text(FIND_NEXT, 0)?, last.text(FIND_NEXT, 1)?];
        lists.put(std::mem::take(&mut survey.lists)).await?;
    }
}

/// Where the walk stands.
struct Survey {
    /// The longest start that is open.
    start: String,
    /// It and each shorter one, the shortest first.
    open: Vec<Open>,
    /// Who may be among the first of an open start.
    usernames: Vec<String>,
    /// How many names were seen.
    seen: usize,
    /// Lists that are ready, each with its start.
    lists: Vec<(String, Vec<String>)>,
}

/// A start that the next name may have too: how many user names were kept and how many names seen before its first.
#[derive(Clone, Copy, Default)]
struct Open {
    kept: usize,
    seen: usize,
}

impl Survey {
    fn of(start: &str) -> Self {
        Self {
            start: start.to_owned(),
            open: vec![Open::default()],
            usernames: Vec::new(),
            seen: 0,
            lists: Vec::new(),
        }
    }

    fn see(&mut self, name: &str, username: String) {
        while !name.starts_with(&self.start) {
            self.close();
        }
        if let Some(&open) = self.open.last().filter(|open| self.usernames.len() - open.kept > COMMON.into())
        {
            self.keep_first(open);
        }
        for letter in name[self.start.len()..].chars() {
            if self.start.len() + letter.len_utf8() > LONGEST_START {
                break;
            }
            self.start.push(letter);
            self.open.push(Open { kept: self.usernames.len(), seen: self.seen });
        }
        self.usernames.push(username);
        self.seen += 1;
    }

    /// No more names have the longest start.
    fn close(&mut self) {
        if let Some(open) = self.open.pop().filter(|open| self.seen - open.seen >= COMMON.into()) {
            self.keep_first(open);
            // Of the empty start it is only known that it is common.
            let first = if self.start.is_empty() { &[] } else { &self.usernames[open.kept..] };
            self.lists.push((self.start.clone(), first.to_vec()));
        }
        self.start.pop();
    }

    /// Who is not among the first of a start is not among those of a shorter one either.
    fn keep_first(&mut self, open: Open) {
        let mut first = self.usernames.split_off(open.kept);
        first.sort_unstable();
        first.dedup();
        self.usernames.extend(first.into_iter().take(LENGTH.into()));
    }

    fn end(mut self) -> Vec<(String, Vec<String>)> {
        while !self.open.is_empty() {
            self.close();
        }
        self.lists
    }
}
