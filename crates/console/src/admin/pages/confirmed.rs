//! The page at which a new sign-in for a dangerous act ends.
//!
//! A form opens it in a window of its own, and so keeps everything that was typed or chosen. Like every page that needs
//! a fresh sign-in, it first leads through the realm's browser flow. Its script then lets the waiting form submit itself.

use askama::Template;

use crate::admin::prelude::*;

pub(in crate::admin) const PATH: &str = "confirmed";

pub(super) fn routes() -> Vec<Route> {
    vec![Route::page(PATH, Permission::CheckedByHandler, show).fresh()]
}

#[derive(Template)]
#[template(source = r#"<p id="confirmed">Close this window, and submit your form.</p>"#, ext = "html")]
struct Confirmed;

async fn show(_: Context) -> Result<Page, Error> {
    Ok(Page::new("Signed in", "You have confirmed that it is you.").with(Confirmed))
}
