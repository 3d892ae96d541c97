//! Resolves the ids, names, types and scopes of a request to the resources to decide on.

use std::collections::{BTreeSet, HashMap};

use keyraft_model::{
    Hashing, MultiAttributes, ResourceId,
    authorization::{Resource, Scope},
};

use super::{add_scope, has_scope, shared};
use crate::evaluation::{Error, RequestedAccess, ResourceAccess, UmaRequest, policies::Evaluator};

/// The most resources of one name that are searched for tickets. With more, the requester's tickets are searched.
const FEW: usize = 16;

/// A requested resource with the names of its scopes, including those of the `scope` parameter.
pub(super) struct Entry<'r> {
    /// The id if a name was resolved; otherwise the text of the request.
    pub(super) resource: Option<&'r str>,
    pub(super) scopes: BTreeSet<&'r str>,
}

pub(super) struct Resolver<'a, 'r, 'e> {
    evaluator: &'e mut Evaluator<'a>,
    request: &'r UmaRequest,
    claims: &'r MultiAttributes,
    asked: Vec<ResourceAccess<'a>>,
    /// The position of each resource in `asked`.
    positions: HashMap<&'a ResourceId, usize, Hashing>,
    /// The scopes that were added to a shared resource. Its owner has not granted them, so they are evaluated.
    unshared: Vec<ResourceAccess<'a>>,
    /// The scopes in `asked` that have no resource.
    lone_scopes: Vec<&'a Scope>,
}

impl<'a: 'r, 'r, 'e> Resolver<'a, 'r, 'e> {
    pub(super) fn new(
        evaluator: &'e mut Evaluator<'a>,
        request: &'r UmaRequest,
        claims: &'r MultiAttributes,
    ) -> Self {
        let asked = Vec::new();
        let unshared = Vec::new();
        let lone_scopes = Vec::new();
        Self { evaluator, request, claims, asked, positions: HashMap::default(), unshared, lone_scopes }
    }

    /// Returns what to decide on, and the entries of the request.
    pub(super) fn resolve(mut self) -> Result<(Vec<ResourceAccess<'a>>, Vec<Entry<'r>>), Error> {
        let set = self.evaluator.context.set;
        let request = self.request;
        let mut entries = entries(request);
        for entry in &mut entries {
            if self.is_full() {
                break;
            }
            self.evaluator.budget.spend(1 + entry.scopes.len() + request.scopes.len())?;
            entry.scopes.extend(request.scopes.iter().map(String::as_str));
            let scopes: Vec<_> = entry.scopes.iter().filter_map(|name| set.scope_by_name(name)).collect();
            if scopes.is_empty() && !entry.scopes.is_empty() {
                return Err(Error::UnknownScope(entry.scopes.iter().copied().collect::<Vec<_>>().join(", ")));
            }
            match entry.resource {
                Some(text) => entry.resource = Some(self.add_named(text, scopes)?.unwrap_or(text)),
                None => self.add_by_scopes(&scopes)?,
            }
        }
        for previous in request.previous.iter().flatten() {
            if self.is_full() {
                break;
            }
            self.add_previous(previous)?;
        }
        self.asked.append(&mut self.unshared);
        Ok((self.asked, entries))
    }

    fn is_full(&self) -> bool {
        self.request.limit.is_some_and(|limit| self.asked.len() >= limit)
    }

    fn push(&mut self, mut access: ResourceAccess<'a>, claims: &MultiAttributes) -> Result<usize, Error> {
        access.claims = self.evaluator.budget.copy(claims)?;
        let at = self.asked.len();
        self.positions.extend(access.resource.map(|resource| (&resource.id, at)));
        self.asked.push(access);
        Ok(at)
    }

    /// Adds a resource unless it is there already or has none of the scopes. Returns its position.
    fn add(&mut self, resource: &'a Resource, scopes: &[&'a Scope]) -> Result<Option<usize>, Error> {
        self.evaluator.budget.spend(1)?;
        if let Some(at) = self.positions.get(&resource.id) {
            return Ok(Some(*at));
        }
        let access = self.evaluator.inheritance.access(resource, scopes, &mut self.evaluator.budget);
        if access.scopes.is_empty() && !scopes.is_empty() {
            return Ok(None);
        }
        self.push(access, self.claims).map(Some)
    }

    /// Adds scopes to a resource that is there already.
    fn widen(&mut self, at: usize, scopes: impl Iterator<Item = &'a Scope>) -> Result<(), Error> {
        let access = &mut self.asked[at];
        let missing: Vec<_> = scopes.filter(|scope| !has_scope(&access.scopes, scope)).collect();
        self.evaluator.budget.spend(1 + access.scopes.len() + missing.len())?;
        if !access.is_granted {
            for scope in missing {
                add_scope(access, scope);
            }
        } else if !missing.is_empty() {
            // Prevents privilege escalation: Keycloak grants these scopes with the shared ones, without evaluating them.
            self.unshared.push(ResourceAccess {
                resource: access.resource,
                scopes: missing,
                ..ResourceAccess::default()
            });
        }
        Ok(())
    }

    /// Adds the resources that an id, a type or a name stands for. Returns the id that a name was resolved to.
    fn add_named(&mut self, text: &str, mut scopes: Vec<&'a Scope>) -> Result<Option<&'a str>, Error> {
        let set = self.evaluator.context.set;
        let requester = self.evaluator.context.requester;
        // Keycloak takes a text without a hyphen for a name.
        if let Some(resource) = text.contains('-').then(|| set.resource(&text.into())).flatten() {
            self.add(resource, &scopes)?;
            return Ok(None);
        }
        if let Some(resources) = self.of_type(text) {
            for resource in resources {
                self.add(resource, &scopes)?;
            }
            return Ok(None);
        }
        let own = requester.as_user().and_then(|user| set.resource_by_name(Some(user), text));
        if let Some(resource) = own {
            self.add(resource, &scopes)?;
        }
        let is_server = self.evaluator.is_server();
        if !is_server {
            scopes = self.add_shared(text, scopes)?;
        }
        let of_server = set.resource_by_name(None, text);
        if let Some(resource) = of_server {
            self.add(resource, &scopes)?;
        }
        if self.asked.is_empty() && !is_server {
            return Err(Error::UnknownResource(text.to_owned()));
        }
        Ok(of_server.or(own).map(|resource| resource.id.as_str()))
    }

    /// Returns the resources that a text such as `resource-type:doc` stands for; `None` for any other text.
    fn of_type(&self, text: &str) -> Option<Vec<&'a Resource>> {
        let set = self.evaluator.context.set;
        let requester = self.evaluator.context.requester;
        let (prefix, kind) = text.split_once(':')?;
        Some(match prefix {
            "resource-type" => set.resources_of_type(None, kind).collect(),
            "resource-type-any" => set.all_of_type(kind).collect(),
            "resource-type-instance" => set.all_of_type(kind).filter(|one| one.owner.is_some()).collect(),
            "resource-type-owner" => match requester.as_user() {
                None if !self.evaluator.is_server() => Vec::new(),
                owner => set.resources_of_type(owner, kind).collect(),
            },
            _ => return None,
        })
    }

    /// Adds the resources of that name that are shared with the requester, as granted. Returns the scopes that the
    /// request goes on with: as in Keycloak, only those that are shared.
    fn add_shared(&mut self, name: &str, requested: Vec<&'a Scope>) -> Result<Vec<&'a Scope>, Error> {
        let set = self.evaluator.context.set;
        let Some(user) = &self.evaluator.context.requester.user else { return Ok(requested) };
        let named: Vec<_> = set.resources_named(name).take(FEW + 1).collect();
        let mut resources = if named.len() <= FEW {
            shared(self.evaluator, named.iter().flat_map(|resource| set.tickets_on(&resource.id, user)))?
        } else {
            shared(self.evaluator, set.tickets_of(user))?
        };
        resources.retain(|(resource, _)| resource.name == name);
        let mut remaining = requested.clone();
        for (resource, shared) in resources {
            remaining = requested.iter().copied().filter(|scope| has_scope(&shared, scope)).collect();
            if let Some(at) = self.add(resource, &remaining)? {
                self.asked[at].scopes.retain(|scope| has_scope(&shared, scope));
                self.asked[at].is_granted = true;
            }
        }
        Ok(remaining)
    }

    /// Adds the resources of all owners that have one of the scopes or, if there are none, the scopes alone.
    fn add_by_scopes(&mut self, scopes: &[&'a Scope]) -> Result<(), Error> {
        let set = self.evaluator.context.set;
        let mut resources = scopes.iter().flat_map(|scope| set.resources_with_scope(&scope.id)).peekable();
        if resources.peek().is_none() {
            for &scope in scopes {
                if !self.is_full() && !has_scope(&self.lone_scopes, scope) {
                    self.lone_scopes.push(scope);
                    self.push(
                        ResourceAccess { scopes: vec![scope], ..ResourceAccess::default() },
                        self.claims,
                    )?;
                }
            }
        }
        for resource in resources {
            if self.is_full() {
                break;
            }
            if let Some(&at) = self.positions.get(&resource.id) {
                self.widen(at, scopes.iter().copied().filter(|scope| resource.scopes.contains(&scope.id)))?;
            } else {
                self.add(resource, scopes)?;
            }
        }
        Ok(())
    }

    /// Adds an entry of the earlier RPT, which is evaluated again.
    fn add_previous(&mut self, previous: &RequestedAccess) -> Result<(), Error> {
        let set = self.evaluator.context.set;
        let Some(resource) = previous.resource.as_deref().and_then(|id| set.resource(&id.into())) else {
            return Ok(());
        };
        let at = if let Some(&at) = self.positions.get(&resource.id) {
            // Only the claims that this request has too keep their earlier values.
            for (name, earlier) in self.evaluator.budget.copy(&previous.claims)? {
                if let Some(values) = self.asked[at].claims.get_mut(&name) {
                    let mut seen: BTreeSet<_> = values.iter().cloned().collect();
                    values.extend(earlier.into_iter().filter(|value| seen.insert(value.clone())));
                }
            }
            at
        } else {
            self.push(
                ResourceAccess { resource: Some(resource), ..ResourceAccess::default() },
                &previous.claims,
            )?
        };
        self.widen(at, previous.scopes.iter().filter_map(|name| set.scope_by_name(name)))
    }
}

/// Returns the entries of a request. The `permission` parameters for one resource are one entry.
fn entries(request: &UmaRequest) -> Vec<Entry<'_>> {
    let mut positions = HashMap::<_, _, Hashing>::default();
    let mut entries: Vec<Entry<'_>> = Vec::new();
    for requested in &request.permissions {
        let resource = requested.resource.as_deref().filter(|text| !text.trim().is_empty());
        let scopes = requested.scopes.iter().map(String::as_str);
        let at = resource
            .filter(|_| !request.has_ticket)
            .map(|text| *positions.entry(text).or_insert(entries.len()));
        match at.and_then(|at| entries.get_mut(at)) {
            Some(first) => first.scopes.extend(scopes),
            None => entries.push(Entry { resource, scopes: scopes.collect() }),
        }
    }
    entries
}
