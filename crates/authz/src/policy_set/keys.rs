//! The indexes of each kind of entity.

use keyraft_model::{
    AuthzScopeId, PolicyId, ResourceId, TicketId, UserId,
    authorization::{Policy, Resource, Scope, Ticket},
};

use super::table::Row;

impl Row for Scope {
    type Id = AuthzScopeId;
    type Key = String;

    fn id(&self) -> &AuthzScopeId {
        &self.id
    }

    fn keys(&self) -> Vec<String> {
        vec![self.name.clone()]
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ResourceKey {
    Name(String, Option<UserId>),
    Owner(Option<UserId>),
    Type(String, Option<UserId>),
    /// The type and a scope of a resource that the resource server owns.
    TypeScope(String, AuthzScopeId),
    /// A URI in lower case.
    Uri(String),
    /// The directory before the first wildcard or parameter of a URI of the resource server.
    Pattern(String),
    Scope(AuthzScopeId),
}

impl Row for Resource {
    type Id = ResourceId;
    type Key = ResourceKey;

    fn id(&self) -> &ResourceId {
        &self.id
    }

    fn keys(&self) -> Vec<ResourceKey> {
        let owner = || self.owner.clone();
        let of_server = self.owner.is_none();
        let directories = self.uris.iter().filter(|_| of_server).filter_map(|uri| {
            let literal = uri.split_once(['*', '{'])?.0;
            Some(literal.rsplit_once('/').unwrap_or_default().0.to_owned())
        });
        let type_scopes = self.kind.iter().filter(|_| of_server).flat_map(|kind| {
            self.scopes.iter().map(|scope| ResourceKey::TypeScope(kind.clone(), scope.clone()))
        });
        [ResourceKey::Name(self.name.clone(), owner()), ResourceKey::Owner(owner())]
            .into_iter()
            .chain(self.kind.clone().map(|kind| ResourceKey::Type(kind, owner())))
            .chain(type_scopes)
            .chain(self.uris.iter().map(|uri| ResourceKey::Uri(uri.to_lowercase())))
            .chain(directories.map(ResourceKey::Pattern))
            .chain(self.scopes.iter().cloned().map(ResourceKey::Scope))
            .collect()
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PolicyKey {
    Name(String),
    Owner(UserId),
    Resource(ResourceId),
    ResourceType(String),
    /// A scope, and whether the policy names resources too.
    Scope(AuthzScopeId, bool),
    Applies(PolicyId),
}

impl Row for Policy {
    type Id = PolicyId;
    type Key = PolicyKey;

    fn id(&self) -> &PolicyId {
        &self.id
    }

    fn keys(&self) -> Vec<PolicyKey> {
        let has_resources = !self.resources.is_empty();
        std::iter::once(PolicyKey::Name(self.name.clone()))
            .chain(self.owner.clone().map(PolicyKey::Owner))
            .chain(self.resources.iter().cloned().map(PolicyKey::Resource))
            .chain(self.resource_type.clone().map(PolicyKey::ResourceType))
            .chain(self.scopes.iter().map(|scope| PolicyKey::Scope(scope.clone(), has_resources)))
            .chain(self.policies.iter().cloned().map(PolicyKey::Applies))
            .collect()
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TicketKey {
    Resource(ResourceId),
    Requester(UserId),
    Pair(ResourceId, UserId),
}

impl Row for Ticket {
    type Id = TicketId;
    type Key = TicketKey;

    fn id(&self) -> &TicketId {
        &self.id
    }

    fn keys(&self) -> Vec<TicketKey> {
        vec![
            TicketKey::Resource(self.resource.clone()),
            TicketKey::Requester(self.requester.clone()),
            TicketKey::Pair(self.resource.clone(), self.requester.clone()),
        ]
    }
}
