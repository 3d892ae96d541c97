//! Applies a JSON Merge Patch to a user.

use keyraft_model::{Rest, User};
use serde_json::{Value, json};

use crate::{
    Core, Error, RealmView, UserRecord,
    actor::Actor,
    merge_patch::{fields, merge, removed, require_kept},
    user_profile::{self, ROOT},
};

impl Core {
    /// Applies a JSON Merge Patch (RFC 7396) to a user as stored when the transaction runs.
    ///
    /// # Errors
    /// As [`Core::update_user`].
    pub async fn patch_user(
        &self,
        realm: &RealmView,
        record: &UserRecord,
        patch: &Rest,
        actor: &Actor,
        ip: &str,
    ) -> Result<(), Error> {
        require_kept(patch, "username")?;
        self.update_user_with(realm, record, &|stored| as_update(stored, patch), actor, ip).await
    }
}

/// The representation whose update has the effect of the patch.
fn as_update(stored: &User, patch: &Rest) -> Result<Rest, Error> {
    let mut update = patch.clone();
    update.retain(|_, value| !value.is_null());
    for name in removed(patch) {
        let empty = match name {
            "firstName" | "lastName" | "email" | "federationLink" => json!(""),
            "enabled" | "emailVerified" => json!(false),
            "requiredActions" => json!([]),
            _ => continue,
        };
        update.insert(name.to_owned(), empty);
    }
    // An update that has `attributes` replaces the whole profile, including the names and the email address.
    if let Some(changes) = patch.get("attributes") {
        let mut profile = fields(&user_profile::values_of(stored))?;
        match changes {
            Value::Object(changes) => merge(&mut profile, changes),
            _ => profile.retain(|name, _| ROOT.contains(&name.as_str())),
        }
        update.insert("attributes".to_owned(), profile.into());
    }
    Ok(update)
}
