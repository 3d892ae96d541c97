//! Creates the groups that an import's rows name and the realm lacks, before the first row.

use std::collections::BTreeSet;

use keyraft_core::{
    Error, RealmView,
    identity::actor::{Actor, AdminResource},
};
use keyraft_macros::boxed_future;
use keyraft_realm::{
    admin_roles::Permission,
    representation::{group::GroupRepresentation, merge::invalid},
};

use super::{ImportRow, JobSubjects, step::Step};

/// The most groups that one import creates.
const MAX_NEW_GROUPS: usize = 1_000;
/// The maximum length of a group's name, in characters.
const MAX_NAME: usize = 255;

/// Returns the paths of the missing groups, with their missing ancestors before them.
pub(super) fn missing(
    actor: &Actor,
    realm: &RealmView,
    subjects: &JobSubjects,
) -> Result<Vec<String>, Error> {
    let JobSubjects::Rows(rows) = subjects else {
        return Err(invalid("createGroups", "Only an import creates groups."));
    };
    actor.require(realm, Permission::ManageUsers, AdminResource::AllGroups)?;
    let is_missing = |path: &str| realm.groups.all_at_path(None, path).is_empty();
    // A row with a path that no group can have fails as it would without this option.
    let is_valid = |path: &str| {
        let is_name = |name: &str| {
            !name.trim().is_empty() && name.chars().count() <= MAX_NAME && !name.contains(char::is_control)
        };
        path.strip_prefix('/').is_some_and(|names| names.split('/').all(is_name))
    };
    let mut paths = BTreeSet::new();
    let named = rows
        .iter()
        .filter(|row| row.problems.is_empty())
        .flat_map(|row| row.user.groups.as_deref().unwrap_or_default());
    for path in named.map(|path| absolute(path)).filter(|path| is_missing(path) && is_valid(path)) {
        let ancestors = path.rmatch_indices('/').map(|(end, _)| &path[..end]);
        for new in [path.as_str()]
            .into_iter()
            .chain(ancestors)
            .take_while(|path| !path.is_empty() && is_missing(path))
        {
            if paths.insert(new.to_owned()) && paths.len() > MAX_NEW_GROUPS {
                return Err(invalid(
                    "createGroups",
                    format!("An import creates at most {MAX_NEW_GROUPS} groups."),
                ));
            }
        }
    }
    Ok(paths.into_iter().collect())
}

fn absolute(path: &str) -> String {
    format!("/{}", path.strip_prefix('/').unwrap_or(path))
}

impl Step<'_> {
    /// Creates one of the job's new groups. The inner error says why the job must stop.
    #[boxed_future]
    pub(super) async fn create_group(&self, path: &str) -> Result<Result<(), String>, Error> {
        let Self { admin, actor, realm, .. } = self;
        let create = async {
            let (parent, name) = path.rsplit_once('/').unwrap_or_default();
            let parent =
                if parent.is_empty() { None } else { Some(&crate::users::group_at(realm, parent)?.id) };
            let input = GroupRepresentation { name: Some(name.to_owned()), ..GroupRepresentation::default() };
            admin.create_group(actor, realm, parent, &input).await
        };
        match create.await {
            Ok(_) => Ok(Ok(())),
            Err(error @ (Error::Busy | Error::RateLimited | Error::Unavailable(_))) => Err(error),
            Err(error) => {
                let causes: Vec<_> =
                    (self.texts.describe)(&error).into_iter().map(|problem| problem.message).collect();
                Ok(Err(format!("The group {path} could not be created. {}", causes.join(" "))))
            }
        }
    }

    /// Returns a dry run's row without the groups that do not exist yet, if it has any.
    pub(super) fn without_new_groups(&self, row: &ImportRow) -> Option<ImportRow> {
        let is_new = |path: &String| {
            self.job.new_groups.binary_search(&absolute(path)).is_ok()
                && self.realm.groups.find_by_path(path).is_none()
        };
        row.user.groups.as_deref().filter(|paths| self.job.dry_run && paths.iter().any(is_new))?;
        let mut row = row.clone();
        row.user.groups.as_mut()?.0.retain(|path| !is_new(path));
        Some(row)
    }
}
