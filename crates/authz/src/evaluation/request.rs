//! Decides a request of the UMA grant: Keycloak's `AuthorizationTokenService`.

mod resolver;

use std::collections::{BTreeMap, HashMap, HashSet};

use keyraft_model::{
    Hashing, MultiAttributes,
    authorization::{Resource, Scope, Ticket},
};

use self::resolver::{Entry, Resolver};
use super::{Decision, Error, ResourceAccess, UmaRequest, inheritance::scopes_of, policies::Evaluator};
use crate::Requester;

pub(super) fn authorize<'a>(
    mut evaluator: Evaluator<'a>,
    request: &UmaRequest,
) -> Result<Decision<'a>, Error> {
    let mut claims: MultiAttributes = request.claims.clone();
    claims.retain(|name, _| !name.starts_with(Requester::RESERVED_PREFIX));
    let (asked, entries) =
        if request.permissions.is_empty() && request.previous.is_none() && !request.has_ticket {
            let mut asked = everything(&mut evaluator, request.limit.unwrap_or(usize::MAX))?;
            for access in &mut asked {
                access.claims = evaluator.budget.copy(&claims)?;
            }
            (asked, Vec::new())
        } else {
            Resolver::new(&mut evaluator, request, &claims).resolve()?
        };
    let granted = merged(evaluator.granted(&asked)?);
    let index = Granted::of(&granted);
    let is_upgrade_complete = || entries.iter().all(|entry| index.satisfies(entry, request.has_ticket));
    let is_granted = !granted.is_empty() && (request.previous.is_none() || is_upgrade_complete());
    let is_confirmed = is_granted
        && (entries.is_empty()
            || entries.iter().any(|entry| {
                entry.scopes.is_empty() || entry.scopes.iter().any(|name| index.has_anywhere(name))
            }));
    Ok(Decision {
        granted,
        is_granted,
        is_confirmed,
        steps: evaluator.budget.steps,
        script_calls: evaluator.scripts.into_calls(),
    })
}

/// Returns the resource server's resources, the requester's, and those that are shared with the requester.
pub(super) fn everything<'a>(
    evaluator: &mut Evaluator<'a>,
    limit: usize,
) -> Result<Vec<ResourceAccess<'a>>, Error> {
    let set = evaluator.context.set;
    let requester = evaluator.context.requester;
    let own = requester.as_user().into_iter().flat_map(|user| set.resources_of(Some(user)));
    let mut asked = Vec::new();
    for resource in set.resources_of(None).chain(own).take(limit) {
        evaluator.budget.spend(1 + resource.scopes.len())?;
        // Inherited scopes count only for a resource that has none of its own.
        asked.push(if resource.scopes.is_empty() {
            evaluator.inheritance.access(resource, &[], &mut evaluator.budget)
        } else {
            ResourceAccess {
                resource: Some(resource),
                scopes: scopes_of(set, resource).collect(),
                ..ResourceAccess::default()
            }
        });
    }
    let tickets = requester.user.iter().flat_map(|user| set.tickets_of(user));
    for (resource, mut scopes) in shared(evaluator, tickets)?.into_iter().take(limit - asked.len()) {
        scopes.retain(|scope| resource.scopes.contains(&scope.id));
        asked.push(ResourceAccess {
            resource: Some(resource),
            scopes,
            is_granted: true,
            ..ResourceAccess::default()
        });
    }
    Ok(asked)
}

/// Returns the resources of the granted tickets, each with the scopes of its own tickets.
fn shared<'a>(
    evaluator: &mut Evaluator<'a>,
    tickets: impl Iterator<Item = &'a Ticket>,
) -> Result<Vec<(&'a Resource, Vec<&'a Scope>)>, Error> {
    let set = evaluator.context.set;
    let mut scopes = BTreeMap::<_, Vec<_>>::new();
    for ticket in tickets {
        evaluator.budget.spend(1)?;
        if ticket.granted.is_some() {
            scopes
                .entry(&ticket.resource)
                .or_default()
                .extend(ticket.scope.as_ref().and_then(|id| set.scope(id)));
        }
    }
    Ok(scopes.into_iter().filter_map(|(id, scopes)| Some((set.resource(id)?, scopes))).collect())
}

/// Joins the entries of one resource, which has two if some of its scopes are shared and others were evaluated.
fn merged(granted: Vec<ResourceAccess<'_>>) -> Vec<ResourceAccess<'_>> {
    let mut positions = HashMap::<_, _, Hashing>::default();
    let mut merged: Vec<ResourceAccess<'_>> = Vec::with_capacity(granted.len());
    for access in granted {
        let at = access.resource.map(|resource| *positions.entry(&resource.id).or_insert(merged.len()));
        match at.and_then(|at| merged.get_mut(at)) {
            Some(first) => access.scopes.into_iter().for_each(|scope| add_scope(first, scope)),
            None => merged.push(access),
        }
    }
    merged
}

fn has_scope(scopes: &[&Scope], scope: &Scope) -> bool {
    scopes.iter().any(|held| held.id == scope.id)
}

fn add_scope<'a>(access: &mut ResourceAccess<'a>, scope: &'a Scope) {
    if !has_scope(&access.scopes, scope) {
        access.scopes.push(scope);
    }
}

/// The names of the granted scopes, by the id of their resource and for all resources together.
#[derive(Default)]
struct Granted<'a> {
    by_resource: HashMap<Option<&'a str>, Vec<&'a str>, Hashing>,
    anywhere: HashSet<&'a str, Hashing>,
}

impl<'a> Granted<'a> {
    fn of(granted: &[ResourceAccess<'a>]) -> Self {
        let mut index = Self::default();
        for access in granted {
            let names = access.scopes.iter().map(|scope| scope.name.as_str());
            index.anywhere.extend(names.clone());
            index
                .by_resource
                .entry(access.resource.map(|resource| resource.id.as_str()))
                .or_default()
                .extend(names);
        }
        index
    }

    fn has_anywhere(&self, name: &str) -> bool {
        self.anywhere.contains(name)
    }

    /// Whether enough of an entry is granted for an RPT upgrade: all scopes of a ticket's entry, and one of a
    /// `permission` parameter. As in Keycloak, a parameter without scopes needs a resource granted without scopes.
    fn satisfies(&self, entry: &Entry<'_>, is_of_ticket: bool) -> bool {
        if is_of_ticket && entry.resource.is_none() {
            return entry.scopes.iter().all(|name| self.has_anywhere(name));
        }
        let Some(granted) = self.by_resource.get(&entry.resource) else { return false };
        let is_granted = |name: &&str| granted.contains(name);
        if is_of_ticket {
            entry.scopes.iter().all(is_granted)
        } else {
            (entry.scopes.is_empty() && granted.is_empty()) || entry.scopes.iter().any(is_granted)
        }
    }
}
