//! Finds the permissions that cover a request, and derives the granted scopes from their results.

use std::collections::HashSet;

use keyraft_model::{
    AuthzScopeId, Hashing,
    authorization::{DecisionStrategy, EnforcementMode, Policy, Resource, Rule, Scope},
};

use super::{Error, ResourceAccess, policies::Evaluator};
use crate::PolicySet;

/// The way in which a permission covers a request. Permissions are counted in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    /// It names the resource.
    Resource,
    /// It names the resource's type.
    Type,
    /// It names a resource that this one inherits from.
    Parent,
    /// It names a requested scope, and no resource or type.
    Scope,
}

/// A permission that covers a request, with its result.
pub(super) struct Covering<'a> {
    pub(super) permission: &'a Policy,
    link: Link,
    pub(super) is_granted: bool,
    /// Whether it is user-managed and the requester owns the resource, so that its policies were not evaluated.
    pub(super) is_owners: bool,
}

/// The decision on one [`ResourceAccess`].
pub(super) struct Outcome<'a> {
    /// The granted scopes; `None` if the request is denied.
    pub(super) scopes: Option<Vec<&'a Scope>>,
    pub(super) reason: &'static str,
    pub(super) permissions: Vec<Covering<'a>>,
}

impl<'a> Evaluator<'a> {
    /// Returns the part of `asked` that is granted.
    pub(super) fn granted(&mut self, asked: &[ResourceAccess<'a>]) -> Result<Vec<ResourceAccess<'a>>, Error> {
        let mut granted = Vec::new();
        for access in asked {
            if let Some(scopes) = self.decide(access)?.scopes {
                let claims = self.decided_claims(access)?;
                granted.push(ResourceAccess { resource: access.resource, scopes, claims, is_granted: true });
            }
        }
        Ok(granted)
    }

    pub(super) fn decide(&mut self, asked: &ResourceAccess<'a>) -> Result<Outcome<'a>, Error> {
        self.budget.spend(1 + asked.scopes.len())?;
        self.focus(asked);
        let server = &self.context.set.server;
        if server.policy_enforcement_mode == EnforcementMode::Disabled {
            return Ok(unchecked(asked, "Policy enforcement is disabled."));
        }
        if asked.is_granted {
            return Ok(unchecked(asked, "The owner has shared it with the requester."));
        }
        let found = self.find(asked)?;
        if found.is_empty() {
            let is_open = server.policy_enforcement_mode == EnforcementMode::Permissive
                && !asked.resource.is_some_and(|resource| resource.owner_managed_access);
            return Ok(if is_open {
                unchecked(asked, "No permission covers it, and the enforcement mode is permissive.")
            } else {
                denied("No permission covers it.")
            });
        }
        let mut permissions = Vec::with_capacity(found.len());
        for (permission, link) in found {
            self.budget.spend(asked.scopes.len() + permission.scopes.len())?;
            let is_owners =
                permission.rule == Rule::Uma && asked.resource.is_some_and(|one| self.is_owner(one));
            let is_granted = if is_owners {
                // Keycloak counts no policy for the owner, which satisfies only this strategy.
                permission.decision_strategy == DecisionStrategy::Unanimous
            } else if permission.policies.is_empty() {
                continue;
            } else {
                self.verdict(permission, 0)?.is_granted()
            };
            permissions.push(Covering { permission, link, is_granted, is_owners });
        }
        if permissions.is_empty() {
            return Ok(denied("The permissions that cover it apply no policy."));
        }
        // A grant of an inherited scope cancels earlier denials. Keycloak's order within a link is that of its database
        // rows; here denials come last.
        permissions.sort_by_key(|covering| (covering.link, !covering.is_granted));
        let scopes = granted_scopes(self.context.set, asked, &permissions);
        let reason = match &scopes {
            Some(scopes) if scopes.len() < asked.scopes.len() => {
                "The permissions do not grant every requested scope."
            }
            Some(_) => "The permissions grant it.",
            None if permissions.iter().all(|covering| covering.is_granted) => {
                "No permission grants a requested scope."
            }
            None => "A permission denies it, and no other permission overrides that.",
        };
        Ok(Outcome { scopes, reason, permissions })
    }

    /// Whether the requester is the resource server itself.
    pub(super) fn is_server(&self) -> bool {
        self.context.requester.service_account_of.as_ref() == Some(&self.context.set.server.id)
    }

    fn is_owner(&self, resource: &Resource) -> bool {
        match &resource.owner {
            Some(owner) => self.context.requester.as_user() == Some(owner),
            None => self.is_server(),
        }
    }

    /// Returns each permission that covers a request once, with its first link.
    fn find(&mut self, asked: &ResourceAccess<'a>) -> Result<Vec<(&'a Policy, Link)>, Error> {
        let set = self.context.set;
        let mut found = Vec::new();
        if let Some(resource) = asked.resource {
            found.extend(set.permissions_on_resource(&resource.id).map(|one| (one, Link::Resource)));
            let of_type = resource.kind.iter().flat_map(|kind| set.permissions_on_type(kind));
            // Keycloak's query for a type misses a permission without policies.
            found.extend(of_type.filter(|one| !one.policies.is_empty()).map(|one| (one, Link::Type)));
            if let Some(inherited) = self.inheritance.of(resource, &mut self.budget) {
                found.extend(inherited.permissions.iter().map(|one| (*one, Link::Parent)));
            }
        }
        let of_scopes = asked.scopes.iter().flat_map(|scope| set.permissions_on_scope_alone(&scope.id));
        found.extend(of_scopes.map(|one| (one, Link::Scope)));
        self.budget.spend(found.len())?;
        let mut seen = HashSet::<_, Hashing>::default();
        found.retain(|&(one, link)| {
            (link != Link::Scope || (one.rule == Rule::Scope && one.resource_type.is_none()))
                && seen.insert(&one.id)
        });
        Ok(found)
    }
}

fn denied<'a>(reason: &'static str) -> Outcome<'a> {
    Outcome { scopes: None, reason, permissions: Vec::new() }
}

/// Grants a request without evaluating a permission.
fn unchecked<'a>(asked: &ResourceAccess<'a>, reason: &'static str) -> Outcome<'a> {
    if asked.scopes.is_empty() && asked.resource.is_none_or(|resource| !resource.scopes.is_empty()) {
        return denied("None of the resource's scopes is requested.");
    }
    Outcome { scopes: Some(asked.scopes.clone()), reason, permissions: Vec::new() }
}

type ScopeIds<'a> = HashSet<&'a AuthzScopeId, Hashing>;

/// The results of the permissions that cover one request.
#[derive(Default)]
struct Tally<'a> {
    granted: ScopeIds<'a>,
    denied: ScopeIds<'a>,
    /// The scopes of the user-managed permissions that grant, if there are any. No denial overrides them.
    shared: Option<ScopeIds<'a>>,
    /// Whether a permission that names the resource grants the resource itself.
    has_resource: bool,
    has_denial: bool,
}

impl<'a> Tally<'a> {
    fn grant(&mut self, asked: &ResourceAccess<'a>, requested: &ScopeIds<'a>, covering: &Covering<'a>) {
        let permission = covering.permission;
        match permission.rule {
            Rule::Resource => self.granted.extend(requested),
            Rule::Scope => {
                for scope in permission.scopes.iter().filter(|scope| requested.contains(scope)) {
                    self.granted.insert(scope);
                    if asked.resource.is_some_and(|resource| !resource.scopes.contains(scope)) {
                        self.denied.remove(scope);
                    }
                }
            }
            Rule::Uma if asked.resource.is_some_and(|resource| resource.owner_managed_access) => {
                self.shared.get_or_insert_default().extend(&permission.scopes);
            }
            _ => {}
        }
        let is_users = asked.resource.is_some_and(|resource| resource.owner.is_some());
        self.has_resource |= covering.link == Link::Resource && (permission.rule != Rule::Scope || is_users);
    }

    fn deny(&mut self, requested: &ScopeIds<'a>, covering: &Covering<'a>) {
        let permission = covering.permission;
        let is_direct = covering.link == Link::Resource;
        self.has_denial = true;
        if permission.rule == Rule::Resource {
            if is_direct || !self.has_resource {
                self.denied.extend(requested);
            }
        } else if is_direct || permission.resources.is_empty() {
            self.denied.extend(&permission.scopes);
        }
    }
}

/// Returns the granted scopes; `None` if the request is denied.
fn granted_scopes<'a>(
    set: &'a PolicySet,
    asked: &ResourceAccess<'a>,
    permissions: &[Covering<'a>],
) -> Option<Vec<&'a Scope>> {
    let requested: ScopeIds<'a> = asked.scopes.iter().map(|scope| &scope.id).collect();
    let mut tally = Tally::default();
    for covering in permissions {
        if covering.is_granted {
            tally.grant(asked, &requested, covering);
        } else {
            tally.deny(&requested, covering);
        }
    }
    let Tally { granted, denied, shared, has_resource, has_denial } = tally;
    let is_affirmative = set.server.decision_strategy == DecisionStrategy::Affirmative;
    let is_granted = |id: &AuthzScopeId| {
        (granted.contains(id) && (is_affirmative || !denied.contains(id)))
            || shared.as_ref().is_some_and(|shared| shared.contains(id))
    };
    let mut scopes: Vec<_> = asked.scopes.iter().copied().filter(|scope| is_granted(&scope.id)).collect();
    if requested.is_empty() {
        scopes.extend(shared.iter().flatten().filter_map(|id| set.scope(id)));
        scopes.sort_by_key(|scope| &scope.name);
    }
    if !scopes.is_empty() {
        return Some(scopes);
    }
    let resource = asked.resource?;
    let is_granted_without_scopes = if shared.is_some() {
        resource.scopes.is_empty()
    } else {
        !has_denial && (has_resource || requested.is_empty())
    };
    is_granted_without_scopes.then_some(scopes)
}
