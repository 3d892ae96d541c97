//! The facts about a request that policies test.

use std::collections::HashSet;

use keyraft_model::{ClientUuid, GroupId, MultiAttributes, RoleId, ScopeId, UnixMs, UserId};

/// Who asks for access, through which client and when.
#[derive(Clone, Debug, Default)]
pub struct Requester {
    /// The user, who may be a service account.
    pub user: Option<UserId>,
    /// The client whose service account the user is. Such a requester owns the resources of that resource server.
    pub service_account_of: Option<ClientUuid>,
    /// The client through which the request is made.
    pub client: Option<ClientUuid>,
    /// The roles in the token.
    pub token_roles: HashSet<RoleId>,
    /// The user's effective roles as stored.
    pub stored_roles: HashSet<RoleId>,
    /// The paths of the groups that the user is a direct member of.
    pub group_paths: Vec<String>,
    /// The client scopes in the token.
    pub client_scopes: HashSet<ScopeId>,
    /// The token's claims, as Keycloak's identity attributes.
    pub claims: MultiAttributes,
    /// The request's context: Keycloak's `kc.*` attributes and the pushed claims.
    pub context: MultiAttributes,
    /// The time of the request.
    pub now: UnixMs,
}

/// The entities of a realm that policies refer to.
pub trait RealmNames: Sync {
    /// Whether the role exists.
    fn has_role(&self, id: &RoleId) -> bool;
    /// Whether the client scope exists.
    fn has_client_scope(&self, id: &ScopeId) -> bool;
    /// Returns the name and the path of a group.
    fn group(&self, id: &GroupId) -> Option<(String, String)>;
}
