//! Sends logout tokens (OpenID Connect Back-Channel Logout 1.0). [`keyraft_login::logout`] schedules the deliveries.

use std::collections::BTreeSet;

use keyraft_cluster::{
    command::{EndUser, EndWithNotice, FenceScope, NewNotice, Notice, NoticeTo},
    session::{Kind, UserSession},
};
use keyraft_core::{ClientView, Core, Error, RealmView, outbound::UrlSource};
use keyraft_crypto::random;
use keyraft_model::{ClientUuid, DurationMs, UnixMs, UserId};
use keyraft_wire::oauth::redirect_uri;
use keyraft_wire::oidc::claims::{Claim, Claims, Object};

use crate::mappers::subject;
use crate::tokens::{Use, sign};

/// How long a logout token lives.
const LIFESPAN: DurationMs = DurationMs::from_secs(120);
const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// Ends a session, and has those of its applications told that want to be. Returns what stood.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn end(
    core: &Core,
    (realm, issuer): (&RealmView, &str),
    (sid, kind): (&str, Kind),
) -> Result<Vec<UserSession>, Error> {
    let view = core.sessions.view_of(sid, kind).await?;
    let Some(session) = view.session(sid, kind) else { return Ok(Vec::new()) };
    let clients = listeners(core, realm, session.clients.keys()).await;
    if clients.is_empty() {
        return core.sessions.end(sid, kind).await;
    }
    let end = EndWithNotice {
        sid: sid.to_owned(),
        kind,
        client: None,
        or_session: true,
        notify: NoticeTo { issuer: issuer.to_owned(), clients: Some(clients) },
    };
    let ended = core.sessions.end_with_notice(end).await;
    core.hurry();
    ended
}

/// As [`end`] for several sessions at once.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn end_several(
    core: &Core,
    (realm, issuer): (&RealmView, &str),
    which: &[(String, Kind)],
) -> Result<Vec<UserSession>, Error> {
    let mut clients = BTreeSet::new();
    for (sid, kind) in which {
        if let Some(session) = core.sessions.view_of(sid, *kind).await?.session(sid, *kind) {
            clients.extend(session.clients.keys().cloned());
        }
    }
    let clients = Some(listeners(core, realm, clients.iter()).await);
    let ended = core.sessions.end_several(which, NoticeTo { issuer: issuer.to_owned(), clients }).await;
    core.hurry();
    ended
}

/// Ends all online sessions of a user, and has those of their applications told that want to be.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn end_user(core: &Core, realm: &RealmView, issuer: &str, user: &UserId) -> Result<(), Error> {
    let of = &realm.realm.id;
    let view = core.sessions.view_of_user(of, user, Kind::Online).await?;
    let mut stood = Vec::new();
    for session in view.sessions_of_user(of, user, Kind::Online) {
        let clients = listeners(core, realm, session.clients.keys()).await;
        if !clients.is_empty() {
            stood.push(NewNotice {
                issuer: issuer.to_owned(),
                realm: of.clone(),
                user: user.clone(),
                sid: session.sid.clone(),
                kind: session.kind,
                clients,
            });
        }
    }
    if stood.is_empty() {
        return core.sessions.end_online(of, user).await;
    }
    // Whoever joins a session before it ends has lost it as well: who has no address is told nothing in the end.
    let notify = NoticeTo { issuer: issuer.to_owned(), clients: None };
    let end = EndUser { realm: of.clone(), user: user.clone(), notify };
    let ended = core.sessions.end_user_with_notice(end, stood).await;
    core.hurry();
    ended
}

/// Takes a client out of all sessions of a user, offline ones too.
///
/// The person stays signed in. The client is told of the online sessions, as in Keycloak.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn end_client_at_user(
    core: &Core,
    (realm, issuer): (&RealmView, &str),
    user: &UserId,
    client: &ClientView,
) -> Result<(), Error> {
    let (of, id) = (&realm.realm.id, &client.client.id);
    if address(client).is_some() {
        let mut sessions = core.sessions.of_user(of, user, &[Kind::Online]).await?;
        sessions.retain(|session| session.clients.contains_key(id));
        for session in sessions {
            let end = EndWithNotice {
                sid: session.sid.clone(),
                kind: session.kind,
                client: Some(id.clone()),
                or_session: false,
                notify: NoticeTo { issuer: issuer.to_owned(), clients: None },
            };
            core.sessions.end_with_notice(end).await?;
        }
        core.hurry();
    }
    let scope = FenceScope::ClientAtUser(of.clone(), user.clone(), id.clone());
    core.sessions.end_before(scope, &[Kind::Online, Kind::Offline]).await
}

/// Those of the clients that want to be told. One that cannot be looked up now is asked later.
async fn listeners<'a>(
    core: &Core,
    realm: &RealmView,
    clients: impl Iterator<Item = &'a ClientUuid> + Send,
) -> Vec<ClientUuid> {
    let mut listeners = Vec::new();
    for id in clients {
        match core.client_by_id(realm, id).await {
            Ok(Some(client)) if address(&client).is_none() => {}
            Ok(None) => {}
            Ok(Some(_)) | Err(_) => listeners.push(id.clone()),
        }
    }
    listeners
}

/// Where a client is told. One that has a front channel as well is told here too: browsers keep cookies from frames.
fn address(client: &ClientView) -> Option<String> {
    let client = &client.client;
    let url = keyraft_core::logout::backchannel_url(client)?;
    if !url.starts_with('/') {
        return Some(url.to_owned());
    }
    // Never below the server's own name: a request's `Host` could choose where this is posted.
    let root = client.root_url.as_deref().filter(|root| redirect_uri::origin(root).is_some())?;
    Some(format!("{}{url}", root.trim_end_matches('/')))
}

/// Posts a logout token to the client, if it has a back-channel logout URL.
pub(crate) async fn post_logout_token(
    core: &Core,
    realm: &RealmView,
    client: &ClientView,
    notice: &Notice,
    now: UnixMs,
) -> Result<(), Error> {
    let Some(url) = address(client) else { return Ok(()) };
    let token = logout_token(realm, client, notice, now)?;
    let source = UrlSource::of_client(&client.client);
    let posted = core.outbound.post_form(&url, source, &[("logout_token", token.as_str())]).await;
    posted.map(drop).map_err(|error| Error::Unavailable(Box::new(error)))
}

/// The token that says so (section 2.4): never a nonce, or it could pass for an ID token.
fn logout_token(
    realm: &RealmView,
    client: &ClientView,
    notice: &Notice,
    now: UnixMs,
) -> Result<String, Error> {
    let settings = &client.client;
    let mut events = Object::default();
    events.put(EVENT, Claim::Object(Object::default()));
    if settings.is_attribute("backchannel.logout.revoke.offline.tokens") {
        events.put("revoke_offline_access", Claim::Bool(true));
    }
    let names_session =
        settings.attribute("backchannel.logout.session.required").is_some_and(|text| text == "true");
    let claims = Claims {
        exp: Some(now.plus(LIFESPAN).secs()),
        iat: Some(now.secs()),
        jti: Some(random::uuid().into()),
        iss: Some(notice.issuer.as_str().into()),
        aud: vec![settings.client_id.as_str().into()],
        sub: Some(subject::at_client(realm, &notice.issuer, client, &notice.user).into()),
        typ: Some("Logout".into()),
        sid: names_session.then(|| notice.sid.as_str().into()),
        events: Some(events),
        ..Claims::default()
    };
    sign(Use::LogoutToken, realm, settings, &claims)
}
