//! `groups`: the group tree, members and lookup by path.

use std::collections::HashMap;

use http::StatusCode;
use keyraft_core::{Error as CoreError, identity::actor::AdminResource};
use keyraft_management::groups::representation::ShownRoles;
use keyraft_model::{Group, GroupId};
use keyraft_realm::{admin_roles::Permission, representation::group::GroupRepresentation};
use serde_json::{Value, json};

use crate::{
    context::Context,
    error::Error,
    query::DEFAULT_MAX,
    reply::Reply,
    representation::{self, GroupShape},
    users::{self, attributes},
};

/// Decides which roles of these groups a response names.
///
/// A caller who views the groups by a grant gets only the roles of clients that they may view.
pub(crate) async fn shown_roles<'a>(cx: &'a Context, groups: &[&Group]) -> Result<ShownRoles<'a>, Error> {
    let roles = groups.iter().flat_map(|group| &group.roles).filter_map(|id| cx.realm.roles.find(id));
    let mut clients: Vec<_> = roles.filter_map(|role| role.client.clone()).collect();
    let is_shown_by_role = |group: &&Group| {
        let of_realm = cx.realm.groups.find(&group.id).is_some();
        cx.actor.has(if of_realm { Permission::ViewGroups } else { Permission::ViewOrganizations })
    };
    if cx.actor.has_grants() && !groups.iter().all(is_shown_by_role) {
        clients.retain(|id| cx.may(Permission::ViewClients, AdminResource::Client(id)));
    }
    let client_ids = cx.gateway.client_ids(&cx.realm, clients).await?;
    Ok(ShownRoles { client_ids, viewer: Some(&cx.actor) })
}

/// The level of detail that the query requests for listed groups.
struct ListOptions {
    full: bool,
    counted: bool,
}

impl ListOptions {
    fn of(cx: &Context, brief: bool) -> Self {
        Self {
            full: !cx.query.flag("briefRepresentation").unwrap_or(brief),
            counted: cx.query.flag("subGroupsCount").unwrap_or(true),
        }
    }
}

/// `GET groups`: the top-level groups, or search results with their ancestors. A caller who may only query gets an
/// empty list.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let page = cx.query.page(None)?;
    if !cx.actor.may_have(Permission::ViewGroups) {
        return Ok(Reply::Json(json!([])));
    }
    let wanted = ListOptions::of(&cx, true);
    let found = search_groups(&cx, cx.query.flag("exact").unwrap_or(false)).map(|found| listed(&cx, found));
    let hierarchy = cx.query.flag("populateHierarchy").unwrap_or(true);
    match found {
        None => {
            let top = page.of(cx.realm.groups.iter_children(None).filter(|group| is_listed(&cx, group)));
            represent(&cx, &top, &wanted, &|_| vec![]).await
        }
        Some(found) if !hierarchy => represent(&cx, &page.of(found), &wanted, &|_| vec![]).await,
        Some(found) => {
            let found = page.of(found);
            let mut on_the_way: Vec<_> =
                found.iter().flat_map(|group| cx.realm.groups.with_ancestors(&group.id)).collect();
            on_the_way.sort_by_key(|group| (&group.name, &group.id));
            on_the_way.dedup_by(|a, b| a.id == b.id);
            let mut by_parent = HashMap::<Option<GroupId>, Vec<_>>::new();
            for group in on_the_way {
                by_parent.entry(group.parent.clone()).or_default().push(group);
            }
            let top = by_parent.remove(&None).unwrap_or_default();
            let inner = |group: &Group| by_parent.get(&Some(group.id.clone())).cloned().unwrap_or_default();
            represent(&cx, &top, &wanted, &inner).await
        }
    }
}

/// Keeps the groups that the caller's grants show. Without grants, the handler's own check decides for all groups.
pub(crate) fn listed<'a>(cx: &Context, groups: impl IntoIterator<Item = &'a Group>) -> Vec<&'a Group> {
    groups.into_iter().filter(|group| is_listed(cx, group)).collect()
}

fn is_listed(cx: &Context, group: &Group) -> bool {
    !cx.actor.has_grants() || cx.may_view_group(group)
}

/// Returns the groups that match `search` or `q`, sorted by name; `None` if the query has neither.
fn search_groups(cx: &Context, exact: bool) -> Option<Vec<&Group>> {
    let q = cx.query.filled("q");
    let search = cx.query.filled("search").map(str::trim);
    if q.is_none() && search.is_none() {
        return None;
    }
    let pairs = attributes(q.unwrap_or_default());
    let fits = |group: &&Group| {
        let by_name = search.is_none_or(|text| name_matches(group, text, exact));
        by_name
            && pairs
                .iter()
                .all(|(name, value)| group.attributes.get(name).is_some_and(|held| held.contains(value)))
    };
    let mut found: Vec<_> = match search {
        Some(name) if exact => cx.realm.groups.named(name).into_iter().filter(fits).collect(),
        _ => cx.realm.groups.iter().filter(fits).collect(),
    };
    found.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    Some(found)
}

async fn represent<'a>(
    cx: &'a Context,
    groups: &[&'a Group],
    wanted: &ListOptions,
    inner: &(dyn Fn(&Group) -> Vec<&'a Group> + Send + Sync),
) -> Result<Reply, Error> {
    let names = if wanted.full { shown_roles(cx, groups).await? } else { ShownRoles::default() };
    let shape =
        GroupShape { full: wanted.full.then_some(&names), counted: wanted.counted, access: Some(&cx.actor) };
    Ok(Reply::Json(groups.iter().map(|group| json!(tree(cx, group, shape, inner))).collect::<Value>()))
}

/// Represents a group with the subgroups that `inner` selects.
fn tree<'realm>(
    cx: &Context,
    group: &Group,
    shape: GroupShape<'_>,
    inner: &dyn Fn(&Group) -> Vec<&'realm Group>,
) -> GroupRepresentation {
    // A hidden ancestor of a search result shows only what the result's path does.
    let is_visible = cx.may_view_group(group);
    let own_shape = GroupShape { full: shape.full.filter(|_| is_visible), ..shape };
    let mut shown = own_shape.represent(&cx.realm, group);
    shown.description = shown.description.filter(|_| is_visible);
    shown.sub_groups = Some(inner(group).into_iter().map(|child| tree(cx, child, shape, inner)).collect());
    shown
}

/// Whether a group's name equals `text` or, unless `exact`, contains it ignoring case, with `*` as a wildcard.
pub(crate) fn name_matches(group: &Group, text: &str, exact: bool) -> bool {
    if exact {
        group.name == text
    } else {
        contains_pattern(&group.name.to_lowercase(), &text.to_lowercase())
    }
}

/// Whether the `*`-separated parts of a pattern occur in a name, in order.
fn contains_pattern(name: &str, pattern: &str) -> bool {
    let mut rest = Some(name);
    for part in pattern.split('*') {
        rest = rest.and_then(|rest| rest.find(part).map(|at| &rest[at + part.len()..]));
    }
    rest.is_some()
}

/// `GET groups/count`.
pub(crate) async fn count(cx: Context) -> Result<Reply, Error> {
    // As in Keycloak, `query-groups` counts hidden groups too, except with version 2 of admin permissions.
    let is_filtered = cx.actor.has_grants()
        && cx.gateway.admin_permissions_enabled(&cx.realm.settings)
        && !cx.actor.has(Permission::ViewGroups);
    let is_top = cx.query.flag("top") == Some(true);
    let counted = |groups: Vec<&Group>| {
        groups.into_iter().filter(|group| !is_filtered || cx.may_view_group(group)).count()
    };
    let count = match cx.query.filled("search") {
        // Keycloak counts substring matches regardless of `exact`.
        Some(_) => search_groups(&cx, false).map_or(0, counted),
        None if !is_filtered && is_top => cx.realm.groups.count_children(None),
        None if !is_filtered => cx.realm.groups.count(),
        None if is_top => counted(cx.realm.groups.children(None)),
        None => counted(cx.realm.groups.iter().collect()),
    };
    Ok(Reply::Json(json!({"count": count})))
}

/// `POST groups`: creates a top-level group or, given an id, moves an existing group to the top level.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let input: GroupRepresentation = cx.input()?;
    if let Some(moved) = move_if_existing(&cx, &input, None).await? {
        return Ok(moved);
    }
    let group = cx.admin.create_group(None, &input).await?;
    Ok(cx.created(group.id.as_str()))
}

/// `POST groups/{group-id}/children`: creates and returns a subgroup or, given an id, moves an existing group here.
pub(crate) async fn add_child(cx: Context) -> Result<Reply, Error> {
    let parent = cx.group_from_path("group-id", "Could not find group by id")?.id.clone();
    let input: GroupRepresentation = cx.input()?;
    if let Some(moved) = move_if_existing(&cx, &input, Some(&parent)).await? {
        return Ok(moved);
    }
    let group = cx.admin.create_group(Some(&parent), &input).await?;
    let realm = cx.gateway.realm(&cx.realm.name).await?.ok_or_else(Error::no_path)?;
    let shape = GroupShape { full: Some(&ShownRoles::default()), counted: false, access: Some(&cx.actor) };
    let shown = representation::group(&realm, &group, shape);
    let address = format!(
        "{}/admin/realms/{}/groups",
        cx.origin.admin(),
        keyraft_web::extract::segment(&cx.realm.name)
    );
    Ok(Reply::CreatedWith(format!("{address}/{}", group.id), shown))
}

async fn move_if_existing(
    cx: &Context,
    input: &GroupRepresentation,
    parent: Option<&GroupId>,
) -> Result<Option<Reply>, Error> {
    let Some(id) = input.id.as_deref() else { return Ok(None) };
    let name = input.name.as_deref().filter(|name| !name.trim().is_empty());
    name.ok_or_else(|| Error::message("Group name is missing"))?;
    let group = cx
        .realm
        .groups
        .find(&GroupId::from(id))
        .ok_or_else(|| Error::not_found("Could not find child by id"))?;
    cx.admin.move_group(group, parent, input).await?;
    Ok(Some(Reply::NoContent))
}

/// `GET groups/{group-id}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let group = cx.group_from_path("group-id", "Could not find group by id")?;
    let names = shown_roles(&cx, &[group]).await?;
    let shape = GroupShape { full: Some(&names), counted: true, access: Some(&cx.actor) };
    Ok(Reply::Json(representation::group(&cx.realm, group, shape)))
}

/// `PUT groups/{group-id}`.
pub(crate) async fn update(cx: Context) -> Result<Reply, Error> {
    let group = cx.group_from_path("group-id", "Could not find group by id")?;
    let input: GroupRepresentation = cx.input()?;
    if input.id.as_deref().is_some_and(|id| id != group.id.as_str()) {
        return Err(Error::message("Invalid group id"));
    }
    cx.admin.update_group(group, &input).await?;
    Ok(Reply::NoContent)
}

/// `DELETE groups/{group-id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    let group = cx.group_from_path("group-id", "Could not find group by id")?;
    cx.admin.delete_group(group).await?;
    Ok(Reply::NoContent)
}

/// `GET groups/{group-id}/children`: full representations unless the query requests brief ones.
pub(crate) async fn children(cx: Context) -> Result<Reply, Error> {
    let group = cx.group_from_path("group-id", "Could not find group by id")?;
    let page = cx.query.page(None)?;
    let search = cx.query.get("search").unwrap_or_default();
    let exact = cx.query.flag("exact").unwrap_or(false);
    // Subgroups are searched by name prefix.
    let (first, rest) = search.split_once('*').unwrap_or((search, ""));
    let first = first.to_lowercase();
    let rest = rest.to_lowercase();
    let fits = |child: &&Group| {
        child.name.to_lowercase().strip_prefix(&first).is_some_and(|name| contains_pattern(name, &rest))
    };
    let groups = &cx.realm.groups;
    let parent = Some(&group.id);
    let children = if exact {
        page.of(listed(&cx, groups.find_by_name(parent, search)))
    } else {
        page.of(groups.iter_children(parent).filter(fits).filter(|child| is_listed(&cx, child)))
    };
    represent(&cx, &children, &ListOptions::of(&cx, false), &|_| vec![]).await
}

/// `GET groups/{group-id}/members`.
pub(crate) async fn members(cx: Context) -> Result<Reply, Error> {
    let group = cx.group_from_path("group-id", "Could not find group by id")?;
    let page = cx.query.page(Some(DEFAULT_MAX))?;
    let members = cx.admin.list_members(&group.id, page.offset(), page.limit()).await?;
    users::list_reply(&cx, &members, false).await
}

/// `GET group-by-path/{path}`. A caller who may not view groups gets 404, which prevents enumeration.
pub(crate) async fn by_path(cx: Context) -> Result<Reply, Error> {
    let path = cx.parameter("path");
    if let Some(problem) = cx.realm.groups.shared_path_problem(path)
        && cx.realm.groups.all_at_path(None, path).iter().all(|group| cx.may_view_group(group))
    {
        return Err(Error::Message(StatusCode::CONFLICT, problem));
    }
    let group = cx.realm.groups.find_by_path(path);
    let group = group.filter(|group| cx.may_view_group(group));
    let group = group.ok_or_else(|| Error::not_found("Group path does not exist"))?;
    let names = shown_roles(&cx, &[group]).await?;
    let shape = GroupShape { full: Some(&names), counted: true, access: None };
    Ok(Reply::Json(representation::group(&cx.realm, group, shape)))
}

/// Maps the error for a concurrently deleted group to Keycloak's response.
pub(crate) fn map_not_found(error: CoreError) -> Error {
    match error {
        CoreError::NotFound(_) => Error::Plain(StatusCode::NOT_FOUND, "Group not found".to_owned()),
        other => other.into(),
    }
}
