//! `/Users`.

use std::{collections::BTreeMap, sync::Arc};

use http::Method;
use keyraft_core::{
    UserRecord, admin::groups::MembershipChange, identity::actor::Resource, realm::admin_roles::Permission,
    representation::input::List,
};
use keyraft_model::{
    Group, JsonObject, User,
    filter::{Page, Times},
    user_attribute::USERNAME,
};
use serde_json::Value;

use super::Context;
use crate::{
    error::Error,
    filter::conditions,
    mapping::{
        Mapping,
        edit::{Changes, Memberships, set},
        render::{Contents, Projection},
    },
};

pub(super) async fn list(cx: &Context) -> Result<Page<Value>, Error> {
    let (admin, mapping) = (cx.core.admin(), Mapping::of_users(&cx.realm));
    let filter = conditions::of_users(&mapping, &cx.search.filter()?)?;
    let found = admin.filter_users(&cx.actor, &cx.realm, &filter, cx.search.first, cx.search.count).await;
    let found = found.map_err(Error::of_search)?;
    let records = admin.user_records(&cx.actor, &cx.realm, found.items).await?;
    let users: Vec<_> = records.iter().map(|record| &record.user).collect();
    let times = admin.user_times(&cx.actor, &cx.realm, &users).await?;
    let items =
        records.iter().zip(times).map(|(record, times)| render(cx, &mapping, record, times)).collect();
    Ok(Page { items, total: found.total })
}

pub(super) async fn get(cx: &Context, id: &str) -> Result<Value, Error> {
    let record = viewable(cx, id).await?;
    let mut times = cx.core.admin().user_times(&cx.actor, &cx.realm, &[&record.user]).await?;
    Ok(render(cx, &Mapping::of_users(&cx.realm), &record, times.pop().unwrap_or_default()))
}

pub(super) async fn create(cx: &Context) -> Result<Value, Error> {
    let (realm, mapping) = (&*cx.realm, Mapping::of_users(&cx.realm));
    let changes = Changes::of_resource(&mapping, &cx.body, None)?;
    let mut input = mapping.user_input(realm.profile(), &User::default(), &changes)?;
    let mut groups = Vec::new();
    for id in changes.memberships.named.keys() {
        let id = &joinable(cx, id)?.id;
        let path = realm.groups.path(id);
        // An organization's group has no such path, and a slash in a name can make it another group's.
        if realm.groups.find_by_path(&path).is_none_or(|found| found.id != *id) {
            return Err(Error::syntax(format!("Only an existing user can join the group with id {id}")));
        }
        input.groups.get_or_insert_with(List::default).0.push(path);
        groups.push(id.clone());
    }
    let user = cx.core.admin().create_user(&cx.actor, realm, &input).await?;
    let created = Some(user.created_timestamp);
    let record = UserRecord { user, groups, ..UserRecord::default() };
    Ok(render(cx, &mapping, &record, Times { created, modified: created }))
}

/// PUT and PATCH.
pub(super) async fn update(cx: &Context, id: &str) -> Result<Value, Error> {
    let (admin, mapping) = (cx.core.admin(), Mapping::of_users(&cx.realm));
    let record = manageable(cx, id).await?;
    let changes = cx.changes(&mapping, id)?;
    let input = |stored: &User| mapping.user_input(cx.realm.profile(), stored, &changes);
    // This trial keeps the error's `scimType`. In the transaction, only a concurrent change can make the edits fail.
    input(&record.user)?;
    let edit = |stored: &User| {
        input(stored).map_err(|error| keyraft_core::Error::Invalid {
            field: "attributes".into(),
            rule: error.to_string(),
        })
    };
    let memberships = membership_changes(cx, &record, &changes.memberships)?;
    admin.edit_user(&cx.actor, &cx.realm, &record, &edit, &memberships).await?;
    let times = admin.mark_user_modified(&cx.actor, &cx.realm, &record).await?;
    let updated = cx.user(id).await?.ok_or_else(|| Error::not_found(id))?;
    Ok(render(cx, &mapping, &updated, times))
}

pub(super) async fn delete(cx: &Context, id: &str) -> Result<(), Error> {
    let record = manageable(cx, id).await?;
    Ok(cx.core.admin().delete_user(&cx.actor, &cx.realm, &record.user).await?)
}

async fn viewable(cx: &Context, id: &str) -> Result<Arc<UserRecord>, Error> {
    let record = cx.user(id).await?.ok_or_else(|| Error::not_found(id))?;
    cx.require(Permission::ViewUsers, Resource::UserRecord(&record))?;
    Ok(record)
}

async fn manageable(cx: &Context, id: &str) -> Result<Arc<UserRecord>, Error> {
    let record = viewable(cx, id).await?;
    if cx.may(Permission::ManageUsers, Resource::UserRecord(&record)) && !cx.is_admin(&record) {
        return Ok(record);
    }
    let mapping = Mapping::of_users(&cx.realm);
    let deactivates = cx.changes(&mapping, id).is_ok_and(|changes| changes.active == Some(false));
    if record.user.enabled && (deactivates || cx.method == Method::DELETE) {
        tracing::warn!(
            realm = cx.realm.name,
            user = id,
            "SCIM client may not offboard this user, who stays enabled"
        );
    }
    Err(Error::forbidden())
}

/// Finds a group that a request names in `groups`.
fn joinable<'a>(cx: &'a Context, id: &str) -> Result<&'a Group, Error> {
    let group = cx.group(&id.into()).filter(|group| cx.may_view_group(group));
    let group = group.ok_or_else(|| Error::syntax(format!("Group with id {id} not found")))?;
    if cx.is_admin_group(group) { Err(Error::forbidden()) } else { Ok(group) }
}

fn membership_changes<'a>(
    cx: &'a Context,
    record: &'a UserRecord,
    wanted: &Memberships,
) -> Result<Vec<MembershipChange<'a>>, Error> {
    let mut changes = Vec::new();
    for (id, &joins) in &wanted.named {
        // A client may delete a group first and its memberships afterwards.
        if !joins && cx.group(&id.as_str().into()).is_none() {
            continue;
        }
        let group = joinable(cx, id)?;
        if joins != record.groups.contains(&group.id) {
            changes.push(MembershipChange { record, group, joins });
        }
    }
    if wanted.ends_others {
        let others = direct_groups(cx, record).filter(|group| !wanted.named.contains_key(group.id.as_str()));
        changes.extend(others.map(|group| MembershipChange { record, group, joins: false }));
    }
    Ok(changes)
}

fn direct_groups<'a>(cx: &'a Context, record: &'a UserRecord) -> impl Iterator<Item = &'a Group> {
    record.groups.iter().filter_map(|id| cx.group(id)).filter(|group| cx.may_view_group(group))
}

/// Lists the user's groups and their ancestors by name.
fn groups(cx: &Context, record: &UserRecord) -> Vec<JsonObject> {
    let all =
        direct_groups(cx, record).flat_map(|group| cx.realm.tree_of(&group.id).with_ancestors(&group.id));
    let mut sorted = BTreeMap::new();
    for group in all.filter(|group| cx.may_view_group(group)) {
        let kind = if record.groups.contains(&group.id) { "direct" } else { "indirect" };
        sorted.insert((&group.name, &group.id), cx.reference("Group", group.id.as_str(), &group.name, kind));
    }
    sorted.into_values().collect()
}

fn render(cx: &Context, mapping: &Mapping, record: &UserRecord, times: Times) -> Value {
    let (id, projection) = (record.user.id.as_str(), &cx.search.projection);
    if cx.is_admin(record) {
        let mut name = Contents::default();
        set(&mut name.values, USERNAME, [record.user.username.clone()]);
        return cx.with_meta(mapping.render(name, &Projection::default()), "User", id, Times::default());
    }
    let mut contents = mapping.contents_of(&record.user);
    if projection.requests_memberships(mapping) {
        contents.memberships = groups(cx, record);
    }
    cx.with_meta(mapping.render(contents, projection), "User", id, times)
}
