//! Keycloak's `OrganizationRepresentation`.

use keyraft_model::{
    Domain, GroupId, IdentityProvider, JsonObject, MultiAttributes, Organization, OrganizationId, User,
};
use serde::{Serialize, Serializer};

use super::{group::GroupRepresentation, without_internal_fields};

/// The fields that list other entities. The admin API changes them through endpoints of their own.
///
/// Every other field is stored with the organization: none is derived.
pub const RELATIONS: &[&str] = &["members", "identityProviders", "groups"];

/// An organization in a response, an admin event or an export.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OrganizationRepresentation<'a> {
    id: &'a OrganizationId,
    name: &'a str,
    alias: &'a str,
    enabled: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    redirect_url: Option<&'a str>,
    /// The attributes, except in the brief form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attributes: Option<&'a MultiAttributes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    domains: Option<&'a [Domain]>,
    #[serde(flatten)]
    extra: JsonObject,
    /// The members, in an export with users.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<ExportedMember<'a>>,
    /// The linked identity providers, in an export.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub identity_providers: Vec<ExportedProviderLink<'a>>,
    /// The top-level groups, in an export.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<GroupRepresentation<'a>>,
}

impl<'a> OrganizationRepresentation<'a> {
    /// Returns the fields that every form has.
    pub fn brief(organization: &'a Organization) -> Self {
        Self {
            id: &organization.id,
            name: &organization.name,
            alias: &organization.alias,
            enabled: organization.enabled,
            description: organization.description.as_deref(),
            redirect_url: organization.redirect_url.as_deref(),
            attributes: None,
            domains: (!organization.domains.is_empty()).then_some(organization.domains.as_slice()),
            extra: JsonObject::new(),
            members: Vec::new(),
            identity_providers: Vec::new(),
            groups: Vec::new(),
        }
    }

    /// Returns the form of a realm file, with empty [`RELATIONS`].
    pub fn exported(organization: &'a Organization) -> Self {
        Self {
            attributes: Some(&organization.attributes),
            extra: without_internal_fields(organization.extra.clone()),
            ..Self::brief(organization)
        }
    }
}

/// A member of an organization in a realm file.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExportedMember<'a> {
    /// The name of a user of the same file.
    pub username: &'a str,
    /// Whether the organization manages the user.
    pub membership_type: MembershipType,
    /// The member's groups in this organization.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<&'a GroupId>,
}

/// An organization's identity provider in a realm file. The configuration is in the realm's list of providers.
#[derive(Debug, Serialize)]
pub struct ExportedProviderLink<'a> {
    alias: &'a str,
    enabled: bool,
    config: JsonObject,
}

impl<'a> From<&'a IdentityProvider> for ExportedProviderLink<'a> {
    fn from(provider: &'a IdentityProvider) -> Self {
        Self { alias: &provider.alias, enabled: provider.is_enabled(), config: JsonObject::new() }
    }
}

/// The way in which a user belongs to an organization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipType {
    /// The user exists only for the organization.
    Managed,
    /// The user is independent of the organization and outlives it.
    Unmanaged,
}

impl MembershipType {
    /// Both types.
    pub const ALL: [Self; 2] = [Self::Managed, Self::Unmanaged];

    /// Returns the type of a member's membership.
    pub fn of_member(user: &User, organization_id: &OrganizationId) -> Self {
        let is_managed = user.membership(organization_id).is_some_and(|membership| membership.managed);
        if is_managed { Self::Managed } else { Self::Unmanaged }
    }

    /// Returns Keycloak's name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Managed => "MANAGED",
            Self::Unmanaged => "UNMANAGED",
        }
    }
}

impl Serialize for MembershipType {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}
