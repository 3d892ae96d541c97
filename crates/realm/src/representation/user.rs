//! Keycloak's `UserRepresentation`.

use keyraft_model::{FederatedIdentity, JsonObject, MultiAttributes, UnixMs, User, UserId};
use serde::Serialize;
use serde_json::Value;

use super::{organization::MembershipType, role::ClientRoleNames, without_internal_fields};

/// The fields that follow from a user's credentials, federation provider and URL, or from the caller's permissions.
pub const DERIVED: &[&str] =
    &["origin", "totp", "disableableCredentialTypes", "userProfileMetadata", "access", "self"];

/// The part of [`DERIVED`] that describes what the caller may do, not the user.
pub const CALLER_SPECIFIC: &[&str] = &["userProfileMetadata", "access"];

/// A user in a response or an export.
///
/// `Details` is [`AdminUserDetails`] or [`ExportedUserDetails`]. They are separate types because their field orders
/// differ, and so that a response has no field for credentials.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "the fields are Keycloak's by name")]
pub struct UserRepresentation<'a, Details> {
    pub id: &'a UserId,
    pub username: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<&'a str>,
    pub email_verified: bool,
    #[serde(skip_serializing_if = "MultiAttributes::is_empty")]
    pub attributes: MultiAttributes,
    pub enabled: bool,
    #[serde(flatten)]
    pub details: Details,
}

/// A user as the admin API shows them.
pub type AdminUserRepresentation<'a> = UserRepresentation<'a, AdminUserDetails<'a>>;

impl<'a, Details> UserRepresentation<'a, Details> {
    fn new(user: &'a User, details: Details) -> Self {
        Self {
            id: &user.id,
            username: &user.username,
            first_name: user.first_name.as_deref(),
            last_name: user.last_name.as_deref(),
            email: user.email.as_deref(),
            email_verified: user.email_verified,
            attributes: MultiAttributes::default(),
            enabled: user.enabled,
            details,
        }
    }
}

impl<'a> UserRepresentation<'a, AdminUserDetails<'a>> {
    /// Returns the admin API's form, without attributes: the user profile decides which are visible.
    ///
    /// `totp` is whether the user has an OTP credential, or `None` for the brief form.
    pub fn for_admin(user: &'a User, totp: Option<bool>) -> Self {
        let is_full = totp.is_some();
        let details = AdminUserDetails {
            origin: user.federation_link.as_deref(),
            created_timestamp: user.created_timestamp,
            totp,
            federation_link: user.federation_link.as_deref(),
            disableable_credential_types: is_full.then(Vec::new),
            required_actions: is_full.then_some(user.required_actions.as_slice()),
            not_before: is_full.then_some(user.not_before),
            ..AdminUserDetails::default()
        };
        Self::new(user, details)
    }
}

impl<'a> UserRepresentation<'a, ExportedUserDetails<'a>> {
    /// Returns the form of a realm file, with the fields that are stored in the user's own row.
    pub fn exported(user: &'a User) -> Self {
        let mut details = ExportedUserDetails {
            created_timestamp: user.created_timestamp,
            required_actions: &user.required_actions,
            not_before: user.not_before,
            federation_link: user.federation_link.as_deref(),
            extra: without_internal_fields(user.extra.clone()),
            ..ExportedUserDetails::default()
        };
        let mut attributes = user
            .with_exported_blocker()
            .map_or_else(|| user.attributes.clone(), |blocked| blocked.attributes);
        if let Some((name, email)) = user.typed_email_attribute() {
            let target = if attributes.is_empty() { &mut details.attributes } else { &mut attributes };
            target.insert(name.to_owned(), vec![email.to_owned()]);
        }
        Self { attributes, ..Self::new(user, details) }
    }
}

/// The rest of a user in a response.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AdminUserDetails<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    origin: Option<&'a str>,
    created_timestamp: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    totp: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    federation_link: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    disableable_credential_types: Option<Vec<&'a str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    required_actions: Option<&'a [String]>,
    /// The links to identity providers, for a single user of a realm that has providers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub federated_identities: Option<Vec<FederatedIdentity>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    not_before: Option<i64>,
    /// The description of the attributes, on request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_profile_metadata: Option<Value>,
    /// The caller's permissions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<UserAccess>,
    /// The field that Keycloak's `MemberRepresentation` adds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership_type: Option<MembershipType>,
    /// The time of the last sign-in in Unix milliseconds, on request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_sign_in_timestamp: Option<i64>,
}

/// A caller's permissions on a user.
#[derive(Debug, Serialize)]
#[serde(untagged)]
#[expect(missing_docs, reason = "the fields are Keycloak's by name")]
pub enum UserAccess {
    /// For a user in a list.
    Brief { manage: bool },
    /// For a single user.
    #[serde(rename_all = "camelCase")]
    Full {
        manage_group_membership: bool,
        reset_password: bool,
        view: bool,
        map_roles: bool,
        impersonate: bool,
        manage: bool,
    },
}

/// The rest of a user in a realm file.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExportedUserDetails<'a> {
    created_timestamp: i64,
    required_actions: &'a [String],
    not_before: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    federation_link: Option<&'a str>,
    #[serde(flatten)]
    extra: JsonObject,
    /// The position of `attributes` in a file when the record of a typed email address is the only one.
    #[serde(skip_serializing_if = "MultiAttributes::is_empty")]
    attributes: MultiAttributes,
    /// The `clientId` of the client whose service account this is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_client_id: Option<&'a str>,
    /// Whether the user has an OTP credential.
    pub totp: bool,
    /// The credentials with their secrets, by priority.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Vec<Value>>,
    disableable_credential_types: Vec<&'a str>,
    /// The directly assigned realm roles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub realm_roles: Vec<&'a str>,
    /// The directly assigned client roles.
    #[serde(skip_serializing_if = "ClientRoleNames::is_empty")]
    pub client_roles: ClientRoleNames<'a>,
    /// The consents, one for each client.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub client_consents: Vec<ExportedConsent<'a>>,
    /// The paths of the user's realm groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<&'a str>>,
}

/// Keycloak's `UserConsentRepresentation`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "the fields are Keycloak's by name")]
pub struct ExportedConsent<'a> {
    pub client_id: &'a str,
    pub granted_client_scopes: Vec<String>,
    pub created_date: UnixMs,
    pub last_updated_date: UnixMs,
}
