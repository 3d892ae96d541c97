//! The result of a handler.

use axum::response::{IntoResponse as _, Response};
use http::header;
use keyraft_web::{extract::query_value, page::NO_STORE};

use super::ui::Page;

/// The result of a handler.
pub(super) enum Reply {
    /// A page in the console's layout.
    Page(Box<Page>),
    /// A redirect after a form. The next page shows the message.
    Done { url: String, message: String },
    /// Any other response.
    Response(Response),
}

impl Reply {
    /// A file that the browser saves.
    pub(super) fn download(name: &str, media_type: &'static str, body: impl Into<axum::body::Body>) -> Self {
        let disposition = format!("attachment; filename*=UTF-8''{}", query_value(name));
        let headers =
            [(header::CONTENT_TYPE, media_type.to_owned()), (header::CONTENT_DISPOSITION, disposition)];
        Self::Response((headers, [(header::CACHE_CONTROL, NO_STORE)], body.into()).into_response())
    }
}

impl From<Page> for Reply {
    fn from(page: Page) -> Self {
        Self::Page(Box::new(page))
    }
}
