//! Validates changes to a resource server, and collects them for the store.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

use keyraft_model::{
    AuthzScopeId, PolicyId, ResourceId, TicketId,
    authorization::{Entity, EntityId, Policy, Resource, ResourceServer, Scope, Ticket},
};

use crate::PolicySet;

/// The reason why a change is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// Another entity has that name.
    #[error("{what} {name:?} exists")]
    Duplicate {
        /// `scope`, `resource`, `policy` or `ticket`.
        what: &'static str,
        /// The name.
        name: String,
    },
    /// A field violates a rule, refers to a missing entity, exceeds a limit or closes a cycle.
    #[error("{field}: {rule}")]
    Invalid {
        /// The field's name in Keycloak's representation.
        field: &'static str,
        /// The message that describes the rule.
        rule: String,
    },
}

/// What an [`Edit`] has changed.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// The entities that were added or replaced.
    pub put: Vec<Entity>,
    /// The entities that were removed.
    pub removed: Vec<EntityId>,
}

/// A resource server that is being changed. It reads like a [`PolicySet`] that has the changes so far.
#[derive(Debug)]
pub struct Edit {
    set: PolicySet,
}

impl std::ops::Deref for Edit {
    type Target = PolicySet;

    fn deref(&self) -> &PolicySet {
        &self.set
    }
}

impl Edit {
    /// Begins to change a copy of `set`.
    pub fn of(set: &PolicySet) -> Self {
        todo!()
    }
    /// Returns the changed resource server and the changes.
    pub fn finish(self) -> (PolicySet, Changes) {
        todo!()
    }
    /// Replaces the settings.
    pub fn put_server(&mut self, server: ResourceServer) {
        todo!()
    }
    /// Adds or replaces a scope.
    pub fn put_scope(&mut self, scope: Scope) -> Result<(), EditError> {
        todo!()
    }
    /// Returns the id of the scope with that name, which is added if it is missing.
    pub fn ensure_scope(&mut self, name: &str) -> Result<AuthzScopeId, EditError> {
        todo!()
    }
    /// Adds or replaces a resource. Tickets for scopes that it loses are removed.
    pub fn put_resource(&mut self, resource: Resource) -> Result<(), EditError> {
        todo!()
    }
    /// Adds or replaces a policy or permission. A cycle is refused.
    pub fn put_policy(&mut self, policy: Policy) -> Result<(), EditError> {
        todo!()
    }
    /// Adds or replaces a ticket, and keeps the user-managed permission of granted tickets in step.
    pub fn put_ticket(&mut self, ticket: Ticket) -> Result<(), EditError> {
        todo!()
    }
    /// Removes a scope, with Keycloak's effects on what refers to it.
    pub fn remove_scope(&mut self, id: &AuthzScopeId) {
        todo!()
    }
    /// Removes a resource, with Keycloak's effects on what refers to it.
    pub fn remove_resource(&mut self, id: &ResourceId) {
        todo!()
    }
    /// Removes a policy or permission, with Keycloak's effects on what refers to it.
    pub fn remove_policy(&mut self, id: &PolicyId) {
        todo!()
    }
    /// Removes a ticket, and the access that it granted.
    pub fn remove_ticket(&mut self, id: &TicketId) {
        todo!()
    }
}
