//! Required actions, which a user must complete before a login finishes.
//!
//! An action is due if the account, the realm's policies or the client requires it and the realm has it enabled.
//! Actions run in the realm's order. A due action that is not implemented fails the login with an error that names it.

mod configure_totp;
pub(crate) mod pages;
pub(crate) mod terms;
mod update_password;
mod update_profile;
mod verify_email;

use std::collections::BTreeSet;

use axum::response::Response;
use http::StatusCode;
use keyraft_cluster::session::Kind;
use keyraft_core::{
    Error, UserRecord, federation, policies::password::PasswordPolicy, required_actions::Action,
    user_profile::Fault,
};
use keyraft_model::{action_id, credential_type};
use keyraft_web::Fields;

pub(crate) use self::pages::page;
use crate::{
    auth_session::Door,
    journey::Journey,
    second_factor,
    view::{self, Notice},
};

/// The result of submitting an action's form.
pub(crate) enum Done {
    /// The action is complete.
    Yes,
    /// The page is shown again with an error.
    Again(Notice),
    /// The action link was used in the meantime.
    Stale,
    /// The action produced its own response.
    Answered(Box<Response>),
}

/// The result of preparing an action's page.
pub(crate) enum Prepared {
    /// The page can be shown.
    Show,
    /// There is nothing left to do.
    NotNeeded,
    /// This response is sent instead.
    Answered(Box<Response>),
}

/// Performs the work that precedes an action's page.
pub(crate) async fn prepare(
    journey: &mut Journey,
    action: Action,
    user: &UserRecord,
) -> Result<Prepared, Error> {
    match action {
        Action::VerifyEmail if user.user.email_verified => {
            settle(journey, action, user).await?;
            Ok(Prepared::NotNeeded)
        }
        Action::VerifyEmail => match verify_email::prepare(journey, user).await? {
            Ok(()) => Ok(Prepared::Show),
            Err(response) => Ok(Prepared::Answered(response)),
        },
        Action::ConfigureTotp => {
            Ok(refuse_device(journey, user).await?.map_or(Prepared::Show, Prepared::Answered))
        }
        Action::UpdateProfile | Action::VerifyProfile if journey.browser.realm.profile().defect.is_some() => {
            let page =
                view::error(journey, StatusCode::INTERNAL_SERVER_ERROR, "error-user-profile-unreadable");
            Ok(Prepared::Answered(Box::new(page)))
        }
        Action::UpdatePassword | Action::UpdateProfile | Action::VerifyProfile | Action::Terms => {
            Ok(Prepared::Show)
        }
    }
}

/// Rejects adding another OTP device with only a password, which would bypass another client's step-up.
async fn refuse_device(journey: &mut Journey, user: &UserRecord) -> Result<Option<Box<Response>>, Error> {
    journey.load_credentials().await?;
    let action = Action::ConfigureTotp;
    let is_own_wish =
        is_cancellable(journey, action, user) && !journey.tab.owed.iter().any(|owed| owed == action.alias());
    let has_one = journey.credentials.iter().flatten().any(|held| held.kind == credential_type::OTP);
    if !is_own_wish || !has_one || second_factor::note(&journey.tab.progress()).is_some() {
        return Ok(None);
    }
    let session = journey.continued().map(|identity| &*identity.session);
    let is_refused =
        second_factor::is_out_of_reach(journey.core(), &journey.browser.realm, session, journey.now).await?;
    Ok(is_refused.then(|| Box::new(view::error(journey, StatusCode::FORBIDDEN, "acrNotFulfilled"))))
}

/// The OTP credential that `CONFIGURE_TOTP` offers, and its URI for authenticator apps.
pub(crate) use configure_totp::{offered as offered_otp, uri as otp_uri};

/// Returns the first due action. The inner error names an action that is not implemented.
pub(crate) async fn due(
    journey: &mut Journey,
    user: &UserRecord,
) -> Result<Result<Option<Action>, String>, Error> {
    journey.load_credentials().await?;
    let names = names_due(journey, user);
    let mut enabled: Vec<_> =
        journey.browser.realm.required_actions.iter().filter(|action| action.enabled).collect();
    // A new account has no owner until its email address is verified, so no credential may be set before that.
    let is_new = journey.tab.door == Door::Registration;
    enabled.sort_by_key(|action| (!(is_new && action.alias == Action::VerifyEmail.alias()), action.priority));
    let Some(first) = enabled.into_iter().find(|action| names.contains(action.alias.as_str())) else {
        return Ok(Ok(None));
    };
    Ok(Action::parse(&first.alias).map(Some).ok_or_else(|| first.alias.clone()))
}

fn names_due(journey: &Journey, user: &UserRecord) -> BTreeSet<String> {
    let realm = &journey.browser.realm.realm;
    let mut names: BTreeSet<String> = user.user.required_actions.iter().cloned().collect();
    names.extend(journey.tab.owed.iter().cloned());
    names.extend(journey.completion.enrolments.iter().map(|action| action.alias().to_owned()));
    if realm.verify_email && !user.user.email_verified {
        names.insert(action_id::VERIFY_EMAIL.into());
    }
    if !federation::is_read_only(&journey.browser.realm, &user.user)
        && !update_profile::faults(journey, user).is_empty()
    {
        names.insert(action_id::VERIFY_PROFILE.into());
    }
    let password = journey.credentials.iter().flatten().find(|held| held.kind == credential_type::PASSWORD);
    let policy = PasswordPolicy::of(realm.password_policy.as_deref());
    if password
        .is_some_and(|password| policy.is_too_old(keyraft_model::UnixMs(password.created_date), journey.now))
    {
        names.insert(action_id::UPDATE_PASSWORD.into());
    }
    // A link that signs nobody in runs only its own actions, whichever request it is combined with.
    if let Some(asked) = &journey.request.action
        && journey.tab.link.as_ref().is_none_or(|link| !link.ends_here)
        && journey.tab.action_status.is_none()
        && Action::parse(asked).is_none_or(Action::may_be_asked_for)
    {
        names.insert(asked.clone());
    }
    if user.user.email.as_deref().unwrap_or_default().is_empty() {
        // As in Keycloak, a user without an email address is not locked out.
        names.remove(action_id::VERIFY_EMAIL);
    }
    names
}

/// Handles the form of a due action.
pub(crate) async fn submit(
    journey: &mut Journey,
    action: Action,
    user: &UserRecord,
    form: &Fields,
) -> Result<Done, Error> {
    if form.has("cancel-aia") && is_cancellable(journey, action, user) {
        journey.tab.action_status = Some("cancelled".to_owned());
        return Ok(Done::Yes);
    }
    let done = match action {
        Action::UpdatePassword => update_password::submit(journey, user, form).await?,
        Action::UpdateProfile | Action::VerifyProfile => update_profile::submit(journey, user, form).await?,
        Action::VerifyEmail if user.user.email_verified => Done::Yes,
        Action::VerifyEmail => verify_email::submit(journey, user).await?,
        Action::ConfigureTotp => match refuse_device(journey, user).await? {
            Some(refusal) => Done::Answered(refusal),
            None => configure_totp::submit(journey, user, form).await?,
        },
        Action::Terms => terms::submit(journey, user, form).await?,
    };
    if matches!(done, Done::Yes) {
        settle(journey, action, user).await?;
    }
    Ok(done)
}

/// Marks an action as done, so that it is not requested again.
async fn settle(journey: &mut Journey, action: Action, user: &UserRecord) -> Result<(), Error> {
    journey.core().remove_required_action(&journey.browser.realm, &user.user.id, action.alias()).await?;
    journey.note_done(action.alias());
    reload(journey, user).await?;
    if action == Action::ConfigureTotp {
        journey.prove_codes().await?;
        if let Some(identity) = journey.continued() {
            second_factor::note_set_up(journey.core(), &identity.session).await?;
        }
    }
    Ok(())
}

/// Whether the action may be cancelled: the client requested it and the account does not require it.
pub(crate) fn is_cancellable(journey: &Journey, action: Action, user: &UserRecord) -> bool {
    let is_asked = journey.request.action.as_deref() == Some(action.alias());
    is_asked && !user.user.required_actions.iter().any(|due| due == action.alias())
}

/// Returns the validation errors of the user's profile.
pub(crate) fn profile_faults(journey: &Journey, user: &UserRecord) -> Vec<Fault> {
    update_profile::faults(journey, user)
}

/// Reloads the user after a change and binds the authentication session to the current credentials.
async fn reload(journey: &mut Journey, user: &UserRecord) -> Result<(), Error> {
    let realm = std::sync::Arc::clone(&journey.browser.realm);
    journey.user = journey.core().user(&realm, &user.user.id).await?;
    journey.credentials = None;
    journey.load_credentials().await?;
    if journey.tab.user.is_some() {
        let credentials = journey.credentials.as_deref().unwrap_or_default();
        journey.tab.credentials = crate::journey::fingerprint(credentials);
    }
    Ok(())
}

/// Ends all of the user's sessions except this browser's.
pub(crate) async fn end_others(journey: &Journey, user: &UserRecord) -> Result<(), Error> {
    let own = journey.identity.as_ref().map(|identity| identity.session.sid.clone());
    let sessions = &journey.core().sessions;
    let realm = &journey.browser.realm.realm.id;
    let mut others = Vec::new();
    for kind in [Kind::Online, Kind::Offline] {
        let view = sessions.view_of_user(realm, &user.user.id, kind).await?;
        for session in view.sessions_of_user(realm, &user.user.id, kind) {
            if Some(&session.sid) != own.as_ref() {
                others.push((session.sid.clone(), kind));
            }
        }
    }
    journey.end_sessions(&others).await
}
