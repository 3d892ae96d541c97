//! What of a request becomes an event of the realm: which operation, on what kind of thing, and what is kept of the body.

mod body;
mod table;

use std::sync::Arc;

use keyraft_core::audit::{Audit, Shape};
use keyraft_model::{AdminEvent, AuthDetails};
use serde_json::{Map, Value};

pub(crate) use self::body::kept;
use crate::{context::Context, error::Error, json, routes::Route};

/// The event of a request, if its realm keeps such events and this is one.
///
/// # Errors
/// 503 while nobody tells the time.
pub(crate) async fn of(route: &Route, cx: &Context) -> Result<Option<Arc<Audit>>, Error> {
    let Some(row) = table::find(route.method, route.path) else { return Ok(None) };
    let (is_kept, details) = settings(row, cx);
    if !is_kept {
        return Ok(None);
    }
    let now = cx.core.sessions.view().await?.now();
    let by = &cx.asker;
    let event = AdminEvent {
        id: keyraft_crypto::random::uuid(),
        time: now,
        realm_id: cx.realm.realm.id.clone(),
        auth_details: AuthDetails {
            realm_id: by.realm.realm.id.clone(),
            client_id: by.client.client.id.clone(),
            user_id: by.user.user.id.clone(),
            ip_address: cx.ip(),
        },
        operation_type: row.operation.to_owned(),
        resource_type: row.resource.to_owned(),
        resource_path: path(cx),
        ..AdminEvent::default()
    };
    let shape = Shape {
        details: details && !row.is_bare(),
        names_made: row.names_made(),
        shows_made: row.shows_made(),
    };
    Ok(Some(Audit::new(event, shape)))
}

/// Whether the realm keeps events, and whether details too. A request that switches them on is told of already.
fn settings(row: &table::Row, cx: &Context) -> (bool, bool) {
    let is_on =
        |settings: &Map<String, Value>, name: &str| settings.get(name).and_then(Value::as_bool) == Some(true);
    let (enabled, details) = ("adminEventsEnabled", "adminEventsDetailsEnabled");
    let stored = &cx.realm.realm.rest;
    if !row.is_of_settings() {
        return (is_on(stored, enabled), is_on(stored, details));
    }
    let given = json::object(&cx.body, "RealmEventsConfigRepresentation").unwrap_or_default();
    let after = |name: &str| given.get(name).and_then(Value::as_bool).unwrap_or_else(|| is_on(stored, name));
    (is_on(stored, enabled) || after(enabled), after(details))
}

/// The request's path below its realm; none for the realm itself.
fn path(cx: &Context) -> Option<String> {
    let path = cx.path.trim_matches('/').splitn(4, '/').nth(3)?;
    Some(path.trim_end_matches('/').to_owned()).filter(|path| !path.is_empty())
}
