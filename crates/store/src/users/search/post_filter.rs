//! Runs searches that exceed one statement. A statement finds candidates by some of the conditions, and the rest are
//! checked here by the same rules.

use keyraft_model::{RealmId, User, text, text::is_like};

use super::{LinkQuery, SearchTerm, UserQuery, escape, exact_key, key, substring_pattern, words};
use crate::{Error, ReadSource, Versioned, source::args, sql::statements};

statements! {
    pub(super) LINKED = "SELECT doc, ver FROM usr WHERE realm_id = $1 AND username > $2 AND id IN \
              (SELECT usr_id FROM usr_link WHERE realm_id = $1 AND ($3 = '' OR alias = $3) AND ($4 = '' OR subject = $4)) \
              ORDER BY username LIMIT $5";
}

/// The number of candidates that are read at once.
const BATCH: i64 = 500;

/// Returns a page of the matching users, ordered by username.
pub(super) async fn search(
    on: &impl ReadSource,
    realm: &RealmId,
    query: &UserQuery,
    first: i64,
    max: i64,
) -> Result<Vec<Versioned<User>>, Error> {
    let first = usize::try_from(first).unwrap_or(0);
    let end = usize::try_from(max).unwrap_or(0).saturating_add(first);
    let mut found = Vec::new();
    let mut candidates = Candidates { query, read: 0, last: String::new() };
    while found.len() < end {
        let Some(batch) = candidates.next(on, realm).await? else { break };
        found.extend(batch);
    }
    found.truncate(end);
    Ok(found.into_iter().skip(first).collect())
}

/// Returns the number of matching users.
pub(super) async fn count(on: &impl ReadSource, realm: &RealmId, query: &UserQuery) -> Result<i64, Error> {
    let mut count = 0;
    let mut candidates = Candidates { query, read: 0, last: String::new() };
    while let Some(batch) = candidates.next(on, realm).await? {
        count += i64::try_from(batch.len()).unwrap_or(0);
    }
    Ok(count)
}

/// The users that a statement finds, ordered by username.
struct Candidates<'a> {
    query: &'a UserQuery,
    read: i64,
    last: String,
}

impl Candidates<'_> {
    /// Returns the matches among the next candidates; `None` at the end.
    async fn next(
        &mut self,
        on: &impl ReadSource,
        realm: &RealmId,
    ) -> Result<Option<Vec<Versioned<User>>>, Error> {
        let mut batch = match self.query.linked.as_ref().filter(|_| !self.query.is_restricted()) {
            Some(LinkQuery { provider, subject }) => {
                let args = args![realm.as_str(), &self.last, provider, subject, BATCH];
                super::read(on, LINKED.uncached(), args).await?
            }
            None => super::page(on, realm, self.query, self.read, BATCH).await?,
        };
        let Some(last) = batch.last() else { return Ok(None) };
        self.last.clone_from(&last.value.username);
        self.read += BATCH;
        batch.retain(|user| matches(self.query, &user.value));
        Ok(Some(batch))
    }
}

/// Whether a user matches a query, by the same rules as the statements, except for `linked`, `password_only` and
/// `restriction`.
pub fn matches(query: &UserQuery, user: &User) -> bool {
    let text = |text: &Option<String>| key(text.as_deref().unwrap_or_default());
    let stored = [key(&user.username), text(&user.email), text(&user.first_name), text(&user.last_name)];
    let is_exact = query.exact == Some(true);
    let searched = [&query.username, &query.email, &query.first_name, &query.last_name];
    let by_field = stored.iter().zip(searched).all(|(stored, searched)| {
        let searched = text(searched);
        searched.is_empty()
            || is_like(stored, &if is_exact { escape(&searched, true) } else { substring_pattern(&searched) })
    });
    let words = words(query.search.as_deref().unwrap_or_default());
    let by_word = |word: &SearchTerm| matches_word(&stored, &word.pattern(), words.len() > 1);
    let is = |wanted: Option<bool>, stored: bool| wanted.is_none_or(|wanted| wanted == stored);
    let created = user.created_timestamp;
    by_field
        && (query.service_accounts || user.service_account_client.is_none())
        && is(query.enabled, user.enabled)
        && is(query.email_verified, user.email_verified)
        && query.created_after.is_none_or(|after| created >= after)
        && query.created_before.is_none_or(|before| created <= before)
        && words.iter().all(by_word)
        && query.attributes.iter().all(|(name, value)| has(user, name, value, query.exact != Some(false)))
}

/// The rule of the SQL fragment `matches_word!`, for the keys of the username, email address, first name and last name.
fn matches_word(keys: &[String; 4], pattern: &str, has_several_words: bool) -> bool {
    if keys.iter().any(|key| is_like(key, pattern)) {
        return true;
    }
    if !has_several_words || !pattern.ends_with('%') {
        return false;
    }
    let [_, _, first_name, last_name] = keys;
    let after_space = format!("% {pattern}");
    is_like(first_name, &after_space) || is_like(last_name, &after_space)
}

fn has(user: &User, name: &str, value: &str, is_exact: bool) -> bool {
    let substring_pattern = text::lower(value);
    let fits = |stored: &String| {
        if is_exact {
            exact_key(stored) == exact_key(value)
        } else {
            key(stored).contains(&substring_pattern)
        }
    };
    if name == keyraft_model::user::UserInvitation::ATTRIBUTE {
        return user.invitation().is_some_and(|invitation| fits(&invitation.state().to_owned()));
    }
    user.attributes.get(name).is_some_and(|values| values.iter().any(fits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_word_and_attribute_must_match() {
        let user = User {
            username: "alice".into(),
            last_name: Some("Adams".into()),
            attributes: [("dept".to_owned(), vec!["Sales".to_owned()])].into_iter().collect(),
            ..User::default()
        };
        let fits = |search: &str, dept: &str, exact| {
            let query = UserQuery {
                search: Some(search.into()),
                attributes: vec![("dept".into(), dept.into())],
                exact,
                ..UserQuery::default()
            };
            matches(&query, &user)
        };

        assert!(fits("a al ali ad ada", "sALES", None) && fits("", "sal", Some(false)));
        assert!(!fits("a al ali ad bob", "Sales", None) && !fits("", "sal", None));
    }
}
