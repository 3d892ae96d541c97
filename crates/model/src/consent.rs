//! A consent: the client scopes that a user has granted to a client.

use serde::{Deserialize, Serialize};

use crate::{ClientUuid, ScopeId, UnixMs};

/// A user's consent for one client. Without one, the user is prompted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Consent {
    /// The client.
    pub client: ClientUuid,
    /// The client scopes that were granted.
    pub scopes: Vec<ScopeId>,
    /// The time at which it was first granted.
    pub created: UnixMs,
    /// The time at which scopes were last added.
    pub updated: UnixMs,
}
