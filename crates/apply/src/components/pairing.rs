//! Decides which component of the server each component of the file describes.

use anyhow::{Result, ensure};
use keyraft_model::{
    component::USER_PROFILE_PROVIDER,
    setting::directory_config::{CONNECTION_URL, CUSTOM_USER_SEARCH_FILTER, USERS_DN},
};
use keyraft_realm::federation::USER_STORAGE;

use super::comparable;
use crate::{
    diff,
    objects::{Component, Object as _},
};

/// A reason to take two components for the same one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Likeness {
    Id,
    NameAndSettings,
    NameAndUsers,
    /// The server, the base DN and the filter.
    Users,
    Name,
    /// The server and the base DN, or all settings.
    Directory,
}

/// Identical components come first, so that several of one name never overwrite each other.
const BY_NAME: &[Likeness] = &[Likeness::NameAndSettings, Likeness::Name];

/// Pruning a user federation provider under its old name would delete its users.
const WITH_RENAMES: &[Likeness] = &[
    Likeness::Id,
    Likeness::NameAndSettings,
    Likeness::NameAndUsers,
    Likeness::Users,
    Likeness::Name,
    Likeness::Directory,
];

/// Pairs each wanted component with the server's, if there is one, and takes that out of `unmatched`.
///
/// # Errors
/// If a renamed provider could be one of several.
pub(super) fn pairs<'a>(
    kind: &str,
    wanted: &'a [Component],
    unmatched: &mut Vec<Component>,
    prunes: bool,
) -> Result<Vec<(&'a Component, Option<Component>)>> {
    let mut pairs: Vec<_> = wanted.iter().map(|wanted| (wanted, None)).collect();
    for likeness in if kind == USER_STORAGE && prunes { WITH_RENAMES } else { BY_NAME } {
        for (wanted, has) in pairs.iter_mut().filter(|(_, has)| has.is_none()) {
            let is_alike = |at: &usize| likeness.holds(kind, wanted, &unmatched[*at], unmatched);
            let found: Vec<_> = (0..unmatched.len()).filter(is_alike).collect();
            ensure!(
                found.len() < 2 || !matches!(likeness, Likeness::Users | Likeness::Directory),
                "the provider {} could be a new name of several providers: give it the id of one",
                wanted.key()
            );
            *has = found.first().map(|at| unmatched.remove(*at));
        }
    }
    Ok(pairs)
}

impl Likeness {
    fn holds(self, kind: &str, wanted: &Component, has: &Component, all: &[Component]) -> bool {
        let allows = |key: &str| diff::satisfies(&wanted.config[key], &has.config[key]);
        let states = |key: &str| !diff::is_unset(&wanted.config[key]) && allows(key);
        let has_base = || states(CONNECTION_URL.key) && states(USERS_DN.key);
        let has_users = || has_base() && allows(CUSTOM_USER_SEARCH_FILTER.key);
        let has_settings = || diff::satisfies(&comparable(kind, wanted, has), &has.json);
        wanted.provider_id == has.provider_id
            && match self {
                Self::Id => wanted.id == has.id,
                Self::NameAndSettings => has_name(kind, wanted, has, all) && has_settings(),
                Self::NameAndUsers => has_name(kind, wanted, has, all) && has_users(),
                Self::Users => has_users(),
                Self::Name => has_name(kind, wanted, has, all),
                Self::Directory => has_base() || has_settings(),
            }
    }
}

/// Anonymous and authenticated registration policies share their names and differ in `subType`, so a file may omit it
/// only where the name is unambiguous.
fn has_name(kind: &str, wanted: &Component, has: &Component, all: &[Component]) -> bool {
    let is_named_alike = |other: &Component| {
        other.provider_id == wanted.provider_id
            && (kind == USER_PROFILE_PROVIDER || other.key() == wanted.key())
    };
    let is_unambiguous = || all.iter().filter(|other| is_named_alike(other)).count() == 1;
    let [own, other] = [wanted, has].map(|one| one.sub_type.as_deref().unwrap_or_default());
    is_named_alike(has) && (own == other || wanted.sub_type.is_none() && is_unambiguous())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Reads providers that are written as `id:name:usersDn:filter`. An empty part is omitted.
    fn providers(list: &str) -> Vec<Component> {
        let provider = |text: &str| {
            let parts: Vec<_> = text.split(':').collect();
            let mut config = json!({"connectionUrl": ["ldap://directory.test"]});
            for (key, at) in [(USERS_DN.key, 2), (CUSTOM_USER_SEARCH_FILTER.key, 3)] {
                if !parts[at].is_empty() {
                    config[key] = json!([parts[at]]);
                }
            }
            let all = json!({"id": parts[0], "name": parts[1], "providerId": "ldap", "config": config});
            serde_json::from_value(all).unwrap()
        };
        list.split(' ').map(provider).collect()
    }

    #[test]
    fn renamed_provider_is_paired_with_the_one_that_has_its_users() {
        for (server, file, expected) in [
            ("1:a:x: 2:b:y:", ":b:x: :a:y:", Some("1 2")),
            ("1:a:x: 2:b:y:", "1:b:z: 2:c:z:", Some("1 2")),
            ("1:a:x: 2:b:y:", ":b:z:", Some("2")),
            ("1:a:x: 2:b:y:", ":c:z:", Some("new")),
            ("1:a:x:f 2:b:x:g", ":c:x:g", Some("2")),
            ("1:a:x:f 2:b:x:g", ":d:x:g :c:x:h", Some("2 1")),
            ("1:a:x:f 2:b:x:g", ":b:x:", Some("2")),
            ("1:a:x:f 2:b:x:g", ":c:x:", None),
            ("1:a:x:f 2:b:x:g", ":c:x:h", None),
        ] {
            let wanted = providers(file);
            let ids = pairs(USER_STORAGE, &wanted, &mut providers(server), true).ok().map(|pairs| {
                let ids = pairs.into_iter().map(|(_, has)| has.map_or("new".to_owned(), |has| has.id));
                ids.collect::<Vec<_>>().join(" ")
            });
            assert_eq!(ids.as_deref(), expected, "{server} -> {file}");
        }
    }
}
