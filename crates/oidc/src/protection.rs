//! Clients whose tokens were to be protected in a way that is not built: they get none, and are told why.

use keyraft_core::ClientView;
use keyraft_core::protection::{self, Protected};
use keyraft_wire::oauth::scope;

/// What is missing. The texts are those that clients hear.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unprotected {
    /// A setting of the client.
    #[error("The client's setting {1} is not part of this release, so it gets no {0}")]
    Setting(Protected, &'static str),
}

/// Refuses a client whose access tokens would be weaker than was configured, or its ID tokens where it asks for one.
///
/// # Errors
/// [`Unprotected`], with the first thing that is missing.
pub(crate) fn check(client: &ClientView, scope: Option<&str>) -> Result<(), Unprotected> {
    check_setting(client, Protected::AccessToken)?;
    if scope::is_openid(scope) {
        check_setting(client, Protected::IdToken)?;
    }
    Ok(())
}

/// Refuses what a setting of the client would have protected.
///
/// # Errors
/// [`Unprotected::Setting`].
pub(crate) fn check_setting(client: &ClientView, wanted: Protected) -> Result<(), Unprotected> {
    let missing = protection::unbuilt(&client.client).find(|(what, _)| *what == wanted);
    missing.map_or(Ok(()), |(what, setting)| Err(Unprotected::Setting(what, setting)))
}
