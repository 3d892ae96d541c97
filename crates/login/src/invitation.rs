//! Invitations to organizations: whoever has an account confirms and is a member, anybody else makes an account first.
//!
//! What makes a mailed link good is the invitation's row, and nothing that a browser says about it: the row is looked at
//! again at every step, it says which organization and which address it is for, and it goes with the step that makes
//! somebody a member.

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
    /// Begins with the mail that invites somebody to an organization who has no account yet. Its `token` opens the door to a
    /// new one, where the realm keeps that shut as well.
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

/// Somebody with an account follows the link that invites him: he is asked first, then he is a member. He is not
/// signed in by it, and what else his account has to do waits until he is.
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
        // Somebody was faster, or this link was followed twice at once.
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

/// Somebody without an account follows the link that invites him: to the form of a new one.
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
        // One for a user is no key to this door.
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
