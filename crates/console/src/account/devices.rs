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
    authenticate::{PageRequest, SignedInUser, change_password_url},
    pages::{Device, DevicesPage},
    rest::{MANAGES, READS_PROFILE},
};

/// The maximum number of sessions shown. "Sign out all others" also ends the rest.
const MAX_SHOWN: usize = 50;

/// `GET /realms/{realm}/account/devices`.
pub(super) async fn show(
    State(oidc): State<Oidc>,
    Path(realm): Path<String>,
    Query(query): Query,
    origin: RequestOrigin,
    id: RequestId,
    headers: HeaderMap,
) -> Response {
    let request = PageRequest { realm, query, origin, id, headers };
    let signed_in = match SignedInUser::authenticate(&oidc.core, &request, DEVICES, READS_PROFILE).await {
        Ok(signed_in) => signed_in,
        Err(answer) => return *answer,
    };
    match page(&oidc.core, &signed_in, &request).await {
        Ok(page) => page.into_response(),
        Err(error) => unavailable(&request, &error),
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
    let request = PageRequest { realm, query: keyraft_web::Fields::default(), origin, id, headers };
    let signed_in = match SignedInUser::authenticate(&oidc.core, &request, DEVICES, MANAGES).await {
        Ok(signed_in) => signed_in,
        Err(answer) => return *answer,
    };
    let back = |done: &str| {
        let path = request.origin.realm_path(&signed_in.realm.settings);
        page::redirect(StatusCode::SEE_OTHER, &format!("{path}/account{DEVICES}{done}"))
    };
    // CSRF protection: ignores a form from another site or from an earlier session.
    if !csrf::matches(&signed_in.identity.state_checker, form.get(csrf::FIELD)) {
        return back("");
    }
    let others = form.has("others");
    let chosen = form.filled("device");
    match end(&oidc.core, &request, &signed_in, |id| others || chosen == Some(id)).await {
        Ok(0) => back(""),
        Ok(_) if others => back("?done=others"),
        Ok(_) => back("?done=device"),
        Err(error) => unavailable(&request, &error),
    }
}

/// Ends the chosen sessions other than the current one, notifies their clients and returns their number.
async fn end(
    core: &Core,
    request: &PageRequest,
    signed_in: &SignedInUser,
    chosen: impl Fn(&str) -> bool,
) -> Result<usize, Error> {
    let own = &signed_in.identity.session;
    let now = core.sessions.view().await?.now();
    let is_chosen = |session: &UserSession| session.sid != own.sid && chosen(&device_id(&session.sid));
    let ended = core.end_own_sessions(&signed_in.actor, &signed_in.realm, &own.user, is_chosen).await?;
    for session in &ended {
        core.events.emit(&Event {
            time: now,
            kind: EventType::Logout.to_string(),
            realm_id: session.realm.clone(),
            user_id: Some(session.user.to_string()),
            session_id: Some(session.sid.clone()),
            ip_address: Some(request.origin.client_ip.to_string()),
            ..Event::default()
        });
    }
    Ok(ended.len())
}

async fn page(core: &Core, signed_in: &SignedInUser, request: &PageRequest) -> Result<Page, Error> {
    let own = &signed_in.identity.session;
    let mut sessions =
        core.list_user_sessions(&signed_in.actor, &signed_in.realm, &own.user, ALL_KINDS).await?;
    // An offline session shares the id of the session that it came from, so both are one device.
    let mut seen = HashSet::new();
    sessions.retain(|session| seen.insert(session.sid.clone()));
    sessions.sort_by_key(|session| (session.sid != own.sid, std::cmp::Reverse(session.last_use)));
    let mut devices = Vec::new();
    for session in sessions.iter().take(MAX_SHOWN) {
        devices.push(to_device(core, signed_in, session).await?);
    }
    let t = &signed_in.t;
    let notice = match request.query.get("done") {
        Some("device") => Some(Notice::new(Tone::Done, t.get("deviceSignedOut"))),
        Some("others") => Some(Notice::new(Tone::Done, t.get("othersSignedOut"))),
        _ => None,
    };
    let (frame, bar, token) = (signed_in.frame(), signed_in.bar(DEVICES), signed_in.token());
    let password = &change_password_url(&request.origin.issuer(&signed_in.realm.settings), DEVICES);
    let page =
        DevicesPage { t, frame: &frame, bar: &bar, notice, devices: &devices, token: &token, password };
    Ok(Page::new(&page, t).policy(ContentPolicy::SameOriginForms))
}

async fn to_device(core: &Core, signed_in: &SignedInUser, session: &UserSession) -> Result<Device, Error> {
    let t = &signed_in.t;
    let mut applications = Vec::new();
    for id in session.clients.keys() {
        if let Some(client) = core.client_by_id(&signed_in.realm, id).await? {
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
        id: device_id(&session.sid),
        name,
        address: session.ip_address.clone(),
        since: time::minute(session.started),
        used: time::minute(session.last_use),
        applications: applications.join(", "),
        current: session.sid == signed_in.identity.session.sid,
    })
}

/// Returns the id of a session in forms: a truncated digest of the session id.
fn device_id(sid: &str) -> String {
    identity::session_digest(sid).chars().take(22).collect()
}

fn unavailable(request: &PageRequest, error: &Error) -> Response {
    tracing::error!(%error, "failed to list or end a user's sessions");
    failure::internal(&request.headers, Some(request.id))
}
