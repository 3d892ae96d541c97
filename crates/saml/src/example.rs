//! Generates an example response, so that administrators can preview names and mappers.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_core::{ClientView, Core, Error, RealmView, UserRecord};

/// The user and client of an example.
#[derive(Clone, Copy, Debug)]
pub struct ExampleRequest<'a> {
    /// The realm.
    pub realm: &'a RealmView,
    /// The realm's entity id.
    pub issuer: &'a str,
    /// The server's base URL, for a client with a relative home URL.
    pub base_url: &'a str,
    /// The client.
    pub client: &'a ClientView,
    /// The user, whom the caller must be allowed to view.
    pub user: &'a UserRecord,
    /// The names of optional client scopes to apply, separated by spaces.
    pub scope: Option<&'a str>,
    /// The client ids whose client roles are kept, separated by spaces; `None` keeps all, as a login does.
    pub audience: Option<&'a str>,
}

/// Returns an indented `Response` that is neither signed nor encrypted; `None` if the user has no name for the client.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn response(core: &Core, request: ExampleRequest<'_>) -> Result<Option<String>, Error> {
    todo!()
}
