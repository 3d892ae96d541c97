//! The pages of users.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}

/// The head and tabs of a user's pages.
pub(super) async fn frame(cx: &Context, user: &keyraft_core::UserRecord) -> Result<Page, Error> {
    cx.core.sessions.view().await?;
    Ok(Page::new(&user.user.username, "A user.").crumb(cx.link("Users", "users")))
}
