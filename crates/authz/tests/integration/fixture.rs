//! Builds policy sets in which every id is the entity's name.

use keyraft_authz::{
    PolicySet, RealmNames, Requester,
    evaluation::{self, Decision, Error, EvaluationContext, RequestedAccess, ResourceAccess, UmaRequest},
};
use keyraft_model::{
    GroupId, RoleId, ScopeId, UnixMs,
    authorization::{AuthorizationEntity, Logic, Policy, Resource, ResourceServer, Rule, Scope},
};

/// A realm in which everything exists unless it is called `deleted`. A group's id is its path.
struct Realm;

impl RealmNames for Realm {
    fn has_role(&self, id: &RoleId) -> bool {
        id.as_str() != "deleted"
    }

    fn has_client_scope(&self, id: &ScopeId) -> bool {
        id.as_str() != "deleted"
    }

    fn group(&self, id: &GroupId) -> Option<(String, String)> {
        Some((id.as_str().rsplit_once('/')?.1.to_owned(), id.to_string()))
    }

    fn membership_path(&self, id: &GroupId) -> Option<String> {
        self.group(id).map(|(_, path)| path)
    }
}

pub(crate) fn context<'a>(set: &'a PolicySet, requester: &'a Requester) -> EvaluationContext<'a> {
    EvaluationContext { set, realm: &Realm, requester }
}

/// Returns Alice on 2024-02-29 at 13:30:15 UTC.
pub(crate) fn alice() -> Requester {
    Requester { user: Some("alice".into()), now: UnixMs(1_709_213_415_900), ..Requester::default() }
}

pub(crate) fn ids<'a, Id: From<&'a str>>(names: &[&'a str]) -> Vec<Id> {
    names.iter().copied().map(Id::from).collect()
}

pub(crate) fn policy(name: &str, rule: Rule, applied: &[&str]) -> Policy {
    Policy { id: name.into(), name: name.to_owned(), rule, policies: ids(applied), ..Policy::default() }
}

pub(crate) fn negative(policy: Policy) -> Policy {
    Policy { logic: Logic::Negative, ..policy }
}

/// Returns a resource with the scopes `read` and `write`.
pub(crate) fn resource(name: &str) -> Resource {
    Resource {
        id: name.into(),
        name: name.to_owned(),
        scopes: ids(&["read", "write"]),
        ..Resource::default()
    }
}

/// Returns a set with four scopes and the policies `yes` and `no`, which grant and deny Alice.
pub(crate) fn set_of(
    resources: impl IntoIterator<Item = Resource>,
    policies: impl IntoIterator<Item = Policy>,
) -> PolicySet {
    let mut set = PolicySet::new(ResourceServer { id: "server".into(), ..ResourceServer::default() });
    for name in ["read", "write", "share", "print"] {
        set.put(AuthorizationEntity::Scope(Scope {
            id: name.into(),
            name: name.to_owned(),
            ..Scope::default()
        }));
    }
    for resource in resources {
        set.put(AuthorizationEntity::Resource(resource));
    }
    let user = |name, user| policy(name, Rule::User { users: ids(&[user]) }, &[]);
    for policy in policies.into_iter().chain([user("yes", "alice"), user("no", "bob")]) {
        set.put(AuthorizationEntity::Policy(Box::new(policy)));
    }
    set
}

/// Parses `resource#scope,scope`.
pub(crate) fn requested(text: &str) -> RequestedAccess {
    let (resource, scopes) = text.split_once('#').unwrap_or((text, ""));
    RequestedAccess {
        resource: Some(resource.to_owned()).filter(|resource| !resource.is_empty()),
        scopes: scopes.split_terminator(',').map(str::to_owned).collect(),
        ..RequestedAccess::default()
    }
}

pub(crate) fn request(permissions: &[&str]) -> UmaRequest {
    UmaRequest {
        permissions: permissions.iter().map(|text| requested(text)).collect(),
        ..UmaRequest::default()
    }
}

pub(crate) fn authorize<'a>(
    set: &'a PolicySet,
    requester: &'a Requester,
    request: &UmaRequest,
) -> Result<Decision<'a>, Error> {
    evaluation::authorize(context(set, requester), request)
}

/// Returns sorted `resource#scope,scope`, with a `+` after an entry that has claims.
pub(crate) fn summary(granted: &[ResourceAccess<'_>]) -> Vec<String> {
    let line = |access: &ResourceAccess<'_>| {
        let mut scopes: Vec<_> = access.scopes.iter().map(|scope| scope.name.as_str()).collect();
        scopes.sort_unstable();
        let id = access.resource.map_or("", |resource| resource.id.as_str());
        format!("{id}#{}{}", scopes.join(","), if access.claims.is_empty() { "" } else { "+" })
    };
    let mut lines: Vec<_> = granted.iter().map(line).collect();
    lines.sort();
    lines
}
