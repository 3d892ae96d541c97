//! `UPDATE_PROFILE` and `VERIFY_PROFILE`: collect the attributes that the realm's user profile requires.

use keyraft_core::{
    Error, UserRecord,
    realm::user_profile::{self, Change, Editor, Fault},
};
use keyraft_model::{EventType, MultiAttributes};
use keyraft_web::Fields;

use super::ActionOutcome;
use crate::{auth_context::AuthContext, profile_form, view::Notice};

/// Returns the validation errors of a user's profile, from the user's point of view.
pub(super) fn faults(cx: &AuthContext, user: &UserRecord) -> Vec<Fault> {
    let values = user_profile::values_of(&user.user);
    check(cx, user, &values).err().unwrap_or_default()
}

fn check(
    cx: &AuthContext,
    user: &UserRecord,
    values: &MultiAttributes,
) -> Result<MultiAttributes, Vec<Fault>> {
    let realm = &cx.browser.realm;
    let scopes = cx.scope_names();
    let stored = user_profile::values_of(&user.user);
    realm.profile().check(&Change {
        editor: Editor::User,
        stored: Some(&stored),
        submitted: values,
        username_editable: realm.edit_username_allowed,
        email_as_username: realm.registration_email_as_username,
        scopes: &scopes,
    })
}

pub(super) async fn submit(
    cx: &mut AuthContext,
    user: &UserRecord,
    form: &Fields,
) -> Result<ActionOutcome, Error> {
    let realm = cx.browser.realm.clone();
    let apply_form = |stored: &MultiAttributes| profile_form::read(realm.profile(), stored, form);
    let shown = apply_form(&user_profile::values_of(&user.user));
    if let Err(faults) = check(cx, user, &shown) {
        return Ok(ActionOutcome::Retry(Notice::Profile(shown, faults)));
    }
    if !cx.take_link().await? {
        return Ok(ActionOutcome::Stale);
    }
    let scopes = cx.scope_names();
    let owner = keyraft_core::admin::actor::Actor::user(&realm.id, &user.user.id);
    let faults = match cx.core().update_own_profile(&owner, &realm, &user.user.id, &scopes, apply_form).await
    {
        Ok(()) => {
            let changes = user_profile::changes(&user_profile::values_of(&user.user), &shown);
            let changes = changes.iter().map(|(name, text)| (name.as_str(), text.as_str()));
            let details = [("context", ACTION), ("custom_required_action", ACTION)];
            cx.event(EventType::UpdateProfile, None, &details.into_iter().chain(changes).collect::<Vec<_>>());
            return Ok(ActionOutcome::Completed);
        }
        Err(Error::Profile(faults)) => faults,
        Err(Error::Conflict { what: "username", .. }) => vec![taken("username", "usernameExistsMessage")],
        Err(Error::Conflict { .. }) => vec![taken("email", "emailExistsMessage")],
        Err(error) => return Err(error),
    };
    Ok(ActionOutcome::Retry(Notice::Profile(shown, faults)))
}

const ACTION: &str = "UPDATE_PROFILE";

fn taken(field: &str, key: &str) -> Fault {
    Fault { field: field.into(), message: key.into(), params: Vec::new() }
}
