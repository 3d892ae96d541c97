//! Keeps one user-managed permission for the granted tickets that a requester has for a resource.

use keyraft_model::{
    PolicyId, TicketId, UserId,
    authorization::{AuthorizationEntity, EntityId, Policy, Rule, Ticket},
};

use super::{EditError, PolicySetEdit, check};

impl PolicySetEdit {
    /// Adds or replaces a ticket, and keeps the user-managed permission of granted tickets in step.
    ///
    /// The ticket's `policy` is set here, whatever the caller gives.
    ///
    /// # Errors
    /// The requester has another ticket for that resource and scope, one of them is missing, or a limit is reached.
    pub fn put_ticket(&mut self, mut ticket: Ticket) -> Result<(), EditError> {
        check::ticket(&self.set, &ticket)?;
        let before = self.ticket(&ticket.id).cloned();
        ticket.policy = ticket.granted.map(|_| {
            let existing =
                self.tickets_on(&ticket.resource, &ticket.requester).find_map(|other| other.policy.clone());
            existing.unwrap_or_else(|| self.add_permission(&ticket))
        });
        self.put(AuthorizationEntity::Ticket(ticket.clone()));
        for version in before.iter().chain([&ticket]) {
            self.sync_permission(version);
        }
        Ok(())
    }

    /// Removes a ticket, and the access that it granted.
    pub fn remove_ticket(&mut self, id: &TicketId) {
        if let Some(ticket) = self.ticket(id).cloned() {
            self.remove(EntityId::Ticket(id.clone()));
            self.sync_permission(&ticket);
        }
    }

    pub(super) fn remove_tickets(&mut self, ids: Vec<TicketId>) {
        for id in ids {
            self.remove_ticket(&id);
        }
    }

    /// Adds a permission for the ticket's requester. As in Keycloak, it and its user policy have random names.
    fn add_permission(&mut self, ticket: &Ticket) -> PolicyId {
        let owner = self.resource(&ticket.resource).and_then(|resource| resource.owner.clone());
        let owner = owner.unwrap_or_else(|| UserId::from(self.server.id.as_str()));
        let owned = |rule| Policy {
            id: PolicyId::random(),
            name: PolicyId::random().to_string(),
            rule,
            owner: Some(owner.clone()),
            ..Policy::default()
        };
        let requester = owned(Rule::User { users: vec![ticket.requester.clone()] });
        let permission = Policy {
            resources: vec![ticket.resource.clone()],
            policies: vec![requester.id.clone()],
            ..owned(Rule::Uma)
        };
        let id = permission.id.clone();
        self.put(AuthorizationEntity::Policy(Box::new(requester)));
        self.put(AuthorizationEntity::Policy(Box::new(permission)));
        id
    }

    /// Gives a ticket's permission the scopes that are granted now, or removes it with the last grant. Without scopes it
    /// would cover the whole resource.
    fn sync_permission(&mut self, ticket: &Ticket) {
        let Some(mut permission) = ticket.policy.as_ref().and_then(|id| self.policy(id)).cloned() else {
            return;
        };
        let tickets = self.tickets_on(&ticket.resource, &ticket.requester);
        let granted: Vec<_> =
            tickets.filter(|other| other.policy == ticket.policy).map(|other| other.scope.clone()).collect();
        if granted.is_empty() {
            self.remove_policy(&permission.id);
        } else {
            permission.scopes = granted.into_iter().flatten().collect();
            self.put(AuthorizationEntity::Policy(Box::new(permission)));
        }
    }
}
