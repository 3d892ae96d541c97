//! User events and admin events, in Keycloak's format.

use serde::{Deserialize, Serialize};

use crate::{Attributes, ClientUuid, RealmId, RecordedEventType, UnixMs, UserId};

/// A user event, such as a login, as Keycloak's `EventRepresentation`.
///
/// `error` is the name of an [`EventError`](crate::EventError), or a sentence for a failure that has no code.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are Keycloak's EventRepresentation members by name")]
pub struct Event {
    pub time: UnixMs,
    #[serde(rename = "type")]
    pub kind: RecordedEventType,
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
    /// The id of a failure's request, which its error page shows. It is stored, but not part of Keycloak's format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_id: Option<String>,
}

impl Event {
    /// Returns the usernames and email addresses that the user entered or an identity provider sent.
    pub fn entered_names(&self) -> impl Iterator<Item = &str> {
        let details = ["username", "identity_provider_identity", "email"].into_iter();
        details.filter_map(|name| Some(self.details.get(name)?.trim())).filter(|name| !name.is_empty())
    }
}

/// A change by an administrator, as Keycloak's `AdminEventRepresentation`.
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
    /// The path below the realm's admin URL; `None` for the realm itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_path: Option<String>,
    /// The request body as JSON without secrets, if the realm stores event details.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub representation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    #[serde(skip_serializing_if = "Attributes::is_empty")]
    pub details: Attributes,
}

/// The administrator who made a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are Keycloak's AuthDetailsRepresentation members by name")]
pub struct AuthDetails {
    pub realm_id: RealmId,
    /// The id of the client that their token was issued to.
    pub client_id: ClientUuid,
    pub user_id: UserId,
    pub ip_address: String,
}
