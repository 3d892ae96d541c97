//! The page that lists a user's sessions and signs out other devices.

use std::collections::HashSet;

use axum::{
    extract::{Path, State},
    response::{IntoResponse as _, Response},
};
use http::{HeaderMap, StatusCode};
use keyraft_cluster::session::UserSession;
use keyraft_core::{Core, Error};
use keyraft_login::identity;
use keyraft_model::{Event, EventType};
use keyraft_oidc::Oidc;
use keyraft_web::{
    Form, Notice, Page, Query, RequestId, RequestOrigin, Tone, csrf, device, failure, headers::ContentPolicy,
    page, time,
};

use super::{
    ALL_KINDS, DEVICES,
    door::{Call, Visitor, password_address},
    pages::{Device, DevicesPage},
    rest::{MANAGES, READS_PROFILE},
};

/// The maximum number of sessions shown. "Sign out all others" also ends the rest.
const SHOWN: usize = 50;

/// `GET /realms/{realm}/account/devices`.
pub(super) async fn show(
    State(oidc): State<Oidc>,
    Path(realm): Path<String>,
    Query(query): Query,
    origin: RequestOrigin,
    id: RequestId,
    headers: HeaderMap,
) -> Response {
    let call = Call { realm, query, origin, id, headers };
    let visitor = match Visitor::enter(&oidc.core, &call, DEVICES, READS_PROFILE).await {
        Ok(visitor) => visitor,
        Err(answer) => return *answer,
    };
    match page(&oidc.core, &visitor, &call).await {
        Ok(page) => page.into_response(),
        Err(error) => unavailable(&call, &error),
    }
}

/// `POST /realms/{realm}/account/devices`: ends one other session, or all others.
pub(super) async fn sign_out(
    State(oidc): State<Oidc>,
    Path(realm): Path<String>,
    origin: RequestOrigin,
    id: RequestId,
    headers: HeaderMap,
    Form(form): Form,
) -> Response {
    let call = Call { realm, query: keyraft_web::Fields::default(), origin, id, headers };
    let visitor = match Visitor::enter(&oidc.core, &call, DEVICES, MANAGES).await {
        Ok(visitor) => visitor,
        Err(answer) => return *answer,
    };
    let back = |done: &str| {
        let path = call.origin.realm_path(&visitor.realm.realm);
        page::redirect(StatusCode::SEE_OTHER, &format!("{path}/account{DEVICES}{done}"))
    };
    // CSRF protection: ignores a form from another site or from an earlier session.
    if !csrf::matches(&visitor.identity.state_checker, form.get(csrf::FIELD)) {
        return back("");
    }
    let others = form.has("others");
    let chosen = form.filled("device");
    match end(&oidc.core, &call, &visitor, |id| others || chosen == Some(id)).await {
        Ok(0) => back(""),
        Ok(_) if others => back("?done=others"),
        Ok(_) => back("?done=device"),
        Err(error) => unavailable(&call, &error),
    }
}

/// Ends the chosen sessions other than the current one, notifies their clients and returns their number.
async fn end(
    core: &Core,
    call: &Call,
    visitor: &Visitor,
    chosen: impl Fn(&str) -> bool,
) -> Result<usize, Error> {
    let own = &visitor.identity.session;
    let now = core.sessions.view().await?.now();
    let is_chosen = |session: &UserSession| session.sid != own.sid && chosen(&name_of(&session.sid));
    let ended = core.end_own_sessions(&visitor.actor, &visitor.realm, &own.user, is_chosen).await?;
    for session in &ended {
        core.events.emit(&Event {
            time: now,
            kind: EventType::Logout.to_string(),
            realm_id: session.realm.clone(),
            user_id: Some(session.user.to_string()),
            session_id: Some(session.sid.clone()),
            ip_address: Some(call.origin.client_ip.to_string()),
            ..Event::default()
        });
    }
    Ok(ended.len())
}

async fn page(core: &Core, visitor: &Visitor, call: &Call) -> Result<Page, Error> {
    let own = &visitor.identity.session;
    let mut sessions = core.list_user_sessions(&visitor.actor, &visitor.realm, &own.user, ALL_KINDS).await?;
    // An offline session shares the id of the session that it came from, so both are one device.
    let mut seen = HashSet::new();
    sessions.retain(|session| seen.insert(session.sid.clone()));
    sessions.sort_by_key(|session| (session.sid != own.sid, std::cmp::Reverse(session.last_use)));
    let mut devices = Vec::new();
    for session in sessions.iter().take(SHOWN) {
        devices.push(shown(core, visitor, session).await?);
    }
    let t = &visitor.t;
    let notice = match call.query.get("done") {
        Some("device") => Some(Notice::new(Tone::Done, t.get("deviceSignedOut"))),
        Some("others") => Some(Notice::new(Tone::Done, t.get("othersSignedOut"))),
        _ => None,
    };
    let (frame, bar, token) = (visitor.frame(), visitor.bar(DEVICES), visitor.token());
    let password = &password_address(&call.origin.issuer(&visitor.realm.realm), DEVICES);
    let page =
        DevicesPage { t, frame: &frame, bar: &bar, notice, devices: &devices, token: &token, password };
    Ok(Page::new(&page, t).policy(ContentPolicy::StaysHere))
}

async fn shown(core: &Core, visitor: &Visitor, session: &UserSession) -> Result<Device, Error> {
    let t = &visitor.t;
    let mut applications = Vec::new();
    for id in session.clients.keys() {
        if let Some(client) = core.client_by_id(&visitor.realm, id).await? {
            let client = &client.client;
            let name = client.name.as_deref().filter(|name| !name.is_empty()).unwrap_or(&client.client_id);
            applications.push(t.resolve(name).into_owned());
        }
    }
    let name = match session.notes.get(device::NOTE).map(|name| name.split_once('/').unwrap_or((name, ""))) {
        Some((program, "")) if !program.is_empty() => program.to_owned(),
        Some((browser, system)) if !browser.is_empty() => {
            t.with("deviceName", &[browser, system]).into_owned()
        }
        _ => t.get("unknownDevice").into_owned(),
    };
    Ok(Device {
        id: name_of(&session.sid),
        name,
        address: session.ip_address.clone(),
        since: time::minute(session.started),
        used: time::minute(session.last_use),
        applications: applications.join(", "),
        current: session.sid == visitor.identity.session.sid,
    })
}

/// Returns the id of a session in forms: a truncated digest of the session id.
fn name_of(sid: &str) -> String {
    identity::shadow(sid).chars().take(22).collect()
}

fn unavailable(call: &Call, error: &Error) -> Response {
    tracing::error!(%error, "failed to list or end a user's sessions");
    failure::internal(&call.headers, Some(call.id))
}
