//! Finds what a user's resource inherits from the resource server's own resources of the same type.

use std::{
    collections::{HashMap, HashSet},
    rc::Rc,
};

use keyraft_model::{
    Hashing,
    authorization::{Policy, Resource, Scope},
};

use super::{ResourceAccess, budget::Budget};
use crate::PolicySet;

/// The most resources of a type that are read one by one. With more, the scopes and permissions are read instead.
const FEW: usize = 8;

/// The scopes and permissions of the resource server's own resources of one type. Both may have duplicates.
pub(super) struct Inherited<'a> {
    scopes: Vec<&'a Scope>,
    pub(super) permissions: Vec<&'a Policy>,
}

/// The types that an evaluation has looked up.
pub(super) struct Inheritance<'a> {
    set: &'a PolicySet,
    types: HashMap<&'a str, Rc<Inherited<'a>>, Hashing>,
}

impl<'a> Inheritance<'a> {
    pub(super) fn new(set: &'a PolicySet) -> Self {
        Self { set, types: HashMap::default() }
    }

    /// Returns what a resource inherits; `None` unless it has a type and a user owns it.
    pub(super) fn of(&mut self, resource: &'a Resource, budget: &mut Budget) -> Option<Rc<Inherited<'a>>> {
        let kind = resource.kind.as_deref().filter(|_| resource.owner.is_some())?;
        let set = self.set;
        Some(Rc::clone(self.types.entry(kind).or_insert_with(|| Rc::new(look_up(set, kind, budget)))))
    }

    /// Returns the request for those own and inherited scopes of a resource that are `wanted`, or for all of them.
    pub(super) fn access(
        &mut self,
        resource: &'a Resource,
        wanted: &[&'a Scope],
        budget: &mut Budget,
    ) -> ResourceAccess<'a> {
        let inherited = self.of(resource, budget);
        let inherited = inherited.as_ref().map_or(&[][..], |inherited| &inherited.scopes);
        budget.count(resource.scopes.len() + inherited.len() + wanted.len());
        let wanted: HashSet<_, Hashing> = wanted.iter().map(|scope| &scope.id).collect();
        let mut seen = HashSet::<_, Hashing>::default();
        let scopes = scopes_of(self.set, resource)
            .chain(inherited.iter().copied())
            .filter(|&scope| (wanted.is_empty() || wanted.contains(&scope.id)) && seen.insert(&scope.id))
            .collect();
        ResourceAccess { resource: Some(resource), scopes, ..ResourceAccess::default() }
    }
}

/// Returns a resource's own scopes.
pub(super) fn scopes_of<'a>(set: &'a PolicySet, resource: &'a Resource) -> impl Iterator<Item = &'a Scope> {
    resource.scopes.iter().filter_map(|id| set.scope(id))
}

fn look_up<'a>(set: &'a PolicySet, kind: &str, budget: &mut Budget) -> Inherited<'a> {
    let parents: Vec<_> = set.resources_of_type(None, kind).take(FEW + 1).collect();
    budget.count(parents.len());
    if parents.len() <= FEW {
        return Inherited {
            scopes: parents.iter().flat_map(|parent| scopes_of(set, parent)).collect(),
            permissions: parents.iter().flat_map(|parent| set.permissions_on_resource(&parent.id)).collect(),
        };
    }
    let is_parent = |resource: &Resource| resource.owner.is_none() && resource.kind.as_deref() == Some(kind);
    let scopes = set
        .scopes()
        .inspect(|_| budget.count(1))
        .filter(|scope| set.type_has_scope(kind, &scope.id))
        .collect();
    let permissions = set
        .policies()
        .inspect(|policy| budget.count(1 + policy.resources.len()))
        .filter(|policy| policy.resources.iter().filter_map(|id| set.resource(id)).any(is_parent))
        .collect();
    Inherited { scopes, permissions }
}
