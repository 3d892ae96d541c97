//! An organization: the users of one company or team within a realm.

use serde::{Deserialize, Serialize};

use crate::{InvitationId, JsonObject, MultiAttributes, OrganizationId, UnixMs};

/// An organization, as Keycloak's `OrganizationRepresentation` without its related entities.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Organization {
    /// Its id.
    pub id: OrganizationId,
    /// Unique in the realm.
    pub name: String,
    /// Its name in scopes and tokens. It is unique in the realm and never changes.
    pub alias: String,
    /// Whether it is enabled.
    pub enabled: bool,
    /// Its description.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The URL that members are redirected to after joining.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect_url: Option<String>,
    /// Custom attributes, which its members' tokens may carry.
    pub attributes: MultiAttributes,
    /// Its email domains, sorted by name. Each belongs to one organization of the realm.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub domains: Vec<Domain>,
    /// Unknown fields, kept for export.
    #[serde(flatten)]
    pub extra: JsonObject,
}

/// An email domain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Domain {
    /// In lower case.
    pub name: String,
    /// Whether the organization's ownership of it has been verified.
    pub verified: bool,
}

/// A user's membership in an organization.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The organization.
    pub id: OrganizationId,
    /// Whether the user is managed: their account is deleted when they leave the organization or it is deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub managed: bool,
}

/// A pending invitation to an organization.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Invitation {
    /// Its id.
    pub id: InvitationId,
    /// The organization.
    pub organization: OrganizationId,
    /// The invited email address in lower case. The invitation is valid only for it.
    pub email: String,
    /// The invitee's first name, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_name: Option<String>,
    /// The invitee's last name, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_name: Option<String>,
    /// The time at which it was sent.
    pub sent: UnixMs,
    /// The time at which it expires.
    pub expires: UnixMs,
}

impl Invitation {
    /// Whether it is too late to accept it.
    pub fn is_expired(&self, now: UnixMs) -> bool {
        now >= self.expires
    }
}
