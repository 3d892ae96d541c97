//! The ways in that name no realm.
//!
//! `/` is in production the way to the account pages, in development a page that says what runs here.
//! `/.well-known/change-password` is where password managers send a person whose password is weak or known.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use http::{HeaderMap, StatusCode};
use keyraft_core::{Core, Error, RealmView};
use keyraft_web::extract::Locales;
use keyraft_web::{Fields, Frame, Messages, Page, RequestId, RequestOrigin, failure, page};

use crate::account::{WelcomePage, password_address};

/// The realm of the server's own administrators.
const MASTER: &str = "master";

#[derive(Clone)]
struct Welcome {
    core: Core,
    is_development: bool,
}

/// The routes.
pub fn router(core: Core, is_development: bool) -> Router {
    Router::new()
        .route("/", get(show))
        .route("/.well-known/change-password", get(change_password))
        .with_state(Welcome { core, is_development })
}

async fn show(
    State(welcome): State<Welcome>,
    origin: RequestOrigin,
    id: RequestId,
    headers: HeaderMap,
) -> Response {
    let realm = match welcome.core.realm(MASTER).await {
        Ok(Some(realm)) => realm,
        Ok(None) => return failure::no_page(&headers, Some(id), "Realm does not exist"),
        Err(error) => {
            tracing::error!(%error, "the first page was not served");
            return failure::internal(&headers, Some(id));
        }
    };
    let account = format!("{}/account", origin.realm_path(&realm.realm));
    if !welcome.is_development {
        return page::redirect(StatusCode::FOUND, &account);
    }
    let t = Messages::without_realm(&Locales::read(&headers, &Fields::default()));
    let frame = Frame::new(&t, &realm.realm.realm, &origin.root);
    let issuer = origin.issuer(&realm.realm);
    Page::new(&WelcomePage { t: &t, frame: &frame, issuer: &issuer, account: &account }, &t).into_response()
}

/// <https://w3c.github.io/webappsec-change-password-url/>. Where it cannot be told whose password is meant there is no such
/// address, and password managers do without.
async fn change_password(
    State(welcome): State<Welcome>,
    origin: RequestOrigin,
    id: RequestId,
    headers: HeaderMap,
) -> Response {
    match only_realm(&welcome.core).await {
        Ok(Some(realm)) => {
            page::redirect(StatusCode::FOUND, &password_address(&origin.issuer(&realm.realm), ""))
        }
        Ok(None) => failure::no_page(&headers, Some(id), "Realm does not exist"),
        Err(error) => {
            tracing::error!(%error, "the way to a new password was not found");
            failure::internal(&headers, Some(id))
        }
    }
}

/// The realm in which people are: the only one beside `master`, or that one where there is no other.
async fn only_realm(core: &Core) -> Result<Option<Arc<RealmView>>, Error> {
    let mut names = core.list_realm_names().await?;
    names.retain(|name| name != MASTER);
    match &names[..] {
        [] => core.realm(MASTER).await,
        [only] => core.realm(only).await,
        _ => Ok(None),
    }
}
