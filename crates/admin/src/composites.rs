//! What a role includes.

use keyraft_core::RolesOf;
use keyraft_model::{ClientUuid, Role, RoleId};

use crate::{context::Context, error::Error, json, reply::Reply, representation, roles::found};

fn included<'a>(cx: &'a Context, role: &'a Role) -> impl Iterator<Item = &'a Role> {
    role.composites.iter().filter_map(|id| cx.realm.roles.find(id))
}

/// `GET …/composites`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let role = found(&cx, false).await?;
    let search = cx.query.filled("search").map(str::to_lowercase);
    let fits = |role: &&Role| search.as_ref().is_none_or(|search| role.name.to_lowercase().contains(search));
    let mut roles: Vec<&Role> = included(&cx, &role).filter(fits).collect();
    roles.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    Ok(Reply::Json(representation::roles(&cx.realm, cx.query.page(None)?.of(roles), true)))
}

/// `GET …/composites/realm`.
pub(crate) async fn realm(cx: Context) -> Result<Reply, Error> {
    let role = found(&cx, false).await?;
    let roles = included(&cx, &role).filter(|role| role.client.is_none());
    Ok(Reply::Json(representation::roles(&cx.realm, roles, true)))
}

/// `GET …/composites/clients/{client}`.
pub(crate) async fn client(cx: Context) -> Result<Reply, Error> {
    let role = found(&cx, false).await?;
    let variable = if cx.parameters.contains_key("clientUuid") { "clientUuid" } else { "targetClientUuid" };
    let client: ClientUuid = cx.client_named(variable, "Could not find client").await?.client.id.clone();
    let roles = included(&cx, &role).filter(|role| role.client.as_ref() == Some(&client));
    Ok(Reply::Json(representation::roles(&cx.realm, roles, true)))
}

/// `POST …/composites`.
pub(crate) async fn add(cx: Context) -> Result<Reply, Error> {
    let body = read(&cx)?;
    let role = found(&cx, true).await?;
    let added = listed(&cx, &body?)?;
    cx.core.give_roles(&cx.realm, RolesOf::Role(&role.id), &added, &cx.actor).await?;
    Ok(Reply::Nothing)
}

/// `DELETE …/composites`.
pub(crate) async fn remove(cx: Context) -> Result<Reply, Error> {
    let body = read(&cx)?;
    let role = found(&cx, true).await?;
    let removed = listed(&cx, &body?)?;
    cx.core.take_roles(&cx.realm, RolesOf::Role(&role.id), &removed, &cx.actor).await?;
    Ok(Reply::Nothing)
}

/// The body: whether it reads is told before the role is looked for, and that there is none afterwards.
fn read(cx: &Context) -> Result<Result<Vec<json::Object>, Error>, Error> {
    match cx.role_list() {
        Err(Error::Body(fault)) if fault != json::Fault::Empty => Err(Error::Body(fault)),
        read => Ok(read),
    }
}

/// The roles that a body lists by id, or else by name: in the client `containerId` if that is given, or in the realm.
fn listed(cx: &Context, listed: &[json::Object]) -> Result<Vec<RoleId>, Error> {
    let find = |given: &json::Object| {
        if let Some(id) = json::text(given, "id") {
            return cx.realm.roles.find(&RoleId::from(id));
        }
        let client = json::text(given, "containerId").filter(|id| *id != cx.realm.realm.id.as_str());
        if client.is_none() && given.get("clientRole").is_some_and(|flag| *flag == true) {
            return None;
        }
        cx.realm.roles.find_by_name(client.map(ClientUuid::from).as_ref(), json::text(given, "name")?)
    };
    let found = listed.iter().map(|given| find(given).map(|role| role.id.clone()));
    found.map(|id| id.ok_or_else(|| Error::not_found("Could not find composite role"))).collect()
}
