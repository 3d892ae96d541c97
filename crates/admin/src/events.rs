//! `events`, `admin-events`, and what a realm records of either.

use keyraft_core::events::{AdminFilter, Filter, LONGEST_PAGE, usual_kinds};
use keyraft_model::Rest;
use serde_json::{Value, json};

use crate::{context::Context, error::Error, query::Query, reply::Reply, representation};

pub(crate) mod kinds;

/// Listeners that a realm may name: Keycloak's own two.
pub(crate) const LISTENERS: [&str; 2] = ["jboss-logging", "email"];

/// `GET events/config`.
pub(crate) async fn config(cx: Context) -> Result<Reply, Error> {
    let realm = &cx.realm.realm;
    let set = |name: &str| realm.rest.get(name).and_then(Value::as_bool).unwrap_or(false);
    let named =
        realm.rest.get("enabledEventTypes").and_then(Value::as_array).filter(|types| !types.is_empty());
    let types = named.cloned().unwrap_or_else(|| usual_kinds().map(Value::from).collect());
    let mut shown = json!({"eventsEnabled": realm.events_enabled});
    if let Some(expiration) =
        realm.rest.get("eventsExpiration").filter(|value| value.as_i64().unwrap_or(0) != 0)
    {
        shown["eventsExpiration"] = expiration.clone();
    }
    shown["eventsListeners"] = json!(realm.events_listeners);
    shown["enabledEventTypes"] = types.into();
    shown["adminEventsEnabled"] = set("adminEventsEnabled").into();
    shown["adminEventsDetailsEnabled"] = set("adminEventsDetailsEnabled").into();
    Ok(Reply::Json(shown))
}

/// `PUT events/config`. Events are off, and kept for ever, unless the body says otherwise, as in Keycloak.
pub(crate) async fn set_config(cx: Context) -> Result<Reply, Error> {
    let given = cx.object("RealmEventsConfigRepresentation")?;
    let listeners = given.get("eventsListeners").and_then(Value::as_array);
    let is_known = |name: &Value| name.as_str().is_some_and(|name| LISTENERS.contains(&name));
    if !listeners.into_iter().flatten().all(is_known) {
        return Err(Error::plain("Unknown event listener"));
    }
    let mut changed: Rest = given;
    for (name, absent) in [("eventsEnabled", json!(false)), ("eventsExpiration", json!(0))] {
        changed.entry(name).or_insert(absent);
    }
    cx.core.update_realm(&cx.realm, &changed, &cx.actor).await?;
    Ok(Reply::Nothing)
}

/// `GET events`: the newest first, 100 at most where no number is asked for.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let page = cx.query.page(Some(LONGEST_PAGE))?;
    let named = words(&cx.query, "type", kinds::is_event)?;
    let (from, to) = dates(&cx.query)?;
    let text = |name: &str| cx.query.get(name).unwrap_or_default().to_owned();
    let filter = Filter {
        client_id: text("client"),
        user_id: text("user"),
        ip: text("ipAddress"),
        from: from.unwrap_or(i64::MIN),
        to: to.unwrap_or(i64::MAX),
        ascending: ascending(&cx.query)?,
        ..Filter::default()
    };
    let max = page.max.unwrap_or(usize::MAX);
    let found = cx.core.list_events(&cx.realm.realm.id, filter, &named, page.first, max).await?;
    Ok(Reply::Json(found.iter().map(shown).collect()))
}

fn shown(stored: &keyraft_core::events::Stored) -> Value {
    let mut shown = representation::Members::new();
    representation::put(&mut shown, "id", stored.id.as_str());
    shown.extend(representation::plain(&stored.event));
    if stored.event.details.is_empty() {
        shown.shift_remove("details");
    }
    shown.into()
}

/// `DELETE events`.
pub(crate) async fn clear(cx: Context) -> Result<Reply, Error> {
    cx.core.clear_events(&cx.realm.realm.id).await?;
    Ok(Reply::Nothing)
}

/// `GET admin-events`.
pub(crate) async fn list_admin(cx: Context) -> Result<Reply, Error> {
    let page = cx.query.page(Some(LONGEST_PAGE))?;
    let (from, to) = dates(&cx.query)?;
    let text = |name: &str| cx.query.get(name).unwrap_or_default().to_owned();
    let filter = AdminFilter {
        operations: words(&cx.query, "operationTypes", kinds::is_operation)?,
        resources: words(&cx.query, "resourceTypes", kinds::is_resource)?,
        path: text("resourcePath"),
        realm: text("authRealm"),
        client: text("authClient"),
        user: text("authUser"),
        ip: text("authIpAddress"),
        from,
        to,
        ascending: ascending(&cx.query)?,
    };
    let max = page.max.unwrap_or(usize::MAX);
    let found = cx.core.list_admin_events(&cx.realm.realm.id, &filter, page.first, max).await?;
    Ok(Reply::Json(found.iter().map(|event| Value::from(representation::plain(event))).collect()))
}

/// `DELETE admin-events`.
pub(crate) async fn clear_admin(cx: Context) -> Result<Reply, Error> {
    cx.core.clear_admin_events(&cx.realm.realm.id).await?;
    Ok(Reply::Nothing)
}

/// Words of a parameter that may come several times.
///
/// # Errors
/// 500 for one that is none, which is Keycloak's answer.
fn words(query: &Query, name: &str, is_known: fn(&str) -> bool) -> Result<Vec<String>, Error> {
    let words: Vec<String> = query.all(name).filter(|word| !word.is_empty()).map(str::to_owned).collect();
    if words.iter().all(|word| is_known(word)) { Ok(words) } else { Err(Error::confused()) }
}

fn ascending(query: &Query) -> Result<bool, Error> {
    match query.get("direction").unwrap_or_default() {
        "asc" => Ok(true),
        "" | "desc" => Ok(false),
        _ => Err(Error::plain("Invalid value for sortDirection, expected value is asc or desc")),
    }
}

/// `dateFrom` and `dateTo`; of days the first and the last moment.
fn dates(query: &Query) -> Result<(Option<i64>, Option<i64>), Error> {
    Ok((query.date("dateFrom", false)?, query.date("dateTo", true)?))
}
