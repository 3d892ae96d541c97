//! Removes entities together with what depends on them.
//!
//! A permission without resources or scopes covers all of them, so one that would lose its last is removed instead.

use keyraft_model::{
    AuthzScopeId, ClientUuid, PolicyId, ResourceId, ScopeId, UserId,
    authorization::{AuthorizationEntity, EntityId, Policy, Rule},
};

use super::PolicySetEdit;

impl PolicySetEdit {
    /// Removes a scope and its tickets. Resources and permissions lose it.
    pub fn remove_scope(&mut self, id: &AuthzScopeId) {
        let tickets = self.tickets().filter(|ticket| ticket.scope.as_ref() == Some(id));
        self.remove_tickets(tickets.map(|ticket| ticket.id.clone()).collect());
        for mut resource in self.resources_with_scope(id).cloned().collect::<Vec<_>>() {
            resource.scopes.retain(|scope| scope != id);
            self.put(AuthorizationEntity::Resource(resource));
        }
        let emptied = self.take_from(ids(self.permissions_on_scope(id)), id, |policy| &mut policy.scopes);
        self.remove_policies(emptied);
        self.remove(EntityId::Scope(id.clone()));
    }

    /// Removes a resource and its tickets. Permissions lose it.
    pub fn remove_resource(&mut self, id: &ResourceId) {
        self.remove_tickets(self.tickets_for(id).map(|ticket| ticket.id.clone()).collect());
        let emptied =
            self.take_from(ids(self.permissions_on_resource(id)), id, |policy| &mut policy.resources);
        self.remove_policies(emptied);
        self.remove(EntityId::Resource(id.clone()));
    }

    /// Removes a policy or permission. As in Keycloak, those that apply it lose it, and go with their last policy.
    ///
    /// A user-managed permission takes along its tickets, and the user-managed policies that only it applies.
    pub fn remove_policy(&mut self, id: &PolicyId) {
        self.remove_policies(vec![id.clone()]);
    }

    /// Removes a deleted user's resources, permissions and tickets. As in Keycloak, user policies keep the id.
    pub fn forget_user(&mut self, user: &UserId) {
        self.remove_tickets(self.tickets_of(user).map(|ticket| ticket.id.clone()).collect());
        for id in self.resources_of(Some(user)).map(|resource| resource.id.clone()).collect::<Vec<_>>() {
            self.remove_resource(&id);
        }
        self.remove_policies(ids(self.policies_of(user)));
    }

    /// Removes a deleted client from client policies. A policy that is left without clients matches no request.
    pub fn forget_client(&mut self, client: &ClientUuid) {
        self.change_rules(|rule| match rule {
            Rule::Client { clients } if clients.contains(client) => {
                Some(Rule::Client { clients: clients.iter().filter(|id| *id != client).cloned().collect() })
            }
            _ => None,
        });
    }

    /// Removes a deleted client scope from client scope policies. A policy that required it is emptied and matches no
    /// request. Keycloak drops the requirement or the policy instead, which grants more than before.
    pub fn forget_client_scope(&mut self, scope: &ScopeId) {
        self.change_rules(|rule| {
            let Rule::ClientScope { client_scopes } = rule else { return None };
            let was_required =
                client_scopes.iter().filter(|entry| entry.id == *scope).map(|entry| entry.required).max()?;
            let kept = client_scopes.iter().filter(|entry| !was_required && entry.id != *scope);
            Some(Rule::ClientScope { client_scopes: kept.cloned().collect() })
        });
    }

    fn change_rules(&mut self, change: impl Fn(&Rule) -> Option<Rule>) {
        let changed = self
            .policies()
            .filter_map(|policy| Some(Policy { rule: change(&policy.rule)?, ..policy.clone() }));
        for policy in changed.collect::<Vec<_>>() {
            self.put(AuthorizationEntity::Policy(Box::new(policy)));
        }
    }

    fn remove_policies(&mut self, mut pending: Vec<PolicyId>) {
        while let Some(id) = pending.pop() {
            let Some(policy) = self.policy(&id).cloned() else { continue };
            self.remove(EntityId::Policy(id.clone()));
            pending.extend(self.take_from(ids(self.dependents(&id)), &id, |policy| &mut policy.policies));
            if policy.owner.is_none() {
                continue;
            }
            let applied = policy.policies.iter().filter_map(|id| self.policy(id));
            pending.extend(ids(
                applied.filter(|own| own.owner.is_some() && self.dependents(&own.id).next().is_none())
            ));
            let tickets = policy.resources.iter().flat_map(|resource| self.tickets_for(resource));
            let granted = tickets.filter(|ticket| ticket.policy.as_ref() == Some(&id));
            for ticket in granted.map(|ticket| ticket.id.clone()).collect::<Vec<_>>() {
                self.remove(EntityId::Ticket(ticket));
            }
        }
    }

    /// Takes `entry` out of a list of each policy. Returns the policies that have no other entry, unchanged.
    fn take_from<Id: PartialEq>(
        &mut self,
        policies: Vec<PolicyId>,
        entry: &Id,
        list: impl Fn(&mut Policy) -> &mut Vec<Id>,
    ) -> Vec<PolicyId> {
        let mut emptied = Vec::new();
        for id in policies {
            let Some(mut policy) = self.policy(&id).cloned() else { continue };
            list(&mut policy).retain(|other| other != entry);
            if list(&mut policy).is_empty() {
                emptied.push(id);
            } else {
                self.put(AuthorizationEntity::Policy(Box::new(policy)));
            }
        }
        emptied
    }
}

fn ids<'a>(policies: impl Iterator<Item = &'a Policy>) -> Vec<PolicyId> {
    policies.map(|policy| policy.id.clone()).collect()
}
