//! Required actions: what a user must do before a login is finished.
//!
//! Due is what his account, the realm's policies or the application ask for, as far as the realm has the
//! action switched on; in the realm's order. An action that is due and not built refuses the login by name.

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

/// How a form of an action was taken.
pub(crate) enum Done {
    /// It is done: go on.
    Yes,
    /// The page again, with what is wrong.
    Again(Notice),
    /// The link that the person came by was used meanwhile.
    Stale,
    /// This is the answer.
    Answered(Box<Response>),
}

/// What stands before the page of an action.
pub(crate) enum Prepared {
    /// Nothing: show it.
    Show,
    /// There is nothing left to do.
    NotNeeded,
    /// This is the answer instead.
    Answered(Box<Response>),
}

/// Does what has to be done before the page of an action is shown.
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

/// The page for who asks for a further device with a password alone: with it he would pass another client's step-up.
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

/// The codes that `CONFIGURE_TOTP` offers, and what an app reads of them.
pub(crate) use configure_totp::{offered as offered_otp, uri as otp_uri};

/// The first action that is due; the inner error names one that this release does not have.
pub(crate) async fn due(
    journey: &mut Journey,
    user: &UserRecord,
) -> Result<Result<Option<Action>, String>, Error> {
    journey.load_credentials().await?;
    let names = names_due(journey, user);
    let mut enabled: Vec<_> =
        journey.browser.realm.required_actions.iter().filter(|action| action.enabled).collect();
    // A new account is nobody's until its email address is verified, so no credential may be set before that.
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
    // A link that signs nobody in does what was mailed, whatever request is put beside it.
    if let Some(asked) = &journey.request.action
        && journey.tab.link.as_ref().is_none_or(|link| !link.ends_here)
        && journey.tab.action_status.is_none()
        && Action::parse(asked).is_none_or(Action::may_be_asked_for)
    {
        names.insert(asked.clone());
    }
    if user.user.email.as_deref().unwrap_or_default().is_empty() {
        // As in Keycloak: who has no address is not kept out for it.
        names.remove(action_id::VERIFY_EMAIL);
    }
    names
}

/// Takes the form of an action that is due.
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

/// An action is done: nobody is asked for it again.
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

/// Only what the application asked for may be left undone, never what the account needs.
pub(crate) fn is_cancellable(journey: &Journey, action: Action, user: &UserRecord) -> bool {
    let is_asked = journey.request.action.as_deref() == Some(action.alias());
    is_asked && !user.user.required_actions.iter().any(|due| due == action.alias())
}

/// What is wrong with the profile, for its page.
pub(crate) fn profile_faults(journey: &Journey, user: &UserRecord) -> Vec<Fault> {
    update_profile::faults(journey, user)
}

/// Reads the user again after a change, and binds the tab to his credentials as they are now.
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

/// Ends the user's other sessions; the one of this browser goes on.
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
