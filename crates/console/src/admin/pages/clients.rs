//! The pages of clients.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}

/// The head and tabs of a client's pages.
pub(super) async fn frame(cx: &Context, client: &keyraft_core::ClientView) -> Result<Page, Error> {
    cx.core.sessions.view().await?;
    Ok(Page::new(&client.client.client_id, "A client.").crumb(cx.link("Clients", "clients")))
}
