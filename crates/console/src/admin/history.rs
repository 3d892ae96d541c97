//! The history of an object.

use super::prelude::*;

/// Adds the history of an object to its page.
///
/// `object` is its path in the console, such as `clients/{id}`, and `resources` are its paths in the admin API.
pub(super) async fn show(
    cx: &Context,
    page: Page,
    object: &str,
    resources: &[String],
) -> Result<Page, Error> {
    let _ = (cx.core.sessions.view().await?, object, resources);
    Ok(page)
}
