//! Events: what happened to a user, in Keycloak's words.

use serde::{Deserialize, Serialize};

use crate::{Attributes, ClientUuid, RealmId, UnixMs, UserId};

/// Something that happened at a door of a realm, as Keycloak's `EventRepresentation`.
///
/// `kind` is the name of an [`EventType`](crate::EventType), and `error` is Keycloak's error code.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are Keycloak's EventRepresentation members by name")]
pub struct Event {
    pub time: UnixMs,
    #[serde(rename = "type")]
    pub kind: String,
    pub realm_id: RealmId,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ip_address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    pub details: Attributes,
}

/// Something that an administrator changed, as Keycloak's `AdminEventRepresentation`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are Keycloak's AdminEventRepresentation members by name")]
pub struct AdminEvent {
    pub id: String,
    pub time: UnixMs,
    pub realm_id: RealmId,
    pub auth_details: AuthDetails,
    /// `CREATE`, `UPDATE`, `DELETE` or `ACTION`.
    pub operation_type: String,
    pub resource_type: String,
    /// Below the realm's address; none for the realm itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_path: Option<String>,
    /// What was sent, as JSON without its secrets, where the realm keeps details.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub representation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    #[serde(skip_serializing_if = "Attributes::is_empty")]
    pub details: Attributes,
}

/// Who made a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are Keycloak's AuthDetailsRepresentation members by name")]
pub struct AuthDetails {
    pub realm_id: RealmId,
    /// The row of the client that he asked through.
    pub client_id: ClientUuid,
    pub user_id: UserId,
    pub ip_address: String,
}
