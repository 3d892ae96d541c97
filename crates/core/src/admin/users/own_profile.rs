//! Applies a user's changes to their own profile, as stored when the transaction runs.

use keyraft_model::{MultiAttributes, UserId};
use keyraft_store::users;

use super::names;
use crate::{
    Core, Error, RealmView,
    admin::actor::Actor,
    realm::{
        federation,
        user_profile::{self, Change, Editor, Fault},
    },
};

impl Core {
    /// Updates the caller's own profile. `given` maps the stored attributes to the new ones, and may be called more than
    /// once. A changed email address is no longer verified.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::Profile`], also for any change to a user of a read-only federation provider;
    /// [`Error::Conflict`] (`email`, `username`); [`Error::NotFound`].
    pub async fn update_own_profile(
        &self,
        actor: &Actor,
        realm: &RealmView,
        user: &UserId,
        scopes: &[String],
        update: impl Fn(&MultiAttributes) -> MultiAttributes + Send + Sync,
    ) -> Result<(), Error> {
        actor.require_self(realm, user)?;
        let (of, settings, update) = (&realm.id, &realm.settings, &update);
        self.write(async |tx| {
            let mut found = users::find(&tx, of, user).await?.ok_or(Error::NotFound("user"))?;
            let stored = user_profile::values_of(&found.value);
            let submitted = update(&stored);
            names::are_free(&tx, realm, &submitted, Some(user)).await?;
            let values = realm.profile().check(&Change {
                editor: Editor::User,
                stored: Some(&stored),
                submitted: &submitted,
                username_editable: settings.edit_username_allowed,
                email_as_username: settings.registration_email_as_username,
                scopes,
            });
            let values = values.map_err(Error::Profile)?;
            if federation::is_read_only(realm, &found.value) {
                return unchanged(&stored, &values);
            }
            user_profile::set_own_values(&mut found.value, values);
            users::update(&tx, of, &found.value, found.ver, !settings.duplicate_emails_allowed).await?;
            Ok::<_, Error>(())
        })
        .await
    }
}

/// Reports every attribute that differs as read-only. An empty value is the same as none.
fn unchanged(stored: &MultiAttributes, wanted: &MultiAttributes) -> Result<(), Error> {
    let filled = |of: &MultiAttributes, name: &str| -> Vec<String> {
        of.get(name).into_iter().flatten().filter(|value| !value.is_empty()).cloned().collect()
    };
    let added = wanted.keys().filter(|name| !stored.contains_key(*name));
    let faults: Vec<_> = (stored.keys().chain(added))
        .filter(|name| filled(stored, name) != filled(wanted, name))
        .map(|name| Fault {
            field: name.clone(),
            message: "error-user-attribute-read-only".into(),
            params: Vec::new(),
        })
        .collect();
    if faults.is_empty() { Ok(()) } else { Err(Error::Profile(faults)) }
}
