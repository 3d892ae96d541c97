//! Handles organization invitations: an existing user confirms and joins, and anyone else registers first.
//!
//! Only the invitation's row makes a link valid, never the browser's state. The row is read again at every step,
//! determines the organization and email address, and is deleted by the step that adds the member.

use std::sync::Arc;

use axum::response::Response;
use futures::future::BoxFuture;
use http::{HeaderMap, StatusCode};
use keyraft_core::{
    Error, RealmView,
    action_tokens::{ActionToken, Purpose, Unusable},
};
use keyraft_model::EventType;
use keyraft_web::{Fields, RequestOrigin, page::redirect};

use crate::{
    action_link::{Followed, confirm},
    arrival::Arrival,
    auth_session::Door,
    invited::{CLOSED, Invited, STALE},
    journey::Journey,
    login::Login,
    view::{self, Confirmation},
};

impl Login {
    /// Starts registration from an organization invitation. Its `token` allows registration even if the realm has
    /// disabled it.
    pub fn begin_invited(
        &self,
        realm: Arc<RealmView>,
        origin: RequestOrigin,
        headers: HeaderMap,
        query: Fields,
    ) -> BoxFuture<'_, Response> {
        Box::pin(async move { register(self, &Arrival { realm, query, headers, origin }).await })
    }
}

/// Handles the invitation link of an existing user, who confirms and then joins. It does not sign the user in, and
/// required actions wait for the next login.
pub(crate) async fn join(journey: Journey, followed: Followed) -> Result<Response, Error> {
    let (core, realm) = (journey.core().clone(), Arc::clone(&journey.browser.realm));
    let (token, user) = (&followed.token, &followed.user);
    let organization = token.org_id.clone().unwrap_or_default();
    let told = [("org_id", organization.as_str())];
    let refused =
        |error: &str| journey.event_about(Some(user), EventType::InviteOrgError, Some(error), &told);
    if let Some(of) = realm.organizations.find(&organization)
        && user.user.membership(&organization).is_some()
    {
        refused("user_org_member_already");
        return Ok(view::already_member(&journey, &user.user.username, &of.name));
    }
    let invited = match Invited::of_link(&core, &realm, token, journey.now).await? {
        Ok(invited) => invited,
        Err(key) => {
            refused(if key == CLOSED { "org_disabled" } else { "invalid_token" });
            return Ok(view::error(&journey, StatusCode::BAD_REQUEST, key));
        }
    };
    if !followed.is_own {
        return confirm(&journey, &followed, Confirmation::Membership(&invited.organization)).await;
    }
    match core.accept_invitation(&realm, &invited.invitation, &user.user.id).await {
        Ok(()) => {}
        // A concurrent request won, or the link was opened twice at once.
        Err(Error::NotFound(_) | Error::Conflict { .. }) => {
            refused("invalid_token");
            return Ok(view::error(&journey, StatusCode::BAD_REQUEST, STALE));
        }
        Err(error) => return Err(error),
    }
    journey.event_about(Some(user), EventType::InviteOrg, None, &told);
    let account = format!("{}/account/", journey.browser.origin.issuer(&realm.realm));
    Ok(journey.with_cookies(redirect(StatusCode::FOUND, followed.back().unwrap_or(&account))))
}

/// Handles the invitation link of a new user by starting registration.
pub(crate) async fn register(login: &Login, arrival: &Arrival) -> Response {
    match lead(login, arrival).await {
        Ok(response) => response,
        Err(error) => view::unavailable_without_realm(&arrival.headers, arrival.origin.at, &error),
    }
}

async fn lead(login: &Login, arrival: &Arrival) -> Result<Response, Error> {
    let (core, realm) = (&login.parts().core, &arrival.realm);
    let refuse = |key| Ok(view::error_at(arrival, StatusCode::BAD_REQUEST, key));
    let now = core.sessions.view().await?.now();
    let key = arrival.query.filled("token").unwrap_or_default();
    let token = match ActionToken::read(realm, &arrival.origin.issuer(&realm.realm), key, now) {
        // An invitation for an existing user does not allow registration.
        Ok(token) if token.purpose() == Purpose::JoinOrganization && token.sub.is_empty() => token,
        Ok(_) | Err(Unusable::Invalid) => return refuse("invalidCodeMessage"),
        Err(Unusable::Expired(_)) => return refuse("expiredActionTokenNoSessionMessage"),
    };
    let invited = match Invited::of_link(core, realm, &token, now).await? {
        Ok(invited) => invited,
        Err(key) => return refuse(key),
    };
    let Some(client) = core.client(realm, &token.azp).await? else { return refuse("clientNotFoundMessage") };
    if !client.client.enabled || !realm.realm.enabled {
        return Ok(view::disabled(arrival, &client));
    }
    let browser = arrival.browser(client);
    let mut request = login.protocol_of(&browser).unasked(&browser, token.reduri.as_deref());
    request.invitation = Some(invited.invitation.id);
    Ok(login.begin_at(Door::Registration, browser, request).await)
}
