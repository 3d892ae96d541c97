//! Checks that a username and email address are unique.
//!
//! With email login, a username can conflict with another user's email address. Another [form](keyraft_model::name_forms) of
//! a name conflicts too, unless the user has the name already.

pub mod unproven;

use keyraft_model::{Conflict, MultiAttributes, RealmId, UserId, name_forms, text as fold, user_attribute};
use keyraft_store::{
    ReadSource,
    users::{self, names::NameHolders},
};

use crate::{Core, Error, RealmView};

/// Rejects a username or email address that a user other than `own` has. If both are taken, the email address is
/// reported.
///
/// # Errors
/// [`Error::Conflict`] (`email`, `username`).
pub(crate) async fn are_free(
    on: &impl ReadSource,
    realm: &RealmView,
    submitted: &MultiAttributes,
    own: Option<&UserId>,
) -> Result<(), Error> {
    let first =
        |name: &str| submitted.get(name).and_then(|values| values.first()).map(|value| fold::lower(value));
    let settings = &realm.settings;
    let realm_id = &realm.id;
    let email = first(user_attribute::EMAIL).filter(|email| !email.is_empty());
    let username =
        if settings.registration_email_as_username { email.clone() } else { first(user_attribute::USERNAME) };
    let email = email.filter(|_| !settings.duplicate_emails_allowed).unwrap_or_default();
    let username = username.unwrap_or_default();
    let holders = users::names::holders(on, realm_id, [&email, &username]).await?;
    let is_username_taken = |name: &str| holders.of_username(name).is_some_and(|holder| Some(holder) != own);
    if !email.is_empty()
        && (is_email_taken(on, realm_id, &holders, &email, own).await?
            || (settings.login_with_email_allowed && is_username_taken(&email)))
    {
        return Err(Error::Conflict { what: Conflict::Email, name: email });
    }
    let by_email = holders.of_username(&username).is_none()
        && settings.login_with_email_allowed
        && !settings.duplicate_emails_allowed;
    if !username.is_empty()
        && (is_username_taken(&username)
            || (by_email && is_email_taken(on, realm_id, &holders, &username, own).await?))
    {
        return Err(Error::Conflict { what: Conflict::Username, name: username });
    }

    for (what, name) in [(Conflict::Email, email), (Conflict::Username, username)] {
        // Boxed, because few names need it, and every caller's future would grow.
        if name_forms::has_other_forms(&name)
            && Box::pin(is_other_form_taken(on, realm, what, &name, own)).await?
        {
            return Err(Error::Conflict { what, name });
        }
    }
    Ok(())
}

/// Whether a name is new for `own`, and another user has it in another form. `what` tells the field that it is meant for.
async fn is_other_form_taken(
    on: &impl ReadSource,
    realm: &RealmView,
    what: Conflict,
    name: &str,
    own: Option<&UserId>,
) -> Result<bool, Error> {
    let holders = users::names::other_form_holders(on, &realm.id, name).await?;
    let has_other = |ids: &[UserId]| ids.iter().any(|id| Some(id) != own);
    let is_username = has_other(&holders.of_username);
    let is_email = has_other(&holders.of_email) && !realm.duplicate_emails_allowed;
    let is_taken = match what {
        _ if realm.login_with_email_allowed => is_username || is_email,
        Conflict::Email => is_email,
        _ => is_username,
    };
    if !is_taken && !holders.is_incomplete {
        return Ok(false);
    }

    // Imports, directories and earlier releases create users with two forms of one name. Both can still be saved.
    let Some(own) = own else { return Ok(true) };
    let stored = users::find(on, &realm.id, own).await?.map(|stored| stored.value);
    let has_name = stored.is_some_and(|user| user.username == name || user.email.as_deref() == Some(name));
    Ok(!has_name)
}

/// As `are_free`, for an administrator. As in Keycloak, an email address that several users share is a
/// [`Conflict::User`].
pub async fn are_free_for_admin(
    on: &impl ReadSource,
    realm: &RealmView,
    submitted: &MultiAttributes,
    own: Option<&UserId>,
) -> Result<(), Error> {
    match are_free(on, realm, submitted, own).await {
        Err(Error::Conflict { what, name }) => {
            let is_shared = !realm.settings.duplicate_emails_allowed
                && users::list_by_email(on, &realm.id, &name, 2).await?.len() > 1;
            Err(Error::Conflict { what: if is_shared { Conflict::User } else { what }, name })
        }
        other => other,
    }
}

/// Whether others have an email address and `own` does not. Users keep one that they shared before the realm forbade it.
async fn is_email_taken(
    on: &impl ReadSource,
    realm: &RealmId,
    holders: &NameHolders,
    email: &str,
    own: Option<&UserId>,
) -> Result<bool, Error> {
    let holders = holders.of_email(email);
    if let Some(own) = own.filter(|_| holders.len() > 1) {
        let stored = users::find(on, realm, own).await?;
        return Ok(stored.is_none_or(|stored| stored.value.email.as_deref() != Some(email)));
    }
    Ok(holders.into_iter().any(|holder| Some(holder) != own))
}

/// The prefix of a service account's username.
pub const SERVICE_ACCOUNT: &str = "service-account-";

impl Core {
    /// Rejects a username or email address that a user other than `own` has. If both are taken, the email address is
    /// reported.
    ///
    /// # Errors
    /// [`Error::Conflict`] (`email`, `username`).
    pub async fn is_free(
        &self,
        realm: &RealmView,
        representation: &MultiAttributes,
        own: Option<&UserId>,
    ) -> Result<(), Error> {
        are_free(&self.store, realm, representation, own).await
    }
}
