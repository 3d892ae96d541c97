//! Interprets the scope with the organization mapper, by default named `organization`.
//!
//! `organization` requests the user's only organization, `organization:*` all of them, and `organization:ALIAS` a
//! specific one.

use keyraft_core::RealmView;
use keyraft_model::{ClientScope, Organization, User};
use keyraft_realm::organization_index::is_organization_scope;

/// Whether a scope value selects organizations with this scope's name.
pub(super) fn is_selector_of(scope: &ClientScope, word: &str) -> bool {
    word.strip_prefix(scope.name.as_str()).is_some_and(|rest| rest.starts_with(':'))
        && is_organization_scope(scope)
}

/// Returns the part after the colon: an alias, `*` or `None`.
pub(super) fn value(word: &str) -> Option<&str> {
    word.split_once(':').map(|(_, value)| value)
}

/// Whether the selected organizations exist, and `*` is not mixed with aliases.
pub(super) fn are_known<'w>(realm: &RealmView, words: impl Iterator<Item = &'w str>) -> bool {
    if !realm.organizations_enabled() {
        return true;
    }
    let is_requested = |of: &ClientScope, word: &str| {
        (word == of.name && is_organization_scope(of)) || is_selector_of(of, word)
    };
    let mut requested = words.filter(|word| realm.scopes.values().any(|of| is_requested(of, word)));
    let mut first = None;
    requested.all(|word| {
        let kind = match value(word) {
            None => 0,
            Some("") => 1,
            Some("*") => 2,
            Some(_) => 3,
        };
        let is_there = |alias: &str| realm.organizations.find_by_alias(alias).is_some_and(|one| one.enabled);
        *first.get_or_insert(kind) == kind && (kind < 3 || value(word).is_some_and(is_there))
    })
}

/// Returns the user's organizations that the scope values select, sorted by name. Without a selector, returns the
/// user's only organization.
pub(super) fn of_user<'a>(realm: &'a RealmView, user: &User, words: &[String]) -> Vec<&'a Organization> {
    let mut memberships = realm.organizations.of_user(user);
    memberships.retain(|one| one.enabled);
    let is_requested = |one: &Organization| {
        words.iter().filter_map(|word| value(word)).any(|value| value == "*" || value == one.alias)
    };
    let asks_for_the_one = words.is_empty() || words.iter().any(|word| value(word) == Some(""));
    let is_the_one = asks_for_the_one && memberships.len() == 1;
    memberships.retain(|one| is_the_one || is_requested(one));
    memberships
}

#[cfg(test)]
mod tests {
    use keyraft_model::ProtocolMapper;

    use super::*;

    #[test]
    fn organization_selector_follows_a_colon() {
        let mapper =
            |kind: &str| ProtocolMapper { protocol_mapper: kind.to_owned(), ..ProtocolMapper::default() };
        let mut scope = ClientScope { name: "team".to_owned(), ..ClientScope::default() };
        let are_words = |scope: &ClientScope| {
            ["team", "team:", "team:*", "teams:a"].map(|word| is_selector_of(scope, word))
        };

        assert_eq!(are_words(&scope), [false; 4], "nothing tells of organizations");
        scope.protocol_mappers.push(mapper("oidc-organization-membership-mapper"));
        assert_eq!(are_words(&scope), [false, true, true, false]);
        assert_eq!(["team", "team:", "team:*"].map(value), [None, Some(""), Some("*")]);
    }
}
