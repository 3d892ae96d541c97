//! Shared code for endpoints and pages: extractors, cookies, headers, layout, messages and assets.
//!
//! [`layers()`] assigns each request an id, adds the realm's security headers, checks the path, resolves the client IP
//! address and base URLs, and turns a panic into a 500 with that id. Handlers then read [`extract`]ed values and
//! respond with a [`Page`] or JSON. This crate does not access the database, sessions or protocols; callers pass in
//! what it needs.

pub mod accept;
pub mod assets;
pub mod body;
pub mod client_certificate;
pub mod context;
pub mod cookies;
pub mod csrf;
pub mod device;
pub mod extract;
pub mod failure;
pub mod guard;
pub mod handler;
pub mod headers;
pub mod hostname;
pub mod layers;
pub mod layout;
pub mod mail;
mod markup;
pub mod messages;
pub mod page;
pub mod pages;
pub mod request_id;
pub mod theme;
pub mod time;

pub use context::{LoginPage, PageContext};
pub use cookies::{Cookie, CookieJar};
pub use extract::{ClientIp, Fields, Form, Locales, Query, RequestOrigin};
pub use hostname::{Hostname, ProxyHeaders};
pub use layers::{RealmSource, layers};
pub use layout::{Frame, Html, Language, LanguageMenu, Link, Notice, Tone};
pub use messages::Messages;
pub use page::Page;
pub use request_id::RequestId;
