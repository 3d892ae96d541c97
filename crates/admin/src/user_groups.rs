//! `users/{id}/groups`.

use keyraft_core::UserRecord;
use keyraft_model::{Group, GroupId};
use serde_json::{Value, json};

use crate::{
    context::{Context, told},
    error::Error,
    groups::client_ids,
    query::DEFAULT_MAX,
    reply::Reply,
    representation::{self, GroupShape},
};

/// `GET …/groups`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let page = cx.query.page(Some(DEFAULT_MAX))?;
    let groups = page.of(groups(&cx, &record.groups));
    let names = client_ids(&cx, &groups).await?;
    let full = (cx.query.flag("briefRepresentation") == Some(false)).then_some(&names);
    let shape = GroupShape { full, counted: false, access: None };
    let shown = groups.iter().map(|group| representation::group(&cx.realm, group, shape, vec![]));
    Ok(Reply::Json(shown.collect::<Value>()))
}

/// `GET …/groups/count`: groups of organizations count too, though they are not listed.
pub(crate) async fn count(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let all = record.groups.iter().filter_map(|id| cx.realm.tree_of(id).find(id));
    Ok(Reply::Json(json!({"count": all.filter(|group| is_searched(&cx, group)).count()})))
}

fn is_searched(cx: &Context, group: &Group) -> bool {
    let search = cx.query.filled("search").map(str::to_lowercase);
    search.is_none_or(|text| group.name.to_lowercase().contains(&text))
}

/// The groups of a user that the query's `search` finds, by name.
fn groups<'a>(cx: &'a Context, ids: &[GroupId]) -> Vec<&'a Group> {
    let found = ids.iter().filter_map(|id| cx.realm.groups.find(id));
    let mut found: Vec<_> = found.filter(|group| is_searched(cx, group)).collect();
    found.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    found
}

/// Has the realm's events keep whose membership of which group changes.
async fn tell(cx: &Context, record: &UserRecord, group: &Group) -> Result<(), Error> {
    let names = client_ids(cx, &[group]).await?;
    let shape = GroupShape { full: Some(&names), counted: false, access: None };
    told("GroupRepresentation", || representation::group(&cx.realm, group, shape, vec![]));
    crate::context::audit::detail("email", record.user.email.as_deref().unwrap_or_default());
    crate::context::audit::detail("username", &record.user.username);
    Ok(())
}

/// `PUT …/groups/{id}`.
pub(crate) async fn join(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let group = cx.group_named("groupId", "Group not found")?;
    tell(&cx, &record, group).await?;
    cx.core.join_group(&cx.realm, &record.user.id, &group.id, &cx.actor).await?;
    Ok(Reply::Nothing)
}

/// `DELETE …/groups/{id}`; leaving a group that he is not in changes nothing.
pub(crate) async fn leave(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let group = cx.group_named("groupId", "Group not found")?;
    tell(&cx, &record, group).await?;
    cx.core.leave_group(&cx.realm, &record.user.id, &group.id, &cx.actor).await?;
    Ok(Reply::Nothing)
}
