//! Records what a write changed in the configuration, by reading its path before and after as the same caller.
//!
//! The two reads are not in the write's transaction, so a simultaneous change of the same object can show up too.

use axum::body::Bytes;
use keyraft_core::identity::audit::changes;
use keyraft_macros::boxed_future;
use serde_json::Value;

use crate::{
    context::Context,
    query::Query,
    reply::Reply,
    routes::{
        self, Operation, Route,
        specification::{self, Body},
    },
};

/// The ends of the paths of role lists, to which `POST` adds.
const ROLE_LISTS: [&str; 3] = ["/composites", "-mappings/realm", "-mappings/clients/{client}"];

/// The parts of the paths of people and of activity, which are no configuration.
const NOT_CONFIGURATION: [&str; 6] =
    ["{user-id}", "/members", "/invitations", "~/attack-detection", "~/sessions", "/client-secret"];

/// The state of an object before a write.
pub(crate) struct Before {
    cx: Context,
    read: Operation,
    class: Option<&'static str>,
    /// The write's own body, which stands in for an object that a rename has moved to another path.
    renamed: Option<Value>,
    value: Value,
}

fn is_recorded(route: &Route) -> bool {
    let Route { method, path, .. } = *route;
    let is_change = match method {
        "PUT" | "PATCH" => true,
        "DELETE" => !matches!(path, "~" | "~/events" | "~/admin-events"),
        "POST" => ROLE_LISTS.iter().any(|end| path.ends_with(end)),
        _ => false,
    };
    is_change && !NOT_CONFIGURATION.iter().any(|part| path.contains(part))
}

/// The class by which an object's secrets are known.
fn class_of(route: &Route) -> Option<&'static str> {
    let update = specification::all().find(|known| known.method == "PUT" && known.path == route.path)?;
    match update.body {
        Body::Object(class) if !class.is_empty() && !route.path.ends_with("/executions") => Some(class),
        _ => None,
    }
}

async fn read(operation: Operation, cx: Context) -> Option<Value> {
    match operation(cx).await {
        Ok(Reply::Json(value) | Reply::PlainJson(value) | Reply::With(_, value)) => Some(value),
        _ => None,
    }
}

impl Before {
    /// Reads the object of a write; `None` unless it is configuration and the realm stores admin events.
    #[boxed_future]
    pub(crate) async fn read(cx: &Context, route: &Route) -> Option<Self> {
        if !cx.realm.event_settings().admin_events_enabled || !is_recorded(route) {
            return None;
        }
        let operation = routes::all().find(|get| get.method == "GET" && get.path == route.path)?.operation?;
        let renamed = serde_json::from_slice(&cx.body).ok().filter(|_| route.method != "DELETE");
        let cx = Context { writes: false, body: Bytes::new(), query: Query::read(None), ..cx.clone() };
        let value = read(operation, cx.clone()).await?;
        Some(Self { cx, read: operation, class: class_of(route), renamed, value })
    }

    /// Reads the object again and stores the difference. The write has succeeded, so a failure is only logged.
    #[boxed_future]
    pub(crate) async fn record(self) {
        let Self { mut cx, read: operation, class, renamed, value: before } = self;
        let Ok(Some(realm)) = cx.gateway.realm_by_id(&cx.realm.id).await else { return };
        cx.admin = cx.admin.with_realm(&realm);
        cx.realm = realm;
        let after = match (read(operation, cx.clone()).await, renamed) {
            (Some(after), _) => after,
            (None, Some(Value::Object(sent))) => {
                let mut after = before.clone();
                after.as_object_mut().into_iter().for_each(|fields| fields.extend(sent.clone()));
                after
            }
            (None, _) => Value::Null,
        };
        let changes = changes::between(&before, &after, class);
        if let Err(error) = cx.admin.record_changes(&changes).await {
            tracing::warn!(%error, realm = cx.realm.name, "failed to record the values of a change");
        }
    }
}
