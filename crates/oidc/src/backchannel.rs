//! Tells every application of a session that it ended (OpenID Connect Back-Channel Logout 1.0).
//!
//! The step that ends a session writes down whom to tell; one node at a time delivers in the background, so that
//! whoever signs out does not wait for strangers' servers, and a node that stops in between loses nothing. A delivery
//! happens at least once and is tried again with growing pauses; after the first success it stops.

mod lanes;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{StreamExt as _, future::BoxFuture};
use keyraft_cluster::{
    command::{EndUser, EndWithNotice, FenceScope, NewNotice, Notice, NoticeTo, Settled},
    session::{Kind, UserSession},
};
use keyraft_core::{ClientView, Core, Error, RealmView, jobs::Job, outbound::UrlSource};
use keyraft_crypto::random;
use keyraft_model::{ClientUuid, DurationMs, UnixMs, UserId};
use keyraft_wire::oauth::redirect_uri;
use keyraft_wire::oidc::claims::{Claim, Claims, Object};
use tokio::task::JoinSet;

use self::lanes::Lanes;
use crate::mappers::subject;
use crate::tokens::{Use, sign};

/// How long a logout token lives.
const LIFESPAN: DurationMs = DurationMs::from_secs(120);
/// How often it is looked whether there is somebody to tell; where a session was ended it is looked at once.
const EVERY: Duration = Duration::from_secs(1);
/// Notices that are being delivered at the same time.
const AT_ONCE: usize = 256;
/// Applications of one notice that are told at the same time. With a deadline of 5 s each, they are through in time.
const POSTS: usize = 8;
/// How long new notices wait while only slow ones are being delivered.
const MEANWHILE: Duration = Duration::from_millis(100);
/// How long taken notices are left to whoever took them.
const HELD: DurationMs = DurationMs::from_secs(60);
/// The pause after the first failure; it doubles with each, up to the longest.
const FIRST_PAUSE: i64 = 1_000;
const LONGEST_PAUSE: i64 = 3_600_000;
/// Tries after which an application is given up: some 12 hours after its session ended.
const TRIES: u32 = 24;
const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// The job that delivers.
pub fn job() -> Job {
    Job {
        name: "logout notices",
        every: EVERY,
        hurries: true,
        round: |core| -> BoxFuture<'static, _> { Box::pin(deliver(core)) },
    }
}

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

/// One round of the job. No notice waits for the end of another: an application that hangs keeps only its own waiting.
async fn deliver(core: Core) -> Result<(), Error> {
    let (mut telling, lanes) = (JoinSet::new(), Arc::default());
    loop {
        let begun = begin(&core, &lanes, &mut telling).await;
        if telling.is_empty() {
            return begun;
        }
        if let Ok(first) = tokio::time::timeout(MEANWHILE, telling.join_next()).await {
            let ended = first.into_iter().chain(std::iter::from_fn(|| telling.try_join_next()));
            let settled = ended.flatten().collect();
            core.sessions.settle_notices(settled).await?;
        }
    }
}

/// Begins to deliver what is due, as far as there is room.
async fn begin(core: &Core, lanes: &Arc<Lanes>, telling: &mut JoinSet<(u64, Settled)>) -> Result<(), Error> {
    let Ok(room @ 1..) = u32::try_from(AT_ONCE.saturating_sub(telling.len())) else { return Ok(()) };
    let notices = core.sessions.take_notices(room, HELD).await?;
    if notices.is_empty() {
        return Ok(());
    }
    let now = core.sessions.view().await?.now();
    for notice in notices {
        let (core, lanes) = (core.clone(), Arc::clone(lanes));
        telling.spawn(async move { (notice.id, tell_all(&core, &lanes, &notice, now).await) });
    }
    Ok(())
}

/// Tells the applications of one notice, and says who is left.
async fn tell_all(core: &Core, lanes: &Lanes, notice: &Notice, now: UnixMs) -> Settled {
    let realm = match core.realm_by_id(&notice.realm).await {
        Ok(Some(realm)) => realm,
        Ok(None) => return Settled::GivenUp,
        Err(error) => {
            crate::refusal::log(&error);
            return again(notice, notice.clients.clone());
        }
    };
    let realm = &*realm;
    let posts = futures::stream::iter(notice.clients.clone()).map(|id| async move {
        let told = match core.client_by_id(realm, &id).await {
            Ok(Some(client)) => {
                let posted = lanes.in_turn(&id, tell(core, realm, &client, notice, now)).await;
                posted.unwrap_or_else(|silent| Err(Error::Unavailable(Box::new(silent))))
            }
            // Deleted meanwhile.
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        };
        let error = told.err()?;
        tracing::warn!(%error, client = %id, tries = notice.attempts, "an application was not told yet that a session ended");
        Some(id)
    });
    let left: Vec<_> = posts.buffer_unordered(POSTS).filter_map(std::future::ready).collect().await;
    if left.is_empty() { Settled::Delivered } else { again(notice, left) }
}

fn again(notice: &Notice, clients: Vec<ClientUuid>) -> Settled {
    if notice.attempts >= TRIES {
        tracing::warn!(session = %notice.sid, "applications will not be told any more that a session ended");
        return Settled::GivenUp;
    }
    Settled::Retry { clients, after: pause(notice.attempts) }
}

/// How long to wait after so many tries.
fn pause(tries: u32) -> DurationMs {
    DurationMs(FIRST_PAUSE.checked_shl(tries.min(30)).unwrap_or(LONGEST_PAUSE).min(LONGEST_PAUSE))
}

async fn tell(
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_have_an_end() {
        assert_eq!([0, 1, 5].map(|tries| pause(tries).0), [1_000, 2_000, 32_000]);
        assert_eq!(pause(12).0, LONGEST_PAUSE);
        assert_eq!(pause(u32::MAX).0, LONGEST_PAUSE);
    }
}
