//! Builds the assertion about a signed-in user.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_cluster::session::{ClientSession, Notes, UserSession};
use keyraft_core::{ClientView, Core, Error, RealmView, UserRecord};
use keyraft_model::{ClientUuid, ScopeId, UnixMs};
use keyraft_wire::saml::{assertion::NameId, xml::Element};

/// The facts of one login that an assertion states.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Authentication<'a> {
    pub(crate) realm: &'a RealmView,
    /// The realm's entity id.
    pub(crate) issuer: &'a str,
    pub(crate) client: &'a ClientView,
    pub(crate) user: &'a UserRecord,
    pub(crate) session: &'a UserSession,
    /// The client scopes whose mappers and role scope mappings apply.
    pub(crate) scopes: &'a [ScopeId],
    pub(crate) name_id: &'a NameId,
    /// The assertion consumer URL.
    pub(crate) recipient: &'a str,
    pub(crate) in_response_to: Option<&'a str>,
    /// The requested `AuthnContextClassRef` that the login has met.
    pub(crate) class_ref: Option<&'a str>,
    /// The level of authentication; `None` if the flow has no levels.
    pub(crate) level: Option<i64>,
    pub(crate) auth_time: UnixMs,
    pub(crate) now: UnixMs,
}

/// Returns a user's name for a client, and stores a persistent one on its first use. `requested` is the format in the
/// request's `NameIDPolicy`. `None` means `InvalidNameIDPolicy`: the user has no such name.
pub(crate) async fn name_id(
    core: &Core,
    realm: &RealmView,
    client: &ClientView,
    user: &UserRecord,
    requested: Option<&str>,
) -> Result<Option<NameId>, Error> {
    todo!()
}

/// Returns the unsigned `Response`. Its assertion is signed and encrypted as the client's settings demand.
pub(crate) async fn response(core: &Core, authentication: Authentication<'_>) -> Result<Element, Error> {
    todo!()
}

/// Returns the notes in which a client session keeps the name that its client was given.
pub(crate) fn name_id_notes(name_id: &NameId) -> Notes {
    todo!()
}

/// Returns the name that a client was given.
pub(crate) fn noted_name_id(session: &ClientSession) -> Option<NameId> {
    todo!()
}

/// Returns the `SessionIndex` of a client session, in Keycloak's form.
pub(crate) fn session_index(sid: &str, client: &ClientUuid) -> String {
    format!("{sid}::{client}")
}
