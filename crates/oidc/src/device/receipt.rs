//! Records when a user approved a device, so that a poll can be refused if access was revoked since.
//!
//! The replicated approval has no time of its own, and the client session cannot stand in for it: a later login
//! to the client renews that session, or starts a new one after a revocation. So the command that approves a
//! device also stores a *receipt*, which is an authorization code that nobody can redeem. Like every code, it has
//! a time of issue and ends with its client session. Nodes of release 0.3.0 apply that command too.

use keyraft_cluster::{
    command::{HandleHash, NewCode, PkceChallenge},
    session::SessionNotes,
};
use keyraft_crypto::{digest, encoding};
use keyraft_model::{Client, DurationMs, Realm, UnixMs};

use crate::notes;

/// The note of a device's request that identifies it.
const REQUEST_ID_NOTE: &str = "device-request";

/// The number of bytes of the user code's hash that identify a request.
const REQUEST_ID_BYTES: usize = 8;

/// Returns the notes of a new request: its time, and the id that [`hash_of_request`] needs.
pub(super) fn request_notes(user_code: &HandleHash, now: UnixMs) -> SessionNotes {
    SessionNotes::from([
        (REQUEST_ID_NOTE.to_owned(), request_id(user_code)),
        (notes::ISSUED.to_owned(), now.0.to_string()),
    ])
}

/// Returns the receipt that a login stores when it approves a request.
pub(crate) fn new(realm: &Realm, client: &Client, user_code: &HandleHash, now: UnixMs) -> NewCode {
    NewCode {
        hash: hash(&request_id(user_code)),
        // The request began earlier, so it expires before its receipt does.
        lifespan: DurationMs::from_secs(super::code_lifespan_secs(realm, client)),
        client: client.id.clone(),
        redirect_uri: None,
        // This challenge matches no verifier.
        challenge: Some(PkceChallenge(None)),
        notes: SessionNotes::from([(notes::ISSUED.to_owned(), now.0.to_string())]),
    }
}

/// Returns the hash under which the receipt of the request with these notes is stored.
///
/// Returns `None` for a request that a node of release 0.3.0 has started, which has no id.
pub(crate) fn hash_of_request(request: &SessionNotes) -> Option<HandleHash> {
    request.get(REQUEST_ID_NOTE).map(|id| hash(id))
}

fn request_id(user_code: &HandleHash) -> String {
    encoding::hex(&user_code[..REQUEST_ID_BYTES])
}

/// The hashed text has no dots, so a client cannot present it as a code, which must have two.
fn hash(request_id: &str) -> HandleHash {
    digest::sha256(format!("device-approval {request_id}").as_bytes())
}
