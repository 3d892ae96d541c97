//! The names of the notes that this crate stores in sessions and codes.

use keyraft_cluster::session::SessionNotes;
pub(crate) use keyraft_core::auth::notes::{ACR, REQUESTED_CLAIMS};
use keyraft_model::UnixMs;

/// Code: `resource` of the authorization request (RFC 8707).
pub(crate) const RESOURCE: &str = "resource";
/// Code: the granted scope.
pub(crate) const SCOPE: &str = "scope";
/// Code: `nonce` of the authorization request.
pub(crate) const NONCE: &str = "nonce";
/// Code: thumbprint of the key that redeems it (`dpop_jkt`, RFC 9449 section 10).
pub(crate) const KEY: &str = "dpop_jkt";
/// User session of a service account: its client. Keycloak's names; mappers read them.
pub(crate) const CLIENT_ID: &str = "client_id";
/// See [`CLIENT_ID`].
pub(crate) const CLIENT_HOST: &str = "clientHost";
/// See [`CLIENT_ID`].
pub(crate) const CLIENT_ADDRESS: &str = "clientAddress";

/// Code or CIBA approval: the time of its issue in Unix milliseconds.
pub(crate) const ISSUED: &str = "iat";

/// Reads [`ISSUED`]. What a node of the previous release issued has no time, and counts as new for its short life.
pub(crate) fn issued(notes: &SessionNotes, now: UnixMs) -> UnixMs {
    notes.get(ISSUED).and_then(|time| time.parse().ok()).map_or(now, UnixMs)
}
