//! Pushed authorization requests (RFC 9126): stored under the handle in their `request_uri` and used once, by their own
//! client. A used one stays as an empty marker until it expires.

use std::sync::Arc;

use keyraft_model::{ClientUuid, RealmId, UnixMs};

use crate::{
    command::{CommandOutcome, HandleHash, PushRequest},
    handle::{digest, slot_of_sid},
    machine::{
        State,
        change::{Change, Decision},
        record::Pushed,
    },
    maps::capacity,
};

/// The maximum size of a request. The endpoint rejects larger ones.
pub(crate) const VALUE_MAX: usize = 32 << 10;

/// Decides `PushRequest`. `Taken(false)` refuses a handle that is malformed or already in use.
pub(crate) fn push(state: &State, push: &PushRequest) -> Decision {
    let now = state.clock;
    let Some((slot, key)) = slot_and_key(&push.realm, &push.handle) else {
        return Decision::only(CommandOutcome::Taken(false));
    };
    if state.slot(slot).pushed.contains_key(&key) {
        return Decision::only(CommandOutcome::Taken(false));
    }
    if push.value.len() > VALUE_MAX || !capacity::for_request(state, &push.realm) {
        return Decision::only(CommandOutcome::Full);
    }

    let pushed = Pushed {
        realm: push.realm.clone(),
        client: push.client.clone(),
        issued: now,
        expires: now.plus(push.lifespan),
        value: push.value.clone(),
    };
    Decision::with(CommandOutcome::Done { now }, Change::Pushed { slot, key, pushed: Arc::new(pushed) })
}

/// Decides `TakePushed`. An attempt by another client does not consume the request.
pub(crate) fn take(state: &State, realm: &RealmId, handle: &str, client: &ClientUuid) -> Decision {
    let Some((slot, key, pushed)) = usable(state, realm, handle, client, state.clock) else {
        return Decision::only(CommandOutcome::Kept(None));
    };
    let spent = Pushed { value: Vec::new(), ..Pushed::clone(pushed) };
    let change = Change::Pushed { slot, key, pushed: Arc::new(spent) };
    Decision::with(CommandOutcome::Kept(Some(pushed.value.clone())), change)
}

/// Returns the request that this client may use at `now`, without consuming it.
pub(crate) fn peek<'a>(
    state: &'a State,
    realm: &RealmId,
    handle: &str,
    client: &ClientUuid,
    now: UnixMs,
) -> Option<&'a Pushed> {
    usable(state, realm, handle, client, now).map(|(_, _, pushed)| pushed)
}

/// Finds a request that belongs to this client and is neither expired nor used, with its slot and key.
fn usable<'a>(
    state: &'a State,
    realm: &RealmId,
    handle: &str,
    client: &ClientUuid,
    now: UnixMs,
) -> Option<(u16, HandleHash, &'a Pushed)> {
    let (slot, key) = slot_and_key(realm, handle)?;
    let pushed: &Pushed = state.slot(slot).pushed.get(&key)?;
    // A request from before the current epoch is refused, because the record of its use may be lost with the
    // disks.
    let is_valid = pushed.expires > now && !state.epoch.refuses(pushed.issued);
    (is_valid && pushed.client == *client && !pushed.value.is_empty()).then_some((slot, key, pushed))
}

/// Returns the slot, a shard of the state, and the key in it; `None` if the handle is malformed.
fn slot_and_key(realm: &RealmId, handle: &str) -> Option<(u16, HandleHash)> {
    // A handle has the format of a session ID, whose first bits name the slot.
    let slot = slot_of_sid(handle)?;
    Some((slot, digest([realm.as_str().as_bytes(), handle.as_bytes()])))
}
