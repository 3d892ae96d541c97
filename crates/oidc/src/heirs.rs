//! Clients that got tokens in exchange for another's, and leave the online session when one of that client's is revoked.
//!
//! As in Keycloak, clients are remembered and not tokens: a session does not grow with each exchange. The notes are the
//! user session's, for a login replaces those of a client. Each says when the heir's part began, and so does not hold
//! for a later one.

use keyraft_cluster::session::{Kind, UserSession};
use keyraft_core::{Core, Error, RealmView};
use keyraft_model::ClientUuid;

fn name(giver: &ClientUuid, heir: &ClientUuid) -> String {
    format!("exchanged {giver} {heir}")
}

fn is_heir(session: &UserSession, giver: &ClientUuid, heir: &ClientUuid) -> bool {
    let noted = session.notes.get(&name(giver, heir)).and_then(|began| began.parse().ok());
    session.clients.get(heir).is_some_and(|held| noted == Some(held.started.0))
}

/// Notes that `heir` exchanged a token of `giver`; says whether that is news.
///
/// # Errors
/// [`Error::Unavailable`].
pub(crate) async fn note(
    core: &Core,
    session: &UserSession,
    giver: &ClientUuid,
    heir: &ClientUuid,
) -> Result<bool, Error> {
    let Some(held) = session.clients.get(heir) else { return Ok(false) };
    if session.kind == Kind::Offline || is_heir(session, giver, heir) {
        return Ok(false);
    }
    core.sessions.note(session, name(giver, heir), held.started.0.to_string()).await?;
    Ok(true)
}

/// The heirs of a client, and theirs after them.
fn all<'a>(session: &'a UserSession, giver: &'a ClientUuid) -> Vec<&'a ClientUuid> {
    let (mut found, mut givers) = (Vec::new(), vec![giver]);
    while let Some(giver) = givers.pop() {
        for client in session.clients.keys() {
            if !found.contains(&client) && is_heir(session, giver, client) {
                found.push(client);
                givers.push(client);
            }
        }
    }
    found
}

/// Takes a client's heirs out of the online session; with the last client it ends, where `or_session` says so.
///
/// # Errors
/// [`Error::Unavailable`].
pub(crate) async fn end(
    core: &Core,
    realm: &RealmView,
    (sid, giver): (&str, &ClientUuid),
    or_session: bool,
) -> Result<(), Error> {
    let Some(session) = core.sessions.find(realm, sid, Kind::Online).await? else { return Ok(()) };
    // The farthest first: whoever asks again after a failure still finds the way to the rest.
    for heir in all(&session, giver).into_iter().rev() {
        core.sessions.end_client(sid, Kind::Online, heir, or_session).await?;
    }
    Ok(())
}
