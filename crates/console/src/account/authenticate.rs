//! Authenticates the user of an account page by the identity cookie, or redirects to the login page.

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode};
use keyraft_core::admin::actor::Actor;
use keyraft_core::auth::eligibility::{self, Ineligible};
use keyraft_core::realm::user_profile::Editor;
use keyraft_core::{Core, Error, RealmView, UserRecord, realm::authz};
use keyraft_crypto::random;
use keyraft_login::identity::{self, Identity};
use keyraft_model::user_attribute;
use keyraft_web::extract::{Locales, query_value};
use keyraft_web::pages::ErrorPage;
use keyraft_web::{CookieJar, Fields, Frame, Messages, RequestId, RequestOrigin, csrf, failure, page};

use super::pages::{NavBar, NavTab};
use super::{ACCOUNT, DISABLED_MESSAGE};

/// The client that the account pages sign in to.
const CLIENT: &str = "account-console";

/// A request for an account page.
pub(super) struct PageRequest {
    pub(super) realm: String,
    pub(super) query: Fields,
    pub(super) origin: RequestOrigin,
    pub(super) id: RequestId,
    pub(super) headers: HeaderMap,
}

/// The signed-in user of an account page.
pub(super) struct SignedInUser {
    pub(super) realm: Arc<RealmView>,
    pub(super) identity: Identity,
    pub(super) user: Arc<UserRecord>,
    pub(super) actor: Actor,
    pub(super) t: Messages,
    pub(super) root: String,
    home: String,
}

impl SignedInUser {
    /// Authenticates a request for the page `here` (empty or `/devices`). The user must have one of these roles of the
    /// `account` client. The error is the response to send.
    pub(super) async fn authenticate(
        core: &Core,
        request: &PageRequest,
        here: &str,
        one_of: &[&str],
    ) -> Result<Self, Box<Response>> {
        let unavailable = |error: &Error| {
            tracing::error!(%error, "failed to serve an account page");
            Box::new(failure::internal(&request.headers, Some(request.id)))
        };
        let realm = core.realm(&request.realm).await.map_err(|error| unavailable(&error))?;
        let Some(realm) = realm else {
            return Err(Box::new(failure::no_page(
                &request.headers,
                Some(request.id),
                "Realm does not exist",
            )));
        };
        let account = core.client(&realm, ACCOUNT).await.map_err(|error| unavailable(&error))?;
        let console = core.client(&realm, CLIENT).await.map_err(|error| unavailable(&error))?;
        let Some((account, console)) = account.filter(|account| account.client.enabled).zip(console) else {
            return Err(Box::new(failure::no_page(&request.headers, Some(request.id), DISABLED_MESSAGE)));
        };
        let t = Messages::for_locale(&realm.settings, &Locales::read(&request.headers, &request.query));
        let issuer = request.origin.issuer(&realm.settings);
        let cookies = CookieJar::read(&request.headers, &request.origin, &realm.settings);
        let found =
            identity::find(core, &realm, &issuer, &cookies).await.map_err(|error| unavailable(&error))?;
        let home = format!("{}/account", request.origin.realm_path(&realm.settings));
        let errors = ErrorPages { request, realm: &realm, t: &t, home: &home };
        let came_back = request.query.has("code") || request.query.has("error");
        let Some(identity) = found else {
            return Err(Box::new(match (came_back, request.query.get("error")) {
                (false, _) => sign_in(&issuer, here),
                (true, Some(_)) => errors.page(StatusCode::FORBIDDEN, "accessDenied"),
                (true, None) => errors.page(StatusCode::BAD_REQUEST, "cookieNotFoundMessage"),
            }));
        };
        if came_back {
            // Removes the authorization code from the URL; it is never redeemed and expires.
            return Err(Box::new(page::redirect(StatusCode::FOUND, &format!("{home}{here}"))));
        }
        let user = core.user(&realm, &identity.session.user).await.map_err(|error| unavailable(&error))?;
        let user = user.ok_or_else(|| Box::new(errors.ineligible(Ineligible::UserDisabled)))?;
        // The cookie may come from a login to any client, so the checks of a login to this one are repeated.
        eligibility::check(&realm, &console, &user).map_err(|cause| Box::new(errors.ineligible(cause)))?;
        let may = authz::held_roles(&realm, &user).iter().any(|role| {
            role.client.as_ref() == Some(&account.client.id) && one_of.contains(&role.name.as_str())
        });
        if !may {
            return Err(Box::new(errors.page(StatusCode::FORBIDDEN, "accessDenied")));
        }
        let root = request.origin.root.clone();
        let actor = super::self_service(&realm, &user.user.id, &request.origin);
        Ok(Self { realm, identity, user, actor, t, root, home })
    }

    /// Returns the page layout.
    pub(super) fn frame(&self) -> Frame<'_> {
        Frame::new(&self.t, self.realm.title(), &self.root)
    }

    /// Returns the navigation bar with the page `here` selected.
    pub(super) fn bar(&self, here: &str) -> NavBar {
        let tab = |key: &str, path: &str| NavTab {
            text: self.t.get(key).into_owned(),
            href: format!("{}{path}", self.home),
            current: path == here,
        };
        let realm_path = self.home.trim_end_matches("/account");
        NavBar {
            person: self.person().to_owned(),
            sign_out: format!("{realm_path}/protocol/openid-connect/logout?client_id={CLIENT}"),
            tabs: vec![tab("tabProfile", ""), tab("tabDevices", super::DEVICES)],
        }
    }

    /// Returns the user's display name.
    pub(super) fn person(&self) -> &str {
        let email = self
            .user
            .user
            .email
            .as_deref()
            .filter(|email| !email.is_empty() && self.may_view(user_attribute::EMAIL));
        email.unwrap_or(&self.user.user.username)
    }

    /// Whether the realm's user profile lets users see this attribute of their own.
    pub(super) fn may_view(&self, attribute: &str) -> bool {
        self.realm.profile().may_view(attribute, Editor::User)
    }

    /// Returns the CSRF token for this session's forms.
    pub(super) fn token(&self) -> String {
        csrf::token(&self.identity.state_checker)
    }
}

/// Redirects to the login page, returning to the page `here`.
fn sign_in(issuer: &str, here: &str) -> Response {
    page::redirect(StatusCode::FOUND, &sign_in_url(issuer, here))
}

/// Returns the URL that changes the password and then returns to the page `here`.
pub(crate) fn change_password_url(issuer: &str, here: &str) -> String {
    sign_in_url(issuer, here) + "&kc_action=UPDATE_PASSWORD"
}

/// Returns the login URL. The PKCE challenge is random and has no verifier, so the code cannot be redeemed.
fn sign_in_url(issuer: &str, here: &str) -> String {
    let back = format!("{issuer}/account{}", if here.is_empty() { "/" } else { here });
    format!(
        "{issuer}/protocol/openid-connect/auth?client_id={CLIENT}&redirect_uri={}&response_type=code&scope=openid\
         &state={}&code_challenge={}&code_challenge_method=S256",
        query_value(&back),
        random::base64url(12),
        random::base64url(32),
    )
}

struct ErrorPages<'a> {
    request: &'a PageRequest,
    realm: &'a RealmView,
    t: &'a Messages,
    home: &'a str,
}

impl ErrorPages<'_> {
    fn ineligible(&self, cause: Ineligible) -> Response {
        let key = match cause {
            Ineligible::RealmDisabled => "realmNotEnabledMessage",
            Ineligible::ClientDisabled => "clientDisabledMessage",
            Ineligible::UserDisabled
            | Ineligible::OrganizationDisabled
            | Ineligible::ProviderDisabled
            | Ineligible::ProviderMissing => "accountDisabledMessage",
        };
        self.page(StatusCode::FORBIDDEN, key)
    }

    fn page(&self, status: StatusCode, key: &str) -> Response {
        let t = self.t;
        let frame = Frame::new(t, self.realm.title(), &self.request.origin.root);
        let sentence = t.get(key);
        let advice = keyraft_web::pages::advice(t, key, "");
        let page = ErrorPage {
            t,
            frame: &frame,
            sentence: &sentence,
            advice: advice.as_deref(),
            id: self.request.id,
            at: self.request.origin.at,
            back: None,
            restart: Some(self.home),
        };
        page.respond(&HeaderMap::new(), status).into_response()
    }
}
