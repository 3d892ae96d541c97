//! Applies a JSON Merge Patch to a realm's settings.
//!
//! An update resets some settings that it omits and replaces others as a group, so the patch is completed with their
//! stored values.

use keyraft_core::{
    Error, RealmView,
    identity::actor::{Actor, AdminResource},
};
use keyraft_macros::checked_operations;
use keyraft_model::{JsonObject, OperationType, Realm, ResourceType, WebAuthnPolicy, realm_attribute};
use keyraft_realm::{
    admin_roles::Permission,
    representation::{
        input::Input,
        merge_patch::{difference, fields, merge, removed, require_kept, without},
    },
    settings::realm::default_settings,
};
use serde_json::{Value, json};

use super::{
    RealmInput, RealmPatch,
    settings::{UNMERGED_FIELDS, changed},
};
use crate::Administration;

/// The fields that an update derives from the attribute of the same name unless they are given.
const BACKED_BY_ATTRIBUTES: [&str; 6] = [
    realm_attribute::DEVICE_CODE_LIFESPAN,
    realm_attribute::DEVICE_POLLING_INTERVAL,
    realm_attribute::CLIENT_SESSION_IDLE_TIMEOUT,
    realm_attribute::CLIENT_SESSION_MAX_LIFESPAN,
    realm_attribute::CLIENT_OFFLINE_SESSION_IDLE_TIMEOUT,
    realm_attribute::CLIENT_OFFLINE_SESSION_MAX_LIFESPAN,
];

/// The prefixes of the fields that an update takes as a group.
const POLICIES: [&str; 2] = ["otpPolicy", WebAuthnPolicy::FIELD_PREFIX];

/// The one map that an update merges.
const HEADERS: &str = "browserSecurityHeaders";

#[checked_operations]
impl Administration<'_> {
    /// Applies a JSON Merge Patch (RFC 7396) to a realm's settings as stored when the transaction runs.
    ///
    /// # Errors
    /// As [`Administration::update_realm`].
    pub async fn patch_realm(
        &self,
        actor: &Actor,
        view: &RealmView,
        patch: &RealmPatch,
    ) -> Result<(), Error> {
        actor.require(view, Permission::ManageRealm, AdminResource::Realm)?;
        let RealmPatch(patch) = patch;
        require_kept(patch, "realm")?;
        let input = RealmInput::from_stored(as_update(&view.settings, patch)?)?;
        let audit =
            actor.audit(view, OperationType::Update, ResourceType::Realm, "").patch(RealmInput::CLASS, patch);
        self.update_settings_with(actor, &audit, view, &input, &|stored| patched(stored, patch)).await
    }
}

fn patched(stored: &Realm, patch: &JsonObject) -> Result<Realm, Error> {
    let update = as_update(stored, patch)?;
    let input = RealmInput::from_stored(update.clone())?;
    let gone = removed(patch).filter(|name| !update.contains_key(*name) && !UNMERGED_FIELDS.contains(name));
    let mut realm = changed(&without(stored, &gone.collect::<Vec<_>>())?, &input)?;
    // An update also copies fields that the patch does not name to attributes.
    let is_wanted = |name: &str| update["attributes"].get(name).is_some() || patch.contains_key(name);
    realm.attributes.retain(|name, _| !BACKED_BY_ATTRIBUTES.contains(&name.as_str()) || is_wanted(name));
    realm.attributes.retain(|name, _| !name.starts_with(super::settings::OWN_PREFIX) || is_wanted(name));
    Ok(realm)
}

/// The representation whose update has the effect of the patch, except for removing fields that have no default.
fn as_update(stored: &Realm, patch: &JsonObject) -> Result<JsonObject, Error> {
    let mut before = fields(stored)?;
    // Masked, so that a patch cannot redirect the stored secrets to another mail server.
    for secret in Realm::SMTP_SECRETS {
        if let Some(Value::String(value)) =
            before.get_mut("smtpServer").and_then(|server| server.get_mut(secret))
        {
            keyraft_model::secrets::mask(value);
        }
    }
    let mut wanted = before.clone();
    merge(&mut wanted, patch);
    for name in removed(patch) {
        let default = match name {
            "passwordPolicy" => Some(json!("")),
            "defaultGroups" => Some(json!([])),
            _ => default_settings().get(name).cloned(),
        };
        wanted.extend(default.map(|default| (name.to_owned(), default)));
    }
    if let (Some(Value::Object(old)), Some(Value::Object(new))) =
        (before.get(HEADERS), wanted.get_mut(HEADERS))
    {
        *new = difference(old, new);
    }
    let patches = |prefix: &str| patch.keys().any(|name| name.starts_with(prefix));
    // As in Keycloak, the two device settings cannot be set through their attributes.
    let patches_attribute = |name: &str| {
        name.starts_with("client") && patch.get("attributes").is_some_and(|map| map.get(name).is_some())
    };
    wanted.retain(|name, _| {
        patch.contains_key(name)
            || name == "attributes"
            || POLICIES.iter().any(|prefix| name.starts_with(prefix) && patches(prefix))
            || (BACKED_BY_ATTRIBUTES.contains(&name.as_str()) && !patches_attribute(name))
    });
    Ok(wanted)
}
