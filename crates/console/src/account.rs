//! The account pages, where users manage their own account.
//!
//! A user who is not signed in is redirected to sign in to the `account-console` client and then returns. The
//! authorization code is never redeemed: the identity cookie authenticates the user, and no token ever reaches the
//! page. Forms carry a CSRF token derived from that cookie. The ids of other sessions are not revealed; a device is
//! identified by a digest.

mod authenticate;
mod devices;
mod pages;
mod profile;
mod rest;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{any, get};
use http::{HeaderMap, Method, StatusCode, Uri, header};
use keyraft_cluster::session::Kind;
use keyraft_core::RealmView;
use keyraft_core::admin::actor::{Actor, RequestInfo};
use keyraft_model::UserId;
use keyraft_oidc::Oidc;
use keyraft_web::{Query, RequestOrigin, accept, page};

pub(crate) use authenticate::change_password_url;
pub use pages::{Device, DevicesPage, FieldStatus, NavBar, NavTab, ProfileField, ProfilePage, WelcomePage};

/// The client whose roles define a user's permissions on their own account.
const ACCOUNT: &str = "account";

/// The error message while that client is disabled.
const DISABLED_MESSAGE: &str = "account management not enabled";

/// The path of the devices page, relative to the account page.
const DEVICES: &str = "/devices";

/// The session kinds that count as signed in. Offline sessions are included, and last the longest.
const ALL_KINDS: &[Kind] = &[Kind::Online, Kind::Offline];

/// Returns the routes below `/realms/{realm}/account`: pages for browsers, and the REST API for JSON requests.
pub fn router(oidc: Oidc) -> Router {
    let whole = || get(profile::show).fallback(serve_api_root);
    Router::new()
        .route("/realms/{realm}/account", whole())
        .route("/realms/{realm}/account/", whole())
        .route("/realms/{realm}/account/devices", get(devices::show).post(devices::sign_out))
        .route("/realms/{realm}/account/{*rest}", any(serve_api))
        .with_state(oidc)
}

/// Handles a request for the root of the account API.
#[expect(clippy::too_many_arguments, reason = "each is an extractor")]
async fn serve_api_root(
    oidc: State<Oidc>,
    Path(realm): Path<String>,
    target: (Method, Uri),
    query: Query,
    origin: RequestOrigin,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    serve_api(oidc, Path((realm, String::new())), target, query, origin, headers, body).await
}

/// Handles a request for a sub-resource of the account API.
#[expect(clippy::too_many_arguments, reason = "each is an extractor")]
async fn serve_api(
    State(oidc): State<Oidc>,
    Path((realm, rest)): Path<(String, String)>,
    (method, uri): (Method, Uri),
    Query(query): Query,
    origin: RequestOrigin,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    // Applications link to pages of Keycloak's account console; redirect those to the closest page here.
    let is_link =
        method == Method::GET && accept::names_html(&headers) && !headers.contains_key(header::AUTHORIZATION);
    if is_link && let Ok(Some(realm)) = oidc.core.realm(&realm).await {
        let here = if rest == "account-security/device-activity" { DEVICES } else { "/" };
        return page::redirect(
            StatusCode::FOUND,
            &format!("{}/account{here}", origin.realm_path(&realm.settings)),
        );
    }
    rest::serve(&oidc, rest::ApiRequest { realm, rest, method, uri, query, origin, headers, body }).await
}

/// The actor for a user who manages their own account.
fn self_service(realm: &RealmView, user: &UserId, origin: &RequestOrigin) -> Actor {
    let (ip, issuer) = (origin.client_ip.to_string(), Some(origin.issuer(&realm.settings)));
    Actor::user(&realm.id, user).with_request(RequestInfo { ip, issuer, ..RequestInfo::default() })
}
