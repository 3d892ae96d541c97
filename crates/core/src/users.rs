//! Creates, changes, finds and deletes users.
//!
//! A user's attributes pass through the realm's user profile, and their password through its policy; nothing is
//! written if either refuses. To prevent privilege escalation, a caller who sets an account's password, email address or
//! username must have all permissions of its owner. The same holds for enabling, disabling and deleting an account,
//! which would let an administrator lock out a more privileged one.

mod names;
mod own_profile;
mod patch;

use keyraft_crypto::Secret;
use keyraft_model::{
    ClientUuid, Credential, GroupId, Invitation, MultiAttributes, Rest, UnixMs, User, UserId, text as fold,
};
use keyraft_store::{RolesOf, Source, credentials, invitations, role_lists, users};
pub use keyraft_store::{UserQuery, users::search};
use serde_json::Value;

use crate::{
    Core, Error, RealmView, UserRecord,
    actor::Actor,
    attempts, eligibility, federation,
    groups::may_join,
    links,
    overlay::{flag, invalid, objects, text, texts},
    passwords::{self, PASSWORD, UPDATE_PASSWORD, check_new},
    policies::password::PasswordPolicy,
    user_profile::{self, Change, Editor, ROOT},
};

/// Prefix of the user name of a client's service account.
pub const SERVICE_ACCOUNT: &str = "service-account-";

/// A password that somebody else sets.
#[derive(Clone, Debug)]
pub struct NewPassword {
    /// The password.
    pub password: Secret,
    /// Whether it must be changed at the next login.
    pub temporary: bool,
}

/// A password or hash that comes with a user.
struct NewCredential {
    credential: Credential,
    temporary: bool,
}

impl Core {
    /// Creates a user from Keycloak's `UserRepresentation`, with its credentials and groups.
    ///
    /// # Errors
    /// [`Error::Conflict`] (`email`, `username`), [`Error::Profile`], [`Error::Password`], [`Error::Invalid`] for a
    /// group that is not there, [`Error::Denied`] for one that the caller may not give.
    pub async fn create_user(
        &self,
        realm: &RealmView,
        given: &Rest,
        actor: &Actor,
        ip: &str,
    ) -> Result<User, Error> {
        let attributes = given_attributes(given, None);
        self.is_free(realm, &attributes, None).await?;
        let values = check(realm, &attributes, None)?;
        let now = self.sessions.view().await?.now();
        let mut user = User {
            id: UserId::random(),
            email_verified: flag(given, "emailVerified").unwrap_or(false),
            enabled: flag(given, "enabled").unwrap_or(false),
            created_timestamp: given.get("createdTimestamp").and_then(Value::as_i64).unwrap_or(now.0),
            required_actions: known_actions(realm, texts(given, "requiredActions").unwrap_or_default()),
            ..User::default()
        };
        user_profile::set_values(&mut user, values);
        // TODO-AUDIT audit::made(user.id.as_str());
        user.rest.extend(links::given(given).map(|kept| (links::LINKS.to_owned(), kept)));
        let groups = joined(realm, given, actor)?;
        let new = self.new_credentials(realm, &user, given, now, ip).await?;
        add_temporary(&mut user, &new);
        let credentials: Vec<_> = new.into_iter().map(|new| new.credential).collect();
        self.insert_user(realm, &user, &groups, &credentials, None).await?;
        Ok(user)
    }

    /// Writes a new user with his groups and credentials, and the role that everybody holds. Where he comes by an
    /// invitation he uses it up.
    ///
    /// # Errors
    /// [`Error::Conflict`] (`email`, `username`); [`Error::NotFound`] when the invitation is there no more.
    pub(crate) async fn insert_user(
        &self,
        realm: &RealmView,
        user: &User,
        groups: &[GroupId],
        held: &[Credential],
        invitation: Option<&Invitation>,
    ) -> Result<(), Error> {
        let (of, unique_email) = (&realm.realm.id, !realm.realm.duplicate_emails_allowed);
        let default_role = std::slice::from_ref(&realm.realm.default_role);
        let written = self
            .write(async |tx| {
                if let Some(asked) = invitation
                    && !invitations::delete(&tx, of, &asked.organization, &asked.id).await?
                {
                    return Ok(false);
                }
                users::insert(&tx, of, user, unique_email).await?;
                role_lists::add(&tx, of, RolesOf::User(&user.id), default_role).await?;
                for group in groups {
                    users::join_group(&tx, of, &user.id, group).await?;
                }
                for credential in held {
                    credentials::insert(&tx, of, &user.id, credential).await?;
                }
                Ok::<_, keyraft_store::Error>(true)
            })
            .await;
        let is_written = self.named_conflict(realm, written, user).await?;
        if is_written { Ok(()) } else { Err(Error::NotFound("invitation")) }
    }

    /// Lays a representation over a user. With a member `attributes` the whole profile is replaced, without it
    /// what does not come is kept, as in Keycloak.
    ///
    /// # Errors
    /// As [`Core::create_user`]; [`Error::Denied`] when the user holds more authority than the caller and would
    /// be taken over, enabled or disabled; [`Error::Invalid`] for an `enabled` that may only repeat what was shown.
    pub async fn update_user(
        &self,
        realm: &RealmView,
        record: &UserRecord,
        given: &Rest,
        actor: &Actor,
        ip: &str,
    ) -> Result<(), Error> {
        self.update_user_with(realm, record, &|_| Ok(given.clone()), actor, ip).await
    }

    /// Updates a user with a representation whose `attributes` may depend on the stored user.
    async fn update_user_with(
        &self,
        realm: &RealmView,
        record: &UserRecord,
        representation: &(dyn Fn(&User) -> Result<Rest, Error> + Sync),
        actor: &Actor,
        ip: &str,
    ) -> Result<(), Error> {
        let given = &representation(&record.user)?;
        if given.contains_key("credentials") {
            // A hash is costly: what would be refused anyway is refused before it.
            judged(&self.store, realm, record, given, actor).await?;
            // After the permission check: the answer tells whether a password is the user's current one.
            for password in objects(given, "credentials").filter_map(|new| text(new, "value")) {
                let checked = self.meets_policy(realm, &record.user, &Secret::new(password), ip).await?;
                checked.map_err(Error::Password)?;
            }
        }
        let now = self.sessions.view().await?.now();
        let new = self.new_credentials(realm, &record.user, given, now, ip).await?;
        let actions = texts(given, "requiredActions").map(|actions| known_actions(realm, actions));
        let (of, id, unique_email) =
            (&realm.realm.id, &record.user.id, !realm.realm.duplicate_emails_allowed);
        let policy = PasswordPolicy::of(realm.realm.password_policy.as_deref());
        let (new, actions, policy) = (&new, &actions, &policy);
        let written = self
            .write(async |tx| {
                // Laid over the user as he stands now: what came meanwhile and is not named here stays.
                let found = users::load(&tx, of, id).await?.ok_or(Error::NotFound("user"))?;
                let given = &representation(&found.value.user)?;
                let values = judged(&tx, realm, &found.value, given, actor).await?;
                let mut user = found.value.user;
                change(&mut user, values, given, actions.as_deref());
                add_temporary(&mut user, new);
                users::update(&tx, of, &user, found.ver, unique_email).await?;
                for new in new {
                    if new.credential.kind == PASSWORD {
                        passwords::replace(&tx, (of, id), &new.credential, policy, now).await?;
                    } else {
                        credentials::insert(&tx, of, id, &new.credential).await?;
                    }
                }
                Ok::<_, Error>(())
            })
            .await;
        if let Err(Error::Conflict { .. }) = written {
            // Two requests at once may both have found a name free: the store decides, this says which it was.
            judged(&self.store, realm, record, given, actor).await?;
            return Err(Error::Conflict { what: "user", name: record.user.username.clone() });
        }
        written?;
        if flag(given, "enabled") == Some(true) && attempts::policy(&realm.realm).is_some() {
            attempts::clear(&self.sessions, &realm.realm.id, Some(id)).await?;
        }
        if flag(given, "enabled") == Some(false) {
            self.log_out_disabled_user(realm, id).await?;
        }
        Ok(())
    }

    /// Deletes a user with all that is his, sessions included.
    ///
    /// # Errors
    /// [`Error::NotFound`]; [`Error::Denied`] when the user holds more authority than the caller.
    pub async fn delete_user(&self, realm: &RealmView, id: &UserId, actor: &Actor) -> Result<(), Error> {
        let of = &realm.realm.id;
        self.write(async |tx| {
            let found = users::load(&tx, of, id).await?.ok_or(Error::NotFound("user"))?;
            actor.require_permissions_of_user(realm, &found.value)?;
            users::delete(&tx, of, id).await?;
            Ok::<_, Error>(())
        })
        .await?;
        self.sessions.end_of_user(of, id).await?;
        Ok(())
    }

    /// Has a user join a group.
    ///
    /// # Errors
    /// [`Error::Denied`] when the group gives authority that the caller does not have.
    pub async fn join_group(
        &self,
        realm: &RealmView,
        id: &UserId,
        group: &GroupId,
        actor: &Actor,
    ) -> Result<(), Error> {
        if !may_join(realm, group, actor) {
            return Err(Error::Denied("the group carries more authority than its giver has"));
        }
        let of = &realm.realm.id;
        self.write(async |tx| users::join_group(&tx, of, id, group).await).await?;
        Ok(())
    }

    /// Has a user leave a group; says whether he was in it.
    ///
    /// # Errors
    /// [`Error::Denied`] when the group gives authority that the caller does not have.
    pub async fn leave_group(
        &self,
        realm: &RealmView,
        id: &UserId,
        group: &GroupId,
        actor: &Actor,
    ) -> Result<bool, Error> {
        if !may_join(realm, group, actor) {
            return Err(Error::Denied("the group carries more authority than the caller has"));
        }
        let of = &realm.realm.id;
        Ok(self.write(async |tx| users::leave_group(&tx, of, id, group).await).await?)
    }

    /// Sets a user's password for him. A temporary one must be changed at the next login.
    ///
    /// # Errors
    /// [`Error::Password`], [`Error::Denied`] when the user holds more authority than the caller.
    pub async fn reset_password(
        &self,
        realm: &RealmView,
        record: &UserRecord,
        new: NewPassword,
        actor: &Actor,
        ip: &str,
    ) -> Result<(), Error> {
        actor.require_permissions_of_user(realm, record)?;
        self.meets_policy(realm, &record.user, &new.password, ip).await?.map_err(Error::Password)?;
        self.set_password(realm, &record.user.id, new.password, new.temporary, ip).await
    }

    /// Creates the service account of a client within a transaction.
    pub(crate) fn service_account_of(client: &ClientUuid, client_id: &str, now: UnixMs) -> User {
        User {
            id: UserId::random(),
            username: fold::lower(&format!("{SERVICE_ACCOUNT}{client_id}")),
            enabled: true,
            created_timestamp: now.0,
            service_account_client: Some(client.clone()),
            ..User::default()
        }
    }

    /// Refuses a user name or address that another user than `own` has; when both are taken the address is named.
    ///
    /// # Errors
    /// [`Error::Conflict`] (`email`, `username`).
    pub async fn is_free(
        &self,
        realm: &RealmView,
        given: &MultiAttributes,
        own: Option<&UserId>,
    ) -> Result<(), Error> {
        names::are_free(&self.store, realm, given, own).await
    }

    /// Two requests at once may both have found a name free: the store decides, this says which it was.
    async fn named_conflict<T>(
        &self,
        realm: &RealmView,
        written: Result<T, keyraft_store::Error>,
        user: &User,
    ) -> Result<T, Error> {
        match written {
            Err(keyraft_store::Error::Conflict { .. }) => {
                self.is_free(realm, &user_profile::values_of(user), Some(&user.id)).await?;
                Err(Error::Conflict { what: "user", name: user.username.clone() })
            }
            other => Ok(other?),
        }
    }

    /// The credentials in a representation: passwords checked and hashed, hashes as they come.
    async fn new_credentials(
        &self,
        realm: &RealmView,
        user: &User,
        given: &Rest,
        now: UnixMs,
        ip: &str,
    ) -> Result<Vec<NewCredential>, Error> {
        let policy = PasswordPolicy::of(realm.realm.password_policy.as_deref());
        let mut new = Vec::new();
        for given in objects(given, "credentials") {
            let given = &mut given.clone();
            crate::import::credentials::renew(given);
            // Keycloak looks at the switch of what is called a password alone.
            let temporary = flag(given, "temporary") == Some(true) && text(given, "type") == Some(PASSWORD);
            let hashed = (text(given, "secretData"), text(given, "credentialData"));
            let credential = match (text(given, "value"), hashed) {
                (Some(password), _) => {
                    let password = Secret::new(password);
                    check_new(&policy, user, &password).await.map_err(Error::Password)?;
                    self.new_password(realm, password, now, ip).await?
                }
                (None, (Some(secret_data), Some(credential_data))) => Credential {
                    id: keyraft_model::CredentialId::random(),
                    kind: text(given, "type").unwrap_or(PASSWORD).to_owned(),
                    user_label: text(given, "userLabel").map(str::to_owned),
                    created_date: given.get("createdDate").and_then(Value::as_i64).unwrap_or(now.0),
                    secret_data: secret_data.to_owned(),
                    credential_data: credential_data.to_owned(),
                    ..Credential::default()
                },
                _ => return Err(invalid("credentials", "No password provided")),
            };
            new.push(NewCredential { credential, temporary });
        }
        Ok(new)
    }
}

/// The groups that a new user joins: the realm's and those that his representation names by path.
fn joined(realm: &RealmView, given: &Rest, actor: &Actor) -> Result<Vec<GroupId>, Error> {
    let mut groups = realm.realm.default_groups.clone();
    for path in texts(given, "groups").unwrap_or_default() {
        let sentence = || format!("Unable to find group specified by path: {path}");
        let group = realm.groups.find_by_path(&path).ok_or_else(|| invalid("groups", sentence()))?;
        if !may_join(realm, &group.id, actor) {
            return Err(Error::Denied("the group carries more authority than its giver has"));
        }
        if !groups.contains(&group.id) {
            groups.push(group.id.clone());
        }
    }
    Ok(groups)
}

/// What the attributes of a user become under a representation.
async fn judged(
    on: &impl Source,
    realm: &RealmView,
    record: &UserRecord,
    given: &Rest,
    actor: &Actor,
) -> Result<MultiAttributes, Error> {
    let stored = user_profile::values_of(&record.user);
    let attributes = given_attributes(given, Some(&stored));
    names::are_free(on, realm, &attributes, Some(&record.user.id)).await?;
    let values = check(realm, &attributes, Some((&record.user, &stored)))?;
    let changes_access = ["username", "email"].iter().any(|name| values.get(*name) != stored.get(*name))
        || objects(given, "credentials").next().is_some()
        || flag(given, "enabled").is_some_and(|enabled| enabled != record.user.enabled)
        || (unlinks(given) && federation::link(&record.user).is_some());
    if changes_access {
        actor.require_permissions_of_user(realm, record)?;
    }
    keep_enabled(realm, &record.user, given)?;
    Ok(values)
}

/// Whether a representation makes the user a local one: its `federationLink` is blank.
fn unlinks(given: &Rest) -> bool {
    text(given, "federationLink").is_some_and(|link| link.trim().is_empty())
}

/// Protects the stored `enabled` from a read-modify-write.
///
/// A user whose organization or federation provider is disabled is shown with `enabled: false`. Storing that would keep
/// the user disabled after the cause is gone, and ignoring it would drop a deliberate change. So it is refused, as Keycloak
/// refuses it, unless it is the only field and thus cannot have come from a read.
fn keep_enabled(realm: &RealmView, stored: &User, given: &Rest) -> Result<(), Error> {
    let is_ambiguous = stored.enabled
        && flag(given, "enabled") == Some(false)
        && given.iter().any(|(name, value)| name != "enabled" && !value.is_null());
    match eligibility::check_account(realm, stored) {
        Err(cause) if is_ambiguous => Err(invalid(
            "enabled",
            format!("The user is shown as disabled because {cause}. Leave out 'enabled', or send it alone."),
        )),
        _ => Ok(()),
    }
}

/// Lays over a user what a representation says; `actions` are its required actions.
fn change(user: &mut User, values: MultiAttributes, given: &Rest, actions: Option<&[String]>) {
    user_profile::set_values(user, values);
    user.email_verified = flag(given, "emailVerified").unwrap_or(user.email_verified);
    if let Some(actions) = actions {
        user.required_actions = actions.to_vec();
    }
    if unlinks(given) {
        user.federation_link = None;
    }
    if let Some(enabled) = flag(given, "enabled") {
        user.enabled = enabled;
        if enabled {
            user.attributes.shift_remove("disabledReason");
        }
    }
}

fn check(
    realm: &RealmView,
    given: &MultiAttributes,
    stored: Option<(&User, &MultiAttributes)>,
) -> Result<MultiAttributes, Error> {
    let is_person = stored.is_none_or(|(user, _)| user.service_account_client.is_none());
    let email_as_username = realm.realm.registration_email_as_username && is_person;
    let change = Change {
        editor: Editor::Admin,
        stored: stored.map(|(_, values)| values),
        given,
        // The name goes with the address, or the old address would go on signing in.
        username_editable: realm.realm.edit_username_allowed || email_as_username,
        email_as_username,
        scopes: &[],
    };
    realm.profile().check(&change).map_err(Error::Profile)
}

/// The attributes that a representation means: its own if it has them, else the stored ones, and over them
/// the members that every user has.
fn given_attributes(given: &Rest, stored: Option<&MultiAttributes>) -> MultiAttributes {
    let own = crate::overlay::multi_attributes(given, "attributes");
    let mut attributes = match (own, stored) {
        (Some(mut own), Some(stored)) => {
            if !own.contains_key("username") {
                own.extend(stored.get("username").map(|name| ("username".to_owned(), name.clone())));
            }
            own
        }
        (Some(own), None) => own,
        (None, stored) => stored.cloned().unwrap_or_default(),
    };
    for name in ROOT {
        if let Some(value) = text(given, name) {
            // A name of blanks alone is none.
            let is_none = matches!(name, "firstName" | "lastName") && value.trim_matches(' ').is_empty();
            attributes.insert(name.to_owned(), vec![if is_none { String::new() } else { value.to_owned() }]);
        }
    }
    attributes
}

/// Required actions that the realm knows; Keycloak drops others without a word.
fn known_actions(realm: &RealmView, wanted: Vec<String>) -> Vec<String> {
    let mut known: Vec<String> = Vec::new();
    for action in wanted {
        if realm.required_actions.iter().any(|registered| registered.alias == action)
            && !known.contains(&action)
        {
            known.push(action);
        }
    }
    known
}

fn add_temporary(user: &mut User, new: &[NewCredential]) {
    let temporary = new.iter().any(|new| new.temporary);
    if temporary && !user.required_actions.iter().any(|action| action == UPDATE_PASSWORD) {
        user.required_actions.push(UPDATE_PASSWORD.to_owned());
    }
}
