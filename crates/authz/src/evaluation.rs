//! Decides which resources and scopes a requester is granted.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

use keyraft_model::{
    MultiAttributes,
    authorization::{Policy, Resource, Scope},
};

use crate::{PolicySet, RealmNames, Requester};

/// The input of a decision.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The resource server.
    pub set: &'a PolicySet,
    /// Its realm.
    pub realm: &'a dyn RealmNames,
    /// Who asks.
    pub requester: &'a Requester,
}

/// Scopes of a resource, or scopes alone: Keycloak's `ResourcePermission`, and its `Permission` in a result.
#[derive(Clone, Debug, Default)]
pub struct Access<'a> {
    /// The resource.
    pub resource: Option<&'a Resource>,
    /// The scopes.
    pub scopes: Vec<&'a Scope>,
    /// The claims that were pushed with the request.
    pub claims: MultiAttributes,
    /// Whether an earlier RPT or a ticket has granted it already.
    pub is_granted: bool,
}

/// One entry of a ticket, of an earlier RPT or of the `permission` parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requested {
    /// The id or name of a resource.
    pub resource: Option<String>,
    /// The names of scopes.
    pub scopes: Vec<String>,
    /// The claims of an entry of an earlier RPT.
    pub claims: MultiAttributes,
}

/// A request of the UMA grant.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// What is requested; empty for everything that the requester may have.
    pub permissions: Vec<Requested>,
    /// The `scope` parameter, split at spaces.
    pub scopes: Vec<String>,
    /// The permissions of the RPT to upgrade, if there is an active one.
    pub previous: Option<Vec<Requested>>,
    /// The pushed claims.
    pub claims: MultiAttributes,
    /// `response_permissions_limit`.
    pub limit: Option<usize>,
    /// Whether the request has a permission ticket.
    pub has_ticket: bool,
}

/// The result of the UMA grant's evaluation.
#[derive(Clone, Debug, Default)]
pub struct Decision<'a> {
    /// What is granted.
    pub granted: Vec<Access<'a>>,
    /// Whether the request succeeds: Keycloak's `AuthorizationTokenService.isGranted`.
    pub is_granted: bool,
}

/// The result of a permission or policy, with those of the policies that it applies.
#[derive(Clone, Debug)]
pub struct PolicyResult<'a> {
    /// The permission or policy.
    pub policy: &'a Policy,
    /// Its result, after its logic is applied.
    pub is_granted: bool,
    /// Why, as an English sentence.
    pub reason: String,
    /// The results of the policies that it applies.
    pub applied: Vec<PolicyResult<'a>>,
}

/// The decision on one [`Access`], policy by policy.
#[derive(Clone, Debug)]
pub struct Explanation<'a> {
    /// What was asked.
    pub asked: Access<'a>,
    /// Whether any of it is granted.
    pub is_granted: bool,
    /// The granted scopes.
    pub granted_scopes: Vec<&'a Scope>,
    /// Why, as an English sentence.
    pub reason: String,
    /// The permissions that cover it.
    pub permissions: Vec<PolicyResult<'a>>,
}

/// The reason why there is no decision. Every such request is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request names a resource that does not exist.
    #[error("Resource with id [{0}] does not exist.")]
    UnknownResource(String),
    /// The request names only scopes that do not exist.
    #[error("One of the given scopes [{0}] is invalid")]
    UnknownScope(String),
    /// The evaluation needs more steps than it may take.
    #[error("The request needs too many policy evaluations. Ask for fewer resources.")]
    OverBudget,
}

/// Returns the part of `asked` that is granted: Keycloak's `DefaultPolicyEvaluator` with `DecisionPermissionCollector`.
pub fn evaluate<'a>(context: Context<'a>, asked: &[Access<'a>]) -> Result<Vec<Access<'a>>, Error> {
    todo!()
}

/// Decides like [`evaluate`], and returns the reasons.
pub fn explain<'a>(context: Context<'a>, asked: &[Access<'a>]) -> Result<Vec<Explanation<'a>>, Error> {
    todo!()
}

/// Returns everything that a requester can ask for: Keycloak's `Permissions.all`.
pub fn everything<'a>(context: Context<'a>) -> Result<Vec<Access<'a>>, Error> {
    todo!()
}

/// Returns the request for scopes of a resource, all of them if `scopes` is empty: Keycloak's
/// `Permissions.createResourcePermissions`.
pub fn access<'a>(set: &'a PolicySet, resource: &'a Resource, scopes: &[&'a Scope]) -> Access<'a> {
    todo!()
}

/// Resolves and decides a request of the UMA grant.
pub fn authorize<'a>(context: Context<'a>, request: &Request) -> Result<Decision<'a>, Error> {
    todo!()
}

/// Evaluates one permission or policy, with the policies that it applies.
pub fn grants(context: Context<'_>, policy: &Policy) -> Result<bool, Error> {
    todo!()
}

/// Evaluates like [`grants`], and returns the reasons.
pub fn explain_policy<'a>(context: Context<'a>, policy: &'a Policy) -> Result<PolicyResult<'a>, Error> {
    todo!()
}

/// Returns the resources with that URI or, if there are none and `with_patterns` is set, with the pattern that matches it
/// best: Keycloak's `PathMatcher`.
pub fn resources_at<'a>(set: &'a PolicySet, uri: &str, with_patterns: bool) -> Vec<&'a Resource> {
    todo!()
}

/// Checks the settings of a time or regex policy. Returns the field at fault and the message.
pub fn check_rule(policy: &Policy) -> Result<(), (&'static str, String)> {
    todo!()
}

/// Whether a policy can be evaluated. One that cannot denies, whatever its logic is.
pub fn is_supported(policy: &Policy) -> bool {
    todo!()
}
