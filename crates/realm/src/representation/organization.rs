//! Keycloak's `OrganizationRepresentation`.

use keyraft_model::{Domain, IdentityProvider, JsonObject, Organization, OrganizationId, User};
use serde::{Serialize, Serializer};

use super::{
    group::GroupRepresentation,
    input::{Input, List, MultiAttributesInput},
    without_internal_fields,
};

/// The fields that list other entities. The admin API changes them through endpoints of their own.
///
/// Every other field is stored with the organization: none is derived.
pub const RELATIONS: &[&str] = &["members", "identityProviders", "groups"];

crate::representation! {
    /// An organization.
    #[derive(Debug)]
    pub struct OrganizationRepresentation {
        /// The id, which the admin API ignores in a request.
        pub id: Option<String>,
        /// The name, which is required.
        pub name: Option<String>,
        /// The alias (default: the name). It cannot be changed.
        pub alias: Option<String>,
        /// Whether the organization is enabled (default: true).
        pub enabled: Option<bool>,
        /// The description.
        pub description: Option<String>,
        /// The URL that members are sent to after they join.
        pub redirect_url: Option<String>,
        /// All attributes. The brief form has none, and an update without them keeps the stored ones.
        pub attributes: Option<MultiAttributesInput>,
        /// All email domains.
        pub domains: Option<List<DomainRepresentation>>,
        ..extra,
        /// The members, in a realm file with users.
        pub members: Option<List<MemberRepresentation>>,
        /// The linked identity providers, in a realm file.
        pub identity_providers: Option<List<LinkedProvider>>,
        /// The top-level groups, in a realm file.
        pub groups: Option<List<GroupRepresentation>>,
    }
}

impl Input for OrganizationRepresentation {
    const CLASS: &'static str = "OrganizationRepresentation";
}

impl OrganizationRepresentation {
    /// Returns the fields that every response has.
    pub fn brief(organization: &Organization) -> Self {
        Self {
            id: Some(organization.id.to_string()),
            name: Some(organization.name.clone()),
            alias: Some(organization.alias.clone()),
            enabled: Some(organization.enabled),
            description: organization.description.clone(),
            redirect_url: organization.redirect_url.clone(),
            domains: List::from_iter(&organization.domains).non_empty(),
            ..Self::default()
        }
    }

    /// Returns the brief form with attributes.
    pub fn full(organization: &Organization) -> Self {
        Self { attributes: Some(organization.attributes.clone().into()), ..Self::brief(organization) }
    }

    /// Returns the form of a realm file, without its [`RELATIONS`].
    pub fn exported(organization: &Organization) -> Self {
        Self { extra: without_internal_fields(organization.extra.clone()), ..Self::full(organization) }
    }
}

crate::representation! {
    /// An email domain of an organization.
    #[derive(Debug)]
    pub struct DomainRepresentation {
        /// The domain name, which is required.
        pub name: Option<String>,
        /// Whether its ownership is verified (default: false).
        pub verified: Option<bool>,
    }
}

impl From<&Domain> for DomainRepresentation {
    fn from(domain: &Domain) -> Self {
        Self { name: Some(domain.name.clone()), verified: Some(domain.verified) }
    }
}

crate::representation! {
    /// A member of an organization in a realm file.
    pub struct MemberRepresentation {
        /// The name of a user of the same file.
        pub username: Option<String>,
        /// The name of a [`MembershipType`].
        pub membership_type: Option<String>,
        /// The ids of the member's groups in this organization.
        pub groups: Option<List<String>>,
        ..extra,
    }
}

// A request may give a whole user, with credentials.
keyraft_model::redacted_debug!(MemberRepresentation: username);

impl MemberRepresentation {
    /// Whether the organization manages the user.
    pub fn is_managed(&self) -> bool {
        self.membership_type.as_deref() == Some(MembershipType::Managed.as_str())
    }
}

crate::representation! {
    /// An organization's identity provider in a realm file.
    pub struct LinkedProvider {
        /// The alias of one of the realm's providers.
        pub alias: Option<String>,
        /// Whether the provider is enabled.
        pub enabled: Option<bool>,
        /// Empty in an export, and ignored: the configuration is in the realm's list of providers.
        pub config: Option<JsonObject>,
        ..extra,
    }
}

keyraft_model::redacted_debug!(LinkedProvider: alias);

impl From<&IdentityProvider> for LinkedProvider {
    fn from(provider: &IdentityProvider) -> Self {
        Self {
            alias: Some(provider.alias.clone()),
            enabled: Some(provider.is_enabled()),
            config: Some(JsonObject::new()),
            ..Self::default()
        }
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
