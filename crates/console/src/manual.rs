//! Serves the manual of this release at `/admin/manual/`, without a sign-in.
//!
//! A page's URL ends with its path below `docs/`, so the links in the Markdown need no rewriting.

mod markdown;

use std::{cmp::Reverse, collections::BTreeMap, sync::OnceLock};

use askama::Template;
use axum::{
    Router,
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    routing::get,
};
use http::{StatusCode, header::CONTENT_TYPE};
use include_dir::{Dir, DirEntry};
use keyraft_web::{
    Messages, Page, Query, RequestOrigin,
    assets::{self, Asset},
    failure,
    headers::ContentPolicy,
    page,
};

use self::markdown::{Document, Part};

const PREFIX: &str = "/admin/manual/";
const FRONT_PAGE: &str = "README.md";
const CONTENTS: &str = "SUMMARY.md";
const INTERNALS: &str = "internals/";

/// A search reads the whole manual once for each word, so further words are ignored.
const MAX_WORDS: usize = 8;
const MAX_RESULTS: usize = 30;

/// The manual of this binary, once it is served.
static MANUAL: OnceLock<Manual> = OnceLock::new();

struct Manual {
    files: &'static Dir<'static>,
    /// Filled by the first request for a page.
    pages: OnceLock<BTreeMap<&'static str, Document>>,
}

/// Returns the URL of a page, given its path below `docs/`.
pub(crate) fn url(origin: &RequestOrigin, path: &str) -> String {
    format!("{}{PREFIX}{path}", origin.admin_root())
}

/// Returns the sections of the users' pages whose heading has a word that starts with each word of a query. Titles of
/// pages come first.
pub(crate) fn headed(query: &str) -> Vec<Found<'static>> {
    fn words(text: &str) -> impl Iterator<Item = String> {
        text.split(|letter: char| !letter.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .map(str::to_lowercase)
    }
    let wanted: Vec<_> = words(query).take(MAX_WORDS).collect();
    let Some(manual) = MANUAL.get().filter(|_| !wanted.is_empty()) else { return Vec::new() };
    let mut found = Vec::new();
    for (path, page) in
        manual.pages().iter().filter(|(path, _)| **path != CONTENTS && !path.starts_with(INTERNALS))
    {
        for section in &page.sections {
            if wanted.iter().all(|start| words(&section.heading).any(|word| word.starts_with(start))) {
                let target = format!("{path}#{}", section.anchor);
                found.push(Found { target, page: page.title(), heading: &section.heading });
            }
        }
    }
    found.sort_by_key(|found| found.page != found.heading);
    found
}

/// Returns the routes for `files`, the contents of `docs/`.
pub fn router(files: &'static Dir<'static>) -> Router {
    let to_front = get(async |origin: RequestOrigin| page::redirect(StatusCode::FOUND, &url(&origin, "")));
    let mut router = Router::new().route(PREFIX.trim_end_matches('/'), to_front).route(PREFIX, get(serve));
    // One wildcard for everything would hide the console of a realm named `manual`.
    for entry in files.entries() {
        let rest = if entry.as_dir().is_some() { "/{*rest}" } else { "" };
        router = router.route(&format!("{PREFIX}{}{rest}", entry.path().display()), get(serve));
    }
    router.with_state(MANUAL.get_or_init(|| Manual { files, pages: OnceLock::new() }))
}

async fn serve(
    State(manual): State<&'static Manual>,
    origin: RequestOrigin,
    Query(query): Query,
    request: Request,
) -> Response {
    let path =
        request.uri().path().strip_prefix(PREFIX).filter(|path| !path.is_empty()).unwrap_or(FRONT_PAGE);
    let response = manual.page(&origin, path, query.get("q").unwrap_or_default().trim());
    match response.or_else(|| manual.file(path)) {
        Some(response) => response,
        None => failure::not_found(request).await,
    }
}

impl Manual {
    fn pages(&self) -> &BTreeMap<&'static str, Document> {
        self.pages.get_or_init(|| {
            let mut pages = BTreeMap::new();
            let mut entries: Vec<&'static DirEntry<'static>> = self.files.entries().iter().collect();
            while let Some(entry) = entries.pop() {
                entries.extend(entry.children());
                if entry.path().extension().is_some_and(|extension| extension == "md") {
                    let text = entry.as_file().and_then(include_dir::File::contents_utf8);
                    pages.extend(entry.path().to_str().zip(text.map(Document::render)));
                }
            }
            pages
        })
    }

    fn page(&self, origin: &RequestOrigin, path: &str, query: &str) -> Option<Response> {
        let layout = Layout {
            origin,
            document: self.pages().get(path)?,
            parts: markdown::parts(self.files.get_file(CONTENTS)?.contents_utf8()?, path),
            query,
            results: (!query.is_empty()).then(|| self.search(query)),
        };
        let page = Page::built_in(&layout, &Messages::of_tag("en"));
        Some(page.policy(ContentPolicy::SameOriginForms).into_response())
    }

    /// Returns a picture, or an example as plain text.
    fn file(&self, path: &str) -> Option<Response> {
        let file = self.files.get_file(path)?;
        let is_picture = file.path().extension().is_some_and(|extension| extension == "png");
        let kind = if is_picture { "image/png" } else { "text/plain; charset=utf-8" };
        Some(([(CONTENT_TYPE, kind)], file.contents()).into_response())
    }

    /// Returns the sections that contain every word, ranked by their heading and by how often they have the phrase.
    fn search(&self, query: &str) -> Vec<Found<'_>> {
        let query = query.to_lowercase();
        let words: Vec<&str> = query.split_whitespace().take(MAX_WORDS).collect();
        let phrase = words.join(" ");
        let has_all = |text: &str| words.iter().all(|word| text.contains(word));
        let mut found = Vec::new();
        for (path, page) in self.pages().iter().filter(|(path, _)| **path != CONTENTS) {
            for section in page.sections.iter().filter(|section| has_all(&section.text)) {
                let rank =
                    (has_all(&section.heading.to_lowercase()), section.text.matches(phrase.as_str()).count());
                let target = format!("{path}#{}", section.anchor);
                found.push((rank, Found { target, page: page.title(), heading: &section.heading }));
            }
        }
        found.sort_by_key(|(rank, _)| Reverse(*rank));
        found.into_iter().take(MAX_RESULTS).map(|(_, found)| found).collect()
    }
}

/// A section that a search found.
pub(crate) struct Found<'a> {
    /// Its path below `docs/`, with its anchor.
    pub(crate) target: String,
    pub(crate) page: &'a str,
    pub(crate) heading: &'a str,
}

#[derive(Template)]
#[template(path = "console/manual.html")]
struct Layout<'a> {
    origin: &'a RequestOrigin,
    document: &'a Document,
    parts: Vec<Part<'static>>,
    query: &'a str,
    /// The results of a search, which are shown instead of the document.
    results: Option<Vec<Found<'a>>>,
}

impl Layout<'_> {
    fn asset(&self, asset: Asset) -> String {
        format!("{}{}", self.origin.admin_root(), assets::path(asset))
    }

    fn base(&self) -> String {
        url(self.origin, "")
    }
}
