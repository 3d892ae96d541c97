//! `GET /login-actions/action-token`: handles an emailed action link.
//!
//! In the browser that requested the email, the login continues. In any other browser, which may be a mail scanner,
//! opening the link changes nothing: it shows a confirmation page whose link works only in that browser.

use std::sync::Arc;

use axum::{extract::State, response::Response};
use http::StatusCode;
use keyraft_core::{
    Error, UserRecord,
    action_tokens::{ActionToken, Purpose, Unusable},
    eligibility, federation,
    flows::providers::Authenticator,
    required_actions::Action,
};
use keyraft_model::{EventType, UserId, action_id};
use keyraft_web::page::redirect;

use crate::{
    arrival::Arrival,
    auth_session::{self, Door, FollowedLink},
    flow::Step,
    invitation,
    journey::{Journey, fingerprint},
    login::{BROWSER, Login},
    mailing,
    protocol::Browser,
    view::{self, Confirmation, Notice},
};

/// Handles the request.
pub(crate) async fn follow(State(login): State<Login>, arrival: Arrival) -> Response {
    let Some(key) = arrival.query.filled("key") else {
        return view::error_at(&arrival, StatusCode::BAD_REQUEST, "invalidRequestMessage");
    };
    match lead(&login, &arrival, key).await {
        Ok(response) => response,
        Err(error) => view::unavailable_without_realm(&arrival.headers, arrival.origin.at, &error),
    }
}

async fn lead(login: &Login, arrival: &Arrival, key: &str) -> Result<Response, Error> {
    let core = &login.parts().core;
    let realm = &arrival.realm;
    let now = core.sessions.view().await?.now();
    let issuer = arrival.origin.issuer(&realm.realm);
    let token = match ActionToken::read(realm, &issuer, key, now) {
        Ok(token) => token,
        Err(Unusable::Invalid) => return refuse(login, arrival, None, "invalidCodeMessage").await,
        Err(Unusable::Expired(token)) => return expired(login, arrival, &token).await,
    };
    let user = core.user(realm, &UserId::from(token.sub.as_str())).await?;
    let Some(user) = user else { return refuse(login, arrival, Some(&token), "invalidUserMessage").await };
    if eligibility::check_user(realm, &user).is_err() {
        return refuse(login, arrival, Some(&token), "accountDisabledMessage").await;
    }
    // Prevents account takeover: the link was sent to an email address that the user no longer has.
    let purpose = token.purpose();
    if token.eml.is_some() && token.eml != user.user.email {
        let invites = purpose == Purpose::JoinOrganization;
        let key = if invites { crate::invited::STALE } else { "invalidEmailMessage" };
        return refuse(login, arrival, Some(&token), key).await;
    }
    let is_done = purpose == Purpose::VerifyEmail && user.user.email_verified;
    if !is_done && core.is_link_spent(realm, &token).await? {
        return refuse(login, arrival, Some(&token), "expiredActionMessage").await;
    }
    let sets_password = purpose == Purpose::ResetCredentials
        || token.rqac.iter().flatten().any(|action| action == action_id::UPDATE_PASSWORD);
    if (purpose == Purpose::ResetCredentials && !realm.realm.reset_password_allowed)
        || (sets_password && !federation::may_reset_password(&user.user))
    {
        return refuse(login, arrival, Some(&token), "resetCredentialNotAllowedMessage").await;
    }
    let Some((mut journey, is_own)) = journey(login, arrival, &token).await? else {
        return refuse(login, arrival, Some(&token), "clientNotFoundMessage").await;
    };
    journey.keep_browser();
    let followed = Followed { token, user, is_own };
    match purpose {
        _ if is_done => Ok(view::email_verified(&journey, followed.back(), true)),
        Purpose::ResetCredentials => reset(journey, followed).await,
        Purpose::VerifyEmail => verify(journey, followed).await,
        Purpose::ExecuteActions => execute(journey, followed).await,
        Purpose::JoinOrganization => invitation::join(journey, followed).await,
    }
}

/// A valid action link and its user.
pub(crate) struct Followed {
    pub(crate) token: ActionToken,
    pub(crate) user: Arc<UserRecord>,
    /// Whether this browser requested or confirmed the link.
    pub(crate) is_own: bool,
}

impl Followed {
    pub(crate) fn back(&self) -> Option<&str> {
        self.token.reduri.as_deref()
    }

    /// Whether the user confirmed the link on the confirmation page.
    fn is_confirmed(&self) -> bool {
        self.is_own && self.token.oasid.is_some()
    }

    fn link(&self, ends_here: bool) -> FollowedLink {
        FollowedLink {
            ticket: self.token.ticket(),
            taken: false,
            email: self.token.eml.clone().unwrap_or_default(),
            ends_here,
            redirect_uri: self.token.reduri.clone(),
        }
    }
}

/// Resumes the login that requested the link in this browser, or else starts a new one. The flag is true if it was
/// resumed.
async fn journey(
    login: &Login,
    arrival: &Arrival,
    token: &ActionToken,
) -> Result<Option<(Journey, bool)>, Error> {
    let found = login.parts().core.client(&arrival.realm, &token.azp).await?;
    let Some(client) = found.filter(|client| client.client.enabled && arrival.realm.realm.enabled) else {
        return Ok(None);
    };
    let browser = arrival.browser(client);
    let browser_id = browser.cookies.get(BROWSER).map(str::to_owned);
    let tab_id = arrival.query.filled("tab_id").map(str::to_owned);
    if let (Some(request), Some(browser_id), Some(tab_id)) =
        (arrival.request(login, &token.azp), browser_id.clone(), tab_id)
    {
        let journey = begin(login, browser.clone(), request, browser_id, tab_id).await?;
        if token.asid.as_deref() == Some(journey.asid().as_str()) {
            return Ok(Some((journey, true)));
        }
    }
    let request = login.protocol_of(&browser).unasked(&browser, None);
    let browser_id = browser_id.unwrap_or_else(auth_session::new_browser_id);
    let journey = begin(login, browser, request, browser_id, auth_session::new_tab_id()).await?;
    Ok(Some((journey, false)))
}

async fn begin(
    login: &Login,
    browser: Browser,
    request: crate::protocol::LoginRequest,
    browser_id: String,
    tab_id: String,
) -> Result<Journey, Error> {
    Journey::new(login.clone(), browser, request, browser_id, tab_id).await.map_err(|(_, error)| error)
}

/// Handles a password reset link: it passes the flow's email step, and the flow determines the required actions.
async fn reset(mut journey: Journey, followed: Followed) -> Result<Response, Error> {
    journey.enter(Door::ResetCredentials);
    if let Ok(Step::Ask(prompt)) = journey.step().await?
        && prompt.authenticator == Authenticator::ChooseUser
    {
        journey.prove(&prompt.execution, Some(&followed.user), "").await?;
    }
    journey.tab.attempted.clone_from(&followed.user.user.username);
    journey.tab.link = Some(followed.link(!followed.is_own));
    Ok(journey.advance().await)
}

/// Handles an email verification link. The login continues if it requested the verification.
async fn verify(mut journey: Journey, followed: Followed) -> Result<Response, Error> {
    if !followed.is_own {
        let address = followed.token.eml.clone().unwrap_or_default();
        return confirm(&journey, &followed, Confirmation::Address(&address)).await;
    }
    let (core, realm) = (journey.core().clone(), Arc::clone(&journey.browser.realm));
    if !core
        .consume_action_token(&realm, &followed.user.user.id, &followed.token.ticket(), journey.now)
        .await?
    {
        return Ok(view::error(&journey, StatusCode::BAD_REQUEST, "expiredActionMessage"));
    }
    core.change_user(&realm, &followed.user.user.id, |user| {
        user.email_verified = true;
        user.required_actions.retain(|action| action != action_id::VERIFY_EMAIL);
    })
    .await?;
    journey.event(EventType::VerifyEmail, None, &[]);
    let user = &followed.user.user;
    // The tab may have moved on to another account, whose verification this link must not complete.
    let is_own_login =
        !followed.is_confirmed() && journey.user.as_ref().is_some_and(|own| own.user.id == user.id);
    let awaits_first_password = user.required_actions.iter().any(|due| due == Action::UpdatePassword.alias())
        && core.credentials(&realm.realm.id, &user.id).await?.is_empty();
    if awaits_first_password && !is_own_login {
        let link = FollowedLink { taken: true, ..followed.link(true) };
        return run_actions(journey, &user.id, link, Vec::new()).await;
    }
    if !is_own_login {
        return Ok(journey.with_cookies(view::email_verified(&journey, followed.back(), false)));
    }
    journey.note_done(action_id::VERIFY_EMAIL);
    journey.keep_tab();
    let url = journey.url("required-action", None, false);
    Ok(journey.with_cookies(redirect(StatusCode::FOUND, &url)))
}

/// Handles an administrator's execute-actions link: runs the actions in turn and signs nobody in.
async fn execute(journey: Journey, followed: Followed) -> Result<Response, Error> {
    let actions = followed.token.rqac.clone().unwrap_or_default();
    let known = &journey.browser.realm.required_actions;
    if actions.iter().any(|action| !known.iter().any(|known| known.alias == *action)) {
        return Ok(view::error(&journey, StatusCode::BAD_REQUEST, "invalidTokenRequiredActions"));
    }
    if !followed.is_own {
        return confirm(&journey, &followed, Confirmation::Actions(&actions)).await;
    }
    let (core, realm) = (journey.core().clone(), Arc::clone(&journey.browser.realm));
    let id = &followed.user.user.id;
    if !followed.user.user.email_verified {
        // Opening and confirming the link proves control of the mailbox.
        core.change_user(&realm, id, |user| user.email_verified = true).await?;
    }
    let owed = actions.into_iter().filter(|action| action != action_id::VERIFY_EMAIL).collect();
    run_actions(journey, id, followed.link(true), owed).await
}

/// Runs `pending_actions` and the account's own required actions, without signing the user in.
async fn run_actions(
    mut journey: Journey,
    user: &UserId,
    link: FollowedLink,
    owed: Vec<String>,
) -> Result<Response, Error> {
    journey.enter(Door::Link);
    journey.user = journey.core().user(&journey.browser.realm, user).await?;
    journey.load_credentials().await?;
    journey.tab.user = Some(user.clone());
    journey.tab.proven_at = journey.now;
    journey.tab.credentials = journey.credentials.as_deref().map(fingerprint).unwrap_or_default();
    journey.tab.owed = owed;
    journey.tab.link = Some(link);
    Ok(journey.advance().await)
}

/// Shows the confirmation page, whose link is the emailed one bound to this browser.
pub(crate) async fn confirm(
    journey: &Journey,
    followed: &Followed,
    what: Confirmation<'_>,
) -> Result<Response, Error> {
    let asked = followed.token.asid.clone().unwrap_or_default();
    let own = ActionToken {
        iat: journey.now.secs(),
        asid: Some(journey.asid()),
        oasid: Some(asked),
        ..followed.token.clone()
    };
    let href = mailing::address(journey, &own, None).await?;
    Ok(journey.with_cookies(view::confirm_link(journey, what, &href)))
}

/// Handles an expired link. In the browser that requested it, the login restarts.
async fn expired(login: &Login, arrival: &Arrival, token: &ActionToken) -> Result<Response, Error> {
    match journey(login, arrival, token).await? {
        Some((mut journey, true)) => {
            journey.enter_new_tab(Door::SignIn);
            journey.next_saying(Notice::LinkExpired).await
        }
        _ => refuse(login, arrival, Some(token), "expiredActionTokenNoSessionMessage").await,
    }
}

/// Shows an error page that links back to the client named by the token or the URL.
async fn refuse(
    login: &Login,
    arrival: &Arrival,
    token: Option<&ActionToken>,
    key: &str,
) -> Result<Response, Error> {
    let named = token.map(|token| token.azp.as_str()).or_else(|| arrival.query.filled("client_id"));
    let client = match named {
        Some(name) => login.parts().core.client(&arrival.realm, name).await?,
        None => None,
    };
    Ok(view::error_with_way_back(arrival, StatusCode::BAD_REQUEST, key, client.as_deref()))
}
