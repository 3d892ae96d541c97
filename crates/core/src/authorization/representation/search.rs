//! Searches the entities of a resource server with the filters of Keycloak's lists. Results are ordered by name.

use std::collections::HashSet;

use keyraft_authz::{PolicySet, evaluation};
use keyraft_model::{
    AuthzScopeId, ResourceId, UserId,
    authorization::{Policy, Resource, Scope},
};

use super::{SubjectNames, filled};

/// The filters of a list of scopes. A blank filter is ignored, here and in the other queries.
#[derive(Clone, Debug, Default)]
pub struct ScopeQuery {
    /// The id.
    pub id: Option<String>,
    /// A part of the name, in any case. `*` matches any text.
    pub name: Option<String>,
    /// The number of results to skip.
    pub first: usize,
    /// The most results; `None` for all.
    pub max: Option<usize>,
}

/// The filters of a list of resources.
#[derive(Clone, Debug, Default)]
pub struct ResourceQuery {
    /// The id.
    pub id: Option<String>,
    /// A part of the name, or all of it if `exact_name` is set.
    pub name: Option<String>,
    /// Whether `name` is the whole name, in any case.
    pub exact_name: bool,
    /// One of the URIs.
    pub uri: Option<String>,
    /// Whether the resource whose pattern best matches `uri` is returned if there is no other result.
    pub matching_uri: bool,
    /// The id or name of a user or of the resource server's client.
    pub owner: Option<String>,
    /// A part of the type.
    pub kind: Option<String>,
    /// A part of the name of a scope.
    pub scope: Option<String>,
    /// The number of results to skip.
    pub first: usize,
    /// The most results; `None` for all.
    pub max: Option<usize>,
}

/// The filters of a list of policies and permissions.
#[derive(Clone, Debug, Default)]
pub struct PolicyQuery {
    /// The id.
    pub id: Option<String>,
    /// A part of the name.
    pub name: Option<String>,
    /// A part of the type.
    pub kind: Option<String>,
    /// A part of the resource type.
    pub resource_type: Option<String>,
    /// The id of a resource, or a part of a name, which stands for the first resource that has it.
    pub resource: Option<String>,
    /// The id of a scope or a part of its name, likewise.
    pub scope: Option<String>,
    /// Whether only permissions, or only policies, are listed.
    pub permission: Option<bool>,
    /// The id of the user who manages them. Without it, those that users manage are left out.
    pub owner: Option<String>,
    /// The number of results to skip.
    pub first: usize,
    /// The most results; `None` for all.
    pub max: Option<usize>,
}

/// A filter on a part of a text.
pub(crate) struct Like(Option<String>);

impl Like {
    pub(crate) fn new(filter: Option<&String>) -> Self {
        Self(filled(filter).map(str::to_lowercase))
    }

    pub(crate) fn matches(&self, text: Option<&str>) -> bool {
        let Some(filter) = &self.0 else { return true };
        let Some(text) = text.map(str::to_lowercase) else { return false };
        filter.split('*').try_fold(text.as_str(), |rest, part| Some(rest.split_once(part)?.1)).is_some()
    }
}

fn same_text(one: &str, other: &str) -> bool {
    one.chars().flat_map(char::to_lowercase).eq(other.chars().flat_map(char::to_lowercase))
}

fn page<T>(results: impl Iterator<Item = T>, first: usize, max: Option<usize>) -> Vec<T> {
    results.skip(first).take(max.unwrap_or(usize::MAX)).collect()
}

/// Returns a page of scopes.
pub fn search_scopes<'a>(set: &'a PolicySet, query: &ScopeQuery) -> Vec<&'a Scope> {
    let id = filled(query.id.as_ref());
    let name = Like::new(query.name.as_ref());
    let matches =
        |scope: &&Scope| id.is_none_or(|id| id == scope.id.as_str()) && name.matches(Some(&scope.name));
    page(set.scopes().filter(matches), query.first, query.max)
}

/// Returns a page of resources. `names` has what the query mentions.
pub fn search_resources<'a>(
    set: &'a PolicySet,
    names: &SubjectNames,
    query: &ResourceQuery,
) -> Vec<&'a Resource> {
    let id = filled(query.id.as_ref());
    let uri = filled(query.uri.as_ref());
    let whole_name = filled(query.name.as_ref()).filter(|_| query.exact_name);
    let name = Like::new(query.name.as_ref().filter(|_| !query.exact_name));
    let kind = Like::new(query.kind.as_ref());
    let owner: Option<Option<UserId>> = filled(query.owner.as_ref()).map(|owner| {
        let is_server = owner == set.server.id.as_str() || names.client(owner) == Some(&set.server.id);
        (!is_server).then(|| names.user(owner).cloned().unwrap_or_else(|| UserId::from(owner)))
    });
    let scopes: Option<HashSet<&AuthzScopeId>> = filled(query.scope.as_ref()).map(|_| {
        let query = ScopeQuery { name: query.scope.clone(), ..ScopeQuery::default() };
        search_scopes(set, &query).into_iter().map(|scope| &scope.id).collect()
    });
    let matches = |resource: &&Resource| {
        owner.as_ref().is_none_or(|owner| *owner == resource.owner)
            && whole_name.is_none_or(|name| same_text(name, &resource.name))
            && uri.is_none_or(|uri| resource.uris.iter().any(|own| same_text(uri, own)))
            && scopes.as_ref().is_none_or(|scopes| resource.scopes.iter().any(|id| scopes.contains(id)))
            && name.matches(Some(&resource.name))
            && kind.matches(resource.kind.as_deref())
    };
    // A policy enforcer looks up a URI or a name as it was registered, so only another spelling needs a scan.
    let mut indexed: Vec<&Resource> = match (id, uri, whole_name, &owner) {
        (Some(id), ..) => set.resource(&ResourceId::from(id)).into_iter().collect(),
        (_, Some(uri), ..) => set.resources_with_uri(uri).collect(),
        (_, _, Some(name), _) => set.resources_named(name).collect(),
        (.., Some(owner @ Some(_))) => set.resources_of(owner.as_ref()).collect(),
        _ => Vec::new(),
    };
    indexed.retain(|resource| matches(resource));
    indexed.sort_by_key(|resource| (&resource.name, &resource.id));
    let found = if indexed.is_empty() && id.is_none() {
        page(set.resources().filter(matches), query.first, query.max)
    } else {
        page(indexed.into_iter(), query.first, query.max)
    };
    match uri.filter(|_| query.matching_uri && found.is_empty()) {
        Some(uri) => page(evaluation::resources_at(set, uri, true).into_iter(), query.first, Some(1)),
        None => found,
    }
}

/// Returns a page of policies and permissions; `None` if the query names a resource or scope that does not exist.
pub fn search_policies<'a>(set: &'a PolicySet, query: &PolicyQuery) -> Option<Vec<&'a Policy>> {
    let id = filled(query.id.as_ref());
    let owner = filled(query.owner.as_ref());
    let resource = match filled(query.resource.as_ref()) {
        Some(id) => Some(set.resource(&ResourceId::from(id)).or_else(|| {
            let name = query.resource.clone();
            let owner = query.owner.clone();
            let query = ResourceQuery { name, owner, max: Some(1), ..ResourceQuery::default() };
            search_resources(set, &SubjectNames::default(), &query).pop()
        })?),
        None => None,
    };
    let scope = match filled(query.scope.as_ref()) {
        Some(id) => Some(set.scope(&AuthzScopeId::from(id)).or_else(|| {
            let query = ScopeQuery { name: query.scope.clone(), max: Some(1), ..ScopeQuery::default() };
            search_scopes(set, &query).pop()
        })?),
        None => None,
    };
    let [name, kind, resource_type] =
        [&query.name, &query.kind, &query.resource_type].map(|filter| Like::new(filter.as_ref()));
    let matches = |policy: &&Policy| {
        owner == policy.owner.as_ref().map(UserId::as_str)
            && id.is_none_or(|id| id == policy.id.as_str())
            && query.permission.is_none_or(|wanted| wanted == policy.rule.is_permission())
            && resource.is_none_or(|resource| policy.resources.contains(&resource.id))
            && scope.is_none_or(|scope| policy.scopes.contains(&scope.id))
            && name.matches(Some(&policy.name))
            && kind.matches(Some(policy.rule.type_name()))
            && resource_type.matches(policy.resource_type.as_deref())
    };
    Some(page(set.policies().filter(matches), query.first, query.max))
}
