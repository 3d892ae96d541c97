//! Returns the id under which applications know a session, which differs from the stored one after a migration.

use std::ops::Range;

use keyraft_cluster::session::UserSession;

/// The user session note that holds Keycloak's id of the session.
pub const SID_NOTE: &str = "keycloak-sid";

/// The position and the text that mark a derived id. A random id has them with a chance of 2^-36. The first and the
/// last characters stay hashed, because indexes and buckets rely on their spread.
pub const MARK: (Range<usize>, &str) = (17..23, "-moved");

/// Returns the id that tokens, logouts, events and APIs show for a session: Keycloak's if it was migrated.
pub fn public_sid(session: &UserSession) -> &str {
    let noted = if is_internal(&session.sid) { session.notes.get(SID_NOTE) } else { None };
    noted.unwrap_or(&session.sid)
}

/// Whether this is the internal id of a migrated session.
pub fn is_internal(sid: &str) -> bool {
    sid.get(MARK.0) == Some(MARK.1)
}
