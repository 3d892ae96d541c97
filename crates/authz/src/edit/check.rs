//! The rules and limits that an entity must meet before it is stored.

use std::collections::HashMap;

use keyraft_model::{
    Conflict, PolicyId, UserId,
    authorization::{Policy, Resource, Rule, Scope, Ticket},
};

use super::{EditError, PolicySetEdit};
use crate::{PolicySet, evaluation};

/// The most characters of an id, a name, a type or a claim, as in Keycloak's columns.
const MAX_NAME: usize = 255;
/// The most characters of a URI or a description.
const MAX_TEXT: usize = 4_096;
/// The most URIs, and the most scopes, of a resource.
const MAX_PER_RESOURCE: usize = 1_000;
/// The most entries of each list of a policy.
const MAX_PER_POLICY: usize = 10_000;
/// The most bytes of a resource's attributes or URIs, of a script, and of a policy's other settings.
const MAX_BYTES: usize = 64 << 10;
/// The most policies in a chain in which each applies the next.
pub(super) const MAX_DEPTH: usize = 32;

pub(super) fn invalid(field: &'static str, rule: impl Into<String>) -> EditError {
    EditError::Invalid { field, rule: rule.into() }
}

pub(super) fn scope(set: &PolicySet, scope: &Scope) -> Result<(), EditError> {
    name("id", scope.id.as_str())?;
    name("name", &scope.name)?;
    text("displayName", scope.display_name.as_deref(), MAX_NAME)?;
    text("iconUri", scope.icon_uri.as_deref(), MAX_TEXT)?;
    if set.scope_by_name(&scope.name).is_some_and(|other| other.id != scope.id) {
        return Err(EditError::Duplicate { what: Conflict::Scope, name: scope.name.clone() });
    }
    capacity(set, usize::from(set.scope(&scope.id).is_none()))
}

pub(super) fn resource(set: &PolicySet, resource: &Resource) -> Result<(), EditError> {
    name("_id", resource.id.as_str())?;
    name("name", &resource.name)?;
    text("displayName", resource.display_name.as_deref(), MAX_NAME)?;
    text("type", resource.kind.as_deref(), MAX_NAME)?;
    text("owner", resource.owner.as_ref().map(UserId::as_str), MAX_NAME)?;
    text("icon_uri", resource.icon_uri.as_deref(), MAX_TEXT)?;
    count("uris", resource.uris.len(), MAX_PER_RESOURCE)?;
    resource.uris.iter().try_for_each(|uri| text("uris", Some(uri), MAX_TEXT))?;
    bytes("uris", resource.uris.iter())?;
    bytes("attributes", resource.attributes.iter().flat_map(|(name, values)| values.iter().chain([name])))?;
    count("scopes", resource.scopes.len(), MAX_PER_RESOURCE)?;
    exist("scopes", "Scope", &resource.scopes, |id| set.scope(id).is_some())?;
    let before = set.resource(&resource.id);
    // The tickets and permissions of the former owner would still apply.
    if before.is_some_and(|before| before.owner != resource.owner) {
        return Err(invalid("owner", "The owner of a resource cannot be changed"));
    }
    let namesake = set.resource_by_name(resource.owner.as_ref(), &resource.name);
    if namesake.is_some_and(|other| other.id != resource.id) {
        return Err(EditError::Duplicate { what: Conflict::Resource, name: resource.name.clone() });
    }
    capacity(set, usize::from(before.is_none()))
}

pub(super) fn policy(set: &PolicySet, policy: &Policy) -> Result<(), EditError> {
    name("id", policy.id.as_str())?;
    name("name", &policy.name)?;
    name("type", policy.rule.type_name())?;
    text("description", policy.description.as_deref(), MAX_TEXT)?;
    text("resourceType", policy.resource_type.as_deref(), MAX_NAME)?;
    bytes("config", policy.extra.iter().flat_map(|(name, value)| [name, value]))?;
    count("resources", policy.resources.len(), MAX_PER_POLICY)?;
    count("scopes", policy.scopes.len(), MAX_PER_POLICY)?;
    count("policies", policy.policies.len(), MAX_PER_POLICY)?;
    rule(&policy.rule)?;
    if set.policy_by_name(&policy.name).is_some_and(|other| other.id != policy.id) {
        return Err(EditError::Duplicate { what: Conflict::Policy, name: policy.name.clone() });
    }
    exist("resources", "Resource", &policy.resources, |id| set.resource(id).is_some())?;
    exist("scopes", "Scope", &policy.scopes, |id| set.scope(id).is_some())?;
    exist("policies", "Policy", &policy.policies, |id| *id == policy.id || set.policy(id).is_some())?;
    nesting(set, policy)?;
    // A stored pattern keeps denying, and blocks no other change.
    let kept = set.policy(&policy.id).and_then(evaluation::unsupported_pattern);
    if kept.is_none() || kept != evaluation::unsupported_pattern(policy) {
        evaluation::check_rule(policy).map_err(|(field, rule)| invalid(field, rule))?;
    }
    capacity(set, usize::from(set.policy(&policy.id).is_none()))
}

pub(super) fn ticket(set: &PolicySet, ticket: &Ticket) -> Result<(), EditError> {
    name("id", ticket.id.as_str())?;
    name("requester", ticket.requester.as_str())?;
    exist("resource", "Resource", std::slice::from_ref(&ticket.resource), |id| set.resource(id).is_some())?;
    exist("scope", "Scope", ticket.scope.as_slice(), |id| set.scope(id).is_some())?;
    let mut others = set.tickets_on(&ticket.resource, &ticket.requester);
    if let Some(other) = others.find(|other| other.id != ticket.id && other.scope == ticket.scope) {
        return Err(EditError::Duplicate { what: Conflict::Ticket, name: other.id.to_string() });
    }
    let before = set.ticket(&ticket.id);
    // A grant may add a permission and its user policy.
    let is_new_grant = ticket.granted.is_some() && before.is_none_or(|before| before.granted.is_none());
    capacity(set, usize::from(before.is_none()) + 2 * usize::from(is_new_grant))
}

fn rule(rule: &Rule) -> Result<(), EditError> {
    match rule {
        Rule::Role { roles, .. } => count("roles", roles.len(), MAX_PER_POLICY),
        Rule::User { users } => count("users", users.len(), MAX_PER_POLICY),
        Rule::Client { clients } => count("clients", clients.len(), MAX_PER_POLICY),
        Rule::ClientScope { client_scopes } => count("clientScopes", client_scopes.len(), MAX_PER_POLICY),
        Rule::Group { groups, groups_claim } => {
            text("groupsClaim", groups_claim.as_deref(), MAX_NAME)?;
            count("groups", groups.len(), MAX_PER_POLICY)
        }
        Rule::Regex { target_claim, pattern, .. } => {
            text("targetClaim", Some(target_claim), MAX_NAME)?;
            text("pattern", Some(pattern), MAX_TEXT)
        }
        Rule::Js { code } => bytes("code", std::iter::once(code)),
        Rule::Time(_) | Rule::Aggregate | Rule::Resource | Rule::Scope | Rule::Uma | Rule::Other { .. } => {
            Ok(())
        }
    }
}

/// Refuses a cycle, and a chain longer than [`MAX_DEPTH`]. Stored chains are within it, which bounds the recursion.
fn nesting(set: &PolicySet, policy: &Policy) -> Result<(), EditError> {
    let mut known = HashMap::new();
    let cycle = || invalid("policies", format!("Circular reference found [{}].", policy.name));
    let below = height(set, policy, &policy.id, &mut known).ok_or_else(cycle)?;
    // Very many permissions may apply one policy, so they are visited only if its chains grow.
    let before = set.policy(&policy.id).and_then(|before| height(set, before, &policy.id, &mut known));
    if before.is_none_or(|before| below > before)
        && below + depth(set, &policy.id, &mut HashMap::new()) > MAX_DEPTH
    {
        return Err(invalid("policies", format!("Policies may be nested at most {MAX_DEPTH} deep")));
    }
    Ok(())
}

/// Returns the length of the longest chain that begins with `policy`; `None` if one leads to `root`.
fn height<'a>(
    set: &'a PolicySet,
    policy: &'a Policy,
    root: &PolicyId,
    known: &mut HashMap<&'a PolicyId, usize>,
) -> Option<usize> {
    let mut longest = 0;
    for id in &policy.policies {
        if id == root {
            return None;
        }
        let length = match (known.get(id), set.policy(id)) {
            (Some(length), _) => *length,
            (None, Some(applied)) => height(set, applied, root, known)?,
            (None, None) => 0,
        };
        known.insert(id, length);
        longest = longest.max(length);
    }
    Some(longest + 1)
}

/// Returns the length of the longest chain of policies above a policy.
fn depth<'a>(set: &'a PolicySet, id: &PolicyId, known: &mut HashMap<&'a PolicyId, usize>) -> usize {
    let mut longest = 0;
    for dependent in set.dependents(id) {
        let length = known.get(&dependent.id).copied().unwrap_or_else(|| depth(set, &dependent.id, known));
        known.insert(&dependent.id, length);
        longest = longest.max(length + 1);
    }
    longest
}

fn capacity(set: &PolicySet, added: usize) -> Result<(), EditError> {
    if added > 0 && set.size() + added > PolicySetEdit::MAX_ENTITIES {
        let most = PolicySetEdit::MAX_ENTITIES;
        let rule =
            format!("A resource server may have at most {most} scopes, resources, policies and tickets");
        return Err(invalid("resourceServer", rule));
    }
    Ok(())
}

fn exist<Id: std::fmt::Display>(
    field: &'static str,
    what: &str,
    ids: &[Id],
    exists: impl Fn(&Id) -> bool,
) -> Result<(), EditError> {
    let missing = ids.iter().find(|id| !exists(id));
    missing.map_or(Ok(()), |id| Err(invalid(field, format!("{what} [{id}] does not exist"))))
}

fn name(field: &'static str, value: &str) -> Result<(), EditError> {
    if value.trim().is_empty() {
        return Err(invalid(field, format!("{field} must not be empty")));
    }
    text(field, Some(value), MAX_NAME)
}

fn text(field: &'static str, value: Option<&str>, most: usize) -> Result<(), EditError> {
    let value = value.unwrap_or_default();
    if value.contains('\0') {
        return Err(invalid(field, format!("{field} must not contain a NUL character")));
    }
    if value.chars().count() > most {
        return Err(invalid(field, format!("{field} may have at most {most} characters")));
    }
    Ok(())
}

fn count(field: &'static str, entries: usize, most: usize) -> Result<(), EditError> {
    if entries > most {
        return Err(invalid(field, format!("{field} may have at most {most} entries")));
    }
    Ok(())
}

/// Each string counts one byte more, so that empty ones are limited too.
fn bytes<'a>(field: &'static str, strings: impl Iterator<Item = &'a String>) -> Result<(), EditError> {
    if strings.map(|string| string.len() + 1).sum::<usize>() > MAX_BYTES {
        return Err(invalid(field, format!("{field} may have at most {MAX_BYTES} bytes")));
    }
    Ok(())
}
