//! Users and their credentials.

use keyraft_core::{
    RealmView, UserRecord,
    auth::eligibility,
    identity::actor::{Actor, Resource},
};
use keyraft_model::{Credential, User};
use keyraft_realm::{admin_roles::Permission, federation, user_profile::Editor};
use serde_json::{Value, json};

use super::{JsonFields, put, put_some};

/// The attributes that the brief form of a federated user has.
const BRIEF_ATTRIBUTES: [&str; 3] = ["LDAP_ID", "LDAP_ENTRY_DN", "KERBEROS_PRINCIPAL"];

/// Returns Keycloak's `UserRepresentation`, without `access`.
///
/// `totp` is whether the user has an OTP credential, or `None` for the brief form. `enabled` is also false while the
/// user's organization or federation provider is disabled.
pub(crate) fn user(realm: &RealmView, user: &User, totp: Option<bool>) -> JsonFields {
    let profile = realm.profile_of(user);
    let mut output = JsonFields::new();
    let visible = |name: &str| profile.may_view(name, Editor::Admin);
    put(&mut output, "id", user.id.as_str());
    put(&mut output, "username", user.username.as_str());
    put_some(&mut output, "firstName", user.first_name.clone().filter(|_| visible("firstName")));
    put_some(&mut output, "lastName", user.last_name.clone().filter(|_| visible("lastName")));
    put_some(&mut output, "email", user.email.clone().filter(|_| visible("email")));
    put(&mut output, "emailVerified", user.email_verified);
    if totp.is_some() || user.federation_link.is_some() {
        let mut attributes = profile.visible(user, Editor::Admin);
        attributes.retain(|name, _| totp.is_some() || BRIEF_ATTRIBUTES.contains(&name.as_str()));
        put_some(&mut output, "attributes", (!attributes.is_empty()).then(|| json!(attributes)));
    }
    put(&mut output, "enabled", eligibility::check_account(realm, user).is_ok());
    put_some(&mut output, "origin", user.federation_link.clone());
    put(&mut output, "createdTimestamp", user.created_timestamp);
    put_some(&mut output, "totp", totp);
    put_some(&mut output, "federationLink", user.federation_link.clone());
    if totp.is_some() {
        put(&mut output, "disableableCredentialTypes", json!([]));
        put(&mut output, "requiredActions", json!(user.required_actions));
        put(&mut output, "notBefore", user.not_before);
    }
    output
}

/// Returns the `access` field: the caller's permissions on a user.
pub(crate) fn access(realm: &RealmView, record: &UserRecord, actor: &Actor) -> Value {
    let may = |permission| actor.may(realm, permission, Resource::UserRecord(record));
    json!({
        "manageGroupMembership": may(Permission::ManageGroupMembership),
        "resetPassword": may(Permission::ResetPassword),
        "view": may(Permission::ViewUsers),
        "mapRoles": may(Permission::MapRoles),
        "impersonate": may(Permission::Impersonate),
        "manage": may(Permission::ManageUsers),
    })
}

/// Returns Keycloak's `CredentialRepresentation`, with the credential's metadata but never its secret.
pub(crate) fn credential(credential: &Credential) -> JsonFields {
    let mut output = JsonFields::new();
    let link =
        credential.extra.get(federation::CREDENTIAL_LINK).filter(|_| credential.credential_data.is_empty());
    put_some(&mut output, "id", link.is_none().then(|| credential.id.to_string()));
    put(&mut output, "type", credential.kind.as_str());
    put_some(&mut output, "userLabel", credential.user_label.clone());
    put(&mut output, "createdDate", credential.created_date);
    put_some(
        &mut output,
        "credentialData",
        Some(credential.credential_data.clone()).filter(|data| !data.is_empty()),
    );
    put_some(&mut output, federation::CREDENTIAL_LINK, link.cloned());
    output
}
