//! The entities of authorization services: resource servers with their resources, scopes, policies and tickets.
//!
//! Entities refer to each other by id. This is their stored form; Keycloak's representations, which use names and a
//! string `config`, are converted to and from it.

mod policy;

use serde::{Deserialize, Serialize};

pub use self::policy::{GroupRef, Logic, Policy, Requirement, Rule, TimeRule};
use crate::{AuthzScopeId, ClientUuid, MultiAttributes, PolicyId, ResourceId, TicketId, UnixMs, UserId};

/// The authorization settings of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceServer {
    /// Its client.
    pub id: ClientUuid,
    /// Whether the client may manage its resources through the protection API.
    pub allow_remote_resource_management: bool,
    /// The decision for a request that no permission covers.
    pub policy_enforcement_mode: EnforcementMode,
    /// How the results of several permissions combine.
    pub decision_strategy: DecisionStrategy,
}

/// Whether a resource server's policies are enforced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum EnforcementMode {
    /// A request that no permission covers is denied.
    #[default]
    Enforcing,
    /// A request that no permission covers is granted.
    Permissive,
    /// Every request is granted.
    Disabled,
}

/// How several results combine into one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum DecisionStrategy {
    /// All must grant.
    #[default]
    Unanimous,
    /// At least one must grant.
    Affirmative,
    /// More must grant than deny.
    Consensus,
}

/// An action on resources, such as `view`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Scope {
    /// Its id.
    pub id: AuthzScopeId,
    /// Its name, unique in the resource server.
    pub name: String,
    /// The name that pages show.
    pub display_name: Option<String>,
    /// The URL of its icon.
    pub icon_uri: Option<String>,
}

/// Something that a resource server protects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Resource {
    /// Its id.
    pub id: ResourceId,
    /// Its name, unique among the resources of its owner.
    pub name: String,
    /// The name that pages show.
    pub display_name: Option<String>,
    /// Its type, which permissions can cover as a whole.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// The URIs or URI patterns at which it is served.
    pub uris: Vec<String>,
    /// The URL of its icon.
    pub icon_uri: Option<String>,
    /// The user who owns it; `None` if the resource server does.
    pub owner: Option<UserId>,
    /// Whether its owner may share it (UMA).
    pub owner_managed_access: bool,
    /// Its attributes.
    pub attributes: MultiAttributes,
    /// The actions on it.
    pub scopes: Vec<AuthzScopeId>,
}

/// A user's request for access to another user's resource, which the owner may have granted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ticket {
    /// Its id.
    pub id: TicketId,
    /// The resource, whose owner decides.
    pub resource: ResourceId,
    /// The scope; `None` for the resource as a whole.
    pub scope: Option<AuthzScopeId>,
    /// The user who asks for access.
    pub requester: UserId,
    /// When access was requested.
    pub created: UnixMs,
    /// When access was granted.
    pub granted: Option<UnixMs>,
    /// The user-managed permission that implements the grant.
    pub policy: Option<PolicyId>,
}

/// An entity of a resource server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is named after its type")]
pub enum AuthorizationEntity {
    Scope(Scope),
    Resource(Resource),
    Policy(Box<Policy>),
    Ticket(Ticket),
}

/// The id of an [`AuthorizationEntity`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "each variant is named after its entity")]
pub enum EntityId {
    Scope(AuthzScopeId),
    Resource(ResourceId),
    Policy(PolicyId),
    Ticket(TicketId),
}

impl AuthorizationEntity {
    /// Returns its id.
    pub fn id(&self) -> EntityId {
        match self {
            Self::Scope(scope) => EntityId::Scope(scope.id.clone()),
            Self::Resource(resource) => EntityId::Resource(resource.id.clone()),
            Self::Policy(policy) => EntityId::Policy(policy.id.clone()),
            Self::Ticket(ticket) => EntityId::Ticket(ticket.id.clone()),
        }
    }
}
