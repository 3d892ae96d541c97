//! The look of pages and emails: a theme from a folder, and the branding of a realm and a client on top of it.
//!
//! [`Messages`](crate::Messages) carries an [`Appearance`], so every page that has texts is themed. Theme folders are
//! read once by [`install`]; a request only looks a name up in memory and never forms a file path.

mod catalog;
mod folder;
mod frame;
mod stylesheet;

use std::{
    collections::BTreeSet,
    path::Path as FilePath,
    sync::{Mutex, OnceLock, PoisonError},
};

use axum::{
    Router,
    extract::Path,
    response::{IntoResponse as _, Response},
    routing::get,
};
use bytes::Bytes;
use http::{StatusCode, header};
use keyraft_model::{
    Client, Realm,
    branding::{Branding, Palette, Scheme, ThemeKind, is_built_in_theme},
    client_attribute,
};
use sha2::{Digest as _, Sha256};

use self::catalog::{Catalog, Theme};

/// The number of unknown theme names that are logged.
const MAX_WARNINGS: usize = 1_000;

/// The policy of a theme's file. An SVG that is opened as a document runs no script and has no origin.
const SANDBOX: &str = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:";

static CATALOG: OnceLock<Catalog> = OnceLock::new();

/// Reads the themes in a folder, and logs what it does not use. `default` is the theme of realms that choose none.
///
/// It blocks, and only the first call has an effect.
pub fn install(folder: &FilePath, default: Option<&str>) {
    CATALOG.get_or_init(|| Catalog::new(&folder::read(folder), default));
}

/// Returns the names of the installed themes of a kind, sorted.
pub fn names(kind: ThemeKind) -> impl Iterator<Item = &'static str> {
    CATALOG.get().into_iter().flat_map(move |catalog| catalog.names(kind))
}

/// Returns the theme that a setting chooses; `None` stands for the built-in one.
fn choose(kind: ThemeKind, name: Option<&str>) -> Option<&'static Theme> {
    let Some(name) = name else { return CATALOG.get()?.default(kind) };
    let theme = CATALOG.get().and_then(|catalog| catalog.find(kind, name));
    if theme.is_none() && !is_built_in_theme(name) {
        warn_once(kind, name);
    }
    theme
}

fn warn_once(kind: ThemeKind, name: &str) {
    static WARNED: Mutex<BTreeSet<(ThemeKind, String)>> = Mutex::new(BTreeSet::new());
    let name: String = name.chars().take(100).collect();
    let mut warned = WARNED.lock().unwrap_or_else(PoisonError::into_inner);
    if warned.len() < MAX_WARNINGS && warned.insert((kind, name.clone())) {
        tracing::warn!(theme = ?name, kind = kind.name(), "theme is not installed; using the built-in one");
    }
}

/// The theme and branding of one page or email.
#[derive(Clone, Debug, Default)]
pub struct Appearance {
    pub(crate) theme: Option<&'static Theme>,
    branding: Branding,
    realm_id: String,
    pub(crate) realm_title: String,
}

impl Appearance {
    pub(crate) fn of(realm: &Realm, kind: ThemeKind) -> Self {
        Self {
            theme: choose(kind, realm.theme(kind)),
            branding: Branding::read(&realm.attributes),
            realm_id: realm.id.to_string(),
            realm_title: realm.title().to_owned(),
        }
    }

    /// Lays a client's login theme and branding over the realm's.
    pub(crate) fn apply_client(&mut self, client: &Client) {
        if let Some(name) = client.attribute(client_attribute::LOGIN_THEME) {
            self.theme = choose(ThemeKind::Login, Some(name));
        }
        self.branding = Branding::read(&client.attributes).over(self.branding);
    }

    pub(crate) fn has_fonts(&self) -> bool {
        self.theme.is_some_and(|theme| theme.has_fonts)
    }

    /// Returns the inline style that brands the button of an email.
    pub fn button_style(&self) -> String {
        let fill = Palette::of(&self.branding, Scheme::Light).fill;
        let fill = fill.map_or_else(|| "#0a5a6e".to_owned(), |fill| fill.to_string());
        format!("border-radius:{}px;background:{fill}", self.branding.radius.unwrap_or(8))
    }
}

/// Returns the routes of theme files and branding stylesheets.
pub fn router<S: Clone + Send + Sync + 'static>() -> Router<S> {
    Router::new()
        .route("/resources/themes/{hash}/{kind}/{name}/{*path}", get(serve))
        .route("/resources/branding/{realm}/{hash}/{name}/branding.css", get(stylesheet::serve))
}

async fn serve(Path((hash, kind, name, path)): Path<(String, String, String, String)>) -> Response {
    let kind = ThemeKind::ALL.into_iter().find(|known| known.name() == kind);
    let theme = CATALOG.get().zip(kind).and_then(|(catalog, kind)| catalog.find(kind, &name));
    match theme.and_then(|theme| Some((theme, theme.files.get(&path)?))) {
        Some((theme, file)) => file_response(file.media_type, file.bytes.clone(), theme.hash == hash),
        None => refusal(StatusCode::NOT_FOUND),
    }
}

/// Responds with a file that an administrator or operator supplied.
///
/// It is cached for a year if its URL has the hash of this content. A node with other files can hand out another hash.
pub fn file_response(media_type: &'static str, bytes: Bytes, has_current_hash: bool) -> Response {
    let cache = if has_current_hash { "public, max-age=31536000, immutable" } else { "no-cache" };
    let headers = [
        (header::CONTENT_TYPE, media_type),
        (header::CACHE_CONTROL, cache),
        (header::CONTENT_SECURITY_POLICY, SANDBOX),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, bytes).into_response()
}

/// Responds that a file is not available, in a way that no cache keeps.
pub fn refusal(status: StatusCode) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")]).into_response()
}

/// Returns a hash of some contents for a URL.
fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    format!("{:x}", Bytes::copy_from_slice(&hasher.finalize()[..8]))
}
