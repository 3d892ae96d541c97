//! Users and their credentials.

use keyraft_core::{
    RealmView,
    actor::{Actor, Permission},
    eligibility,
    user_profile::Editor,
};
use keyraft_model::{Credential, User};
use serde_json::{Value, json};

use super::{Members, put, put_some};

/// Returns Keycloak's `UserRepresentation`, without `access`.
///
/// `totp` is whether the user has an OTP credential, or `None` for the brief form. `enabled` is also false while the
/// user's organization or federation provider is disabled.
pub(crate) fn user(realm: &RealmView, user: &User, totp: Option<bool>) -> Members {
    let profile = realm.profile();
    let mut shown = Members::new();
    let visible = |name: &str| profile.may_view(name, Editor::Admin);
    put(&mut shown, "id", user.id.as_str());
    put(&mut shown, "username", user.username.as_str());
    put_some(&mut shown, "firstName", user.first_name.clone().filter(|_| visible("firstName")));
    put_some(&mut shown, "lastName", user.last_name.clone().filter(|_| visible("lastName")));
    put_some(&mut shown, "email", user.email.clone().filter(|_| visible("email")));
    put(&mut shown, "emailVerified", user.email_verified);
    if totp.is_some() {
        let attributes = profile.visible(user, Editor::Admin);
        put_some(&mut shown, "attributes", (!attributes.is_empty()).then(|| json!(attributes)));
    }
    put(&mut shown, "enabled", eligibility::check_account(realm, user).is_ok());
    put(&mut shown, "createdTimestamp", user.created_timestamp);
    if let Some(totp) = totp {
        put(&mut shown, "totp", totp);
        put_some(&mut shown, "federationLink", user.federation_link.clone());
        put(&mut shown, "disableableCredentialTypes", json!([]));
        put(&mut shown, "requiredActions", json!(user.required_actions));
        put(&mut shown, "notBefore", user.not_before);
    }
    shown
}

/// Returns the `access` field: the caller's permissions on a user.
pub(crate) fn access(by: &Actor) -> Value {
    let manage = by.has(Permission::ManageUsers);
    json!({
        "manageGroupMembership": manage,
        "resetPassword": manage,
        "view": by.has(Permission::ViewUsers),
        "mapRoles": manage,
        "impersonate": by.has(Permission::Impersonate),
        "manage": manage,
    })
}

/// Returns Keycloak's `CredentialRepresentation`, with the credential's metadata but never its secret.
pub(crate) fn credential(credential: &Credential) -> Members {
    let mut shown = Members::new();
    put(&mut shown, "id", credential.id.as_str());
    put(&mut shown, "type", credential.kind.as_str());
    put_some(&mut shown, "userLabel", credential.user_label.clone());
    put(&mut shown, "createdDate", credential.created_date);
    put_some(
        &mut shown,
        "credentialData",
        Some(credential.credential_data.clone()).filter(|data| !data.is_empty()),
    );
    shown
}
