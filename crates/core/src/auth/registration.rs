//! Validates and creates self-registered accounts.

use std::net::IpAddr;

use keyraft_crypto::Secret;
use keyraft_model::{Conflict, EntityKind, Invitation, MultiAttributes, User, UserId, text, user_attribute};
use keyraft_realm::{
    policies::password::PasswordViolation,
    required_actions::BuiltInAction,
    user_profile::{self, ProfileChange, ProfileEditor, ProfileFault},
};

use crate::{Core, Error, RealmView, UserRecord, auth::new_user::UserOrigin};

/// A placeholder for a missing username, so that the other errors are reported at the same time.
const PLACEHOLDER_USERNAME: &str = "missing";

/// The password of a new account.
#[derive(Debug)]
pub enum FirstPassword {
    /// The one from the registration form.
    Given(Secret),
    /// The user chooses it in the required action `UPDATE_PASSWORD`.
    Later,
    /// The account has none.
    None,
}

impl Core {
    /// Validates a registration form and returns the new account's attributes.
    ///
    /// # Errors
    /// The inner error lists every violation, including a taken username or email address.
    pub async fn check_registration(
        &self,
        realm: &RealmView,
        submitted: &MultiAttributes,
        scopes: &[String],
    ) -> Result<Result<MultiAttributes, Vec<ProfileFault>>, Error> {
        let by_email = realm.registration_email_as_username;
        let is_filled =
            |name: &str| submitted.get(name).is_some_and(|values| values.iter().any(|v| !v.is_empty()));
        let is_nameless = !by_email && !is_filled(user_attribute::USERNAME);
        let mut typed = submitted.clone();
        if is_nameless {
            typed.insert(user_attribute::USERNAME.to_owned(), vec![PLACEHOLDER_USERNAME.to_owned()]);
        }
        let change = ProfileChange {
            editor: ProfileEditor::User,
            stored: None,
            submitted: &typed,
            username_editable: true,
            email_as_username: by_email,
            scopes,
        };
        let checked = realm.profile().check(&change);
        let mut faults = checked.as_ref().err().cloned().unwrap_or_default();
        for fault in &mut faults {
            if fault.field == user_attribute::EMAIL && fault.message == ProfileFault::REQUIRED {
                fault.message = "missingEmailMessage".into();
            }
        }
        if is_nameless {
            faults.retain(|fault| fault.field != user_attribute::USERNAME);
            faults.insert(0, fault(user_attribute::USERNAME, "missingUsernameMessage"));
        }
        if let Ok(values) = &checked
            && !is_nameless
        {
            match self.is_free(realm, values, None).await {
                Ok(()) => {}
                Err(Error::Conflict { what: Conflict::Email, .. }) => {
                    faults.push(fault(user_attribute::EMAIL, ProfileFault::EMAIL_EXISTS));
                }
                Err(Error::Conflict { .. }) => {
                    faults.push(fault(user_attribute::USERNAME, ProfileFault::USERNAME_EXISTS));
                }
                Err(error) => return Err(error),
            }
        }
        match checked {
            Ok(values) if faults.is_empty() => Ok(Ok(values)),
            _ => Ok(Err(faults)),
        }
    }

    /// Checks the password of a new account against the realm's policy.
    ///
    /// # Errors
    /// The first violated policy.
    pub async fn check_registration_password(
        &self,
        realm: &RealmView,
        values: &MultiAttributes,
        password: &Secret,
    ) -> Result<(), PasswordViolation> {
        let mut user = User::default();
        user_profile::set_values(&mut user, values.clone());
        self.check_new_password(realm, &user, password).await
    }

    /// Creates an enabled account from validated attributes, with the realm's default groups and required actions. With
    /// an invitation, the user becomes a managed member of the organization.
    ///
    /// # Errors
    /// [`Error::Conflict`] (`email`, `username`) after a concurrent registration; [`Error::NotFound`] if the invitation
    /// no longer exists or is for another email address; [`Error::Password`] if a directory refuses it; [`Error::Busy`];
    /// [`Error::RateLimited`] after too many registrations without an invitation from `ip`.
    pub async fn register(
        &self,
        realm: &RealmView,
        values: MultiAttributes,
        password: FirstPassword,
        ip: IpAddr,
        invitation: Option<&Invitation>,
    ) -> Result<User, Error> {
        if invitation.is_none() {
            self.check_registration_limit(realm, ip).await?;
        }
        let now = self.now().await?;

        let mut user = User {
            id: UserId::random(),
            enabled: true,
            created_timestamp: now.0,

            organizations: invitation.map(|accepted| accepted.membership(true)).into_iter().collect(),
            ..User::default()
        };
        user_profile::set_values(&mut user, values);
        if invitation.is_none() {
            user.mark_email_as_typed();
        }
        if let Some(accepted) = invitation
            && user.email.as_deref().is_none_or(|email| text::lower(email) != accepted.email)
        {
            return Err(Error::NotFound(EntityKind::Invitation));
        }
        let given =
            if let FirstPassword::Given(password) = &password { Some(password.clone()) } else { None };
        let held = match password {
            FirstPassword::Given(password) => {
                vec![self.new_password(realm, password, now, &ip.to_string()).await?]
            }
            FirstPassword::Later => {
                user.required_actions.push(BuiltInAction::UpdatePassword.alias().to_owned());
                Vec::new()
            }
            FirstPassword::None => Vec::new(),
        };
        // After the hash, so that a registration that is shed does not count.
        if invitation.is_none() {
            self.admit_registration(realm, ip).await?;
        }
        let record = UserRecord { user, ..UserRecord::default() };
        Box::pin(self.add_user(realm, UserOrigin::Registration(invitation), record, held, given.as_ref()))
            .await
    }
}

fn fault(field: &str, message: &str) -> ProfileFault {
    ProfileFault { field: field.to_owned(), message: message.to_owned(), params: Vec::new() }
}
