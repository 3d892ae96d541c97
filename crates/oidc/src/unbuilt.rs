//! Responds to unknown paths below a realm as Keycloak does.

use axum::extract::Path;
use axum::response::Response;
use http::{Method, Uri, header};
use keyraft_web::{failure, page::NO_STORE};
use serde::Deserialize;

use crate::cors::allow;
use crate::pages;
use crate::realm_request::RealmRequest;

/// The path after the realm.
#[derive(Debug, Deserialize)]
pub(crate) struct UnknownPath {
    rest: String,
}

/// The endpoints without sub-paths, with the methods that their Keycloak classes accept for unknown paths. Without an
/// `Allow` value, `OPTIONS` is not found either.
const LEAF_ENDPOINTS: [(&str, &[Method], Option<&str>); 8] = [
    ("token/introspect", &[Method::POST], Some("HEAD, POST, OPTIONS")),
    ("token", &[Method::POST], None),
    ("revoke", &[Method::POST], None),
    ("auth", &[Method::GET, Method::POST], Some("HEAD, POST, GET, OPTIONS")),
    ("userinfo", &[Method::GET, Method::POST], None),
    ("logout", &[Method::GET, Method::POST], None),
    ("login-status-iframe.html", &[Method::GET], Some("HEAD, GET, OPTIONS")),
    ("3p-cookies", &[Method::GET], Some("HEAD, GET, OPTIONS")),
];

/// Responds to an unknown path, distinguishing an unknown realm, protocol, method and path.
pub(crate) async fn unknown(req: RealmRequest, Path(path): Path<UnknownPath>, method: Method) -> Response {
    let (start, rest) = path.rest.split_once('/').unwrap_or((&path.rest, ""));
    let (protocol, rest) = rest.split_once('/').unwrap_or((rest, ""));
    let (known, allowed): (&[Method], _) = match start {
        "protocol" if protocol == "openid-connect" => {
            let below = |(endpoint, ..): &&(&str, _, _)| {
                rest.strip_prefix(endpoint).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            };
            LEAF_ENDPOINTS
                .iter()
                .find(below)
                .map_or((&[Method::GET], None), |(_, known, allowed)| (*known, *allowed))
        }
        "protocol" if !matches!(protocol, "" | "saml") => {
            return pages::not_found(&req, "Protocol not found");
        }
        "login-actions" => (&[Method::GET, Method::HEAD, Method::POST], Some("HEAD, POST, GET, OPTIONS")),
        _ => return pages::not_found(&req, NOT_FOUND),
    };
    let mut response = match (method, allowed) {
        (Method::OPTIONS, Some(allowed)) => allow(allowed),
        (method, _) if known.contains(&method) || method == Method::OPTIONS => {
            pages::not_found(&req, NOT_FOUND)
        }
        _ => failure::wrong_method().await,
    };
    if start == "login-actions" {
        response.headers_mut().insert(header::CACHE_CONTROL, NO_STORE);
    }
    response
}

const NOT_FOUND: &str = "HTTP 404 Not Found";

/// Responds to an unsupported method. An unknown realm is reported first.
pub(crate) async fn wrong_method(req: RealmRequest, uri: Uri) -> Response {
    if uri.path().contains("/.well-known/") {
        return pages::not_found(&req, NOT_FOUND);
    }
    failure::wrong_method().await
}
