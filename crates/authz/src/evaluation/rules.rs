//! Evaluates the policies that test the requester, before their logic is applied.

use std::collections::HashSet;

use keyraft_model::{
    MultiAttributes, PolicyId, RoleId,
    authorization::{GroupRef, Policy, Requirement, Rule},
};

use super::{
    EvaluationContext, claims,
    policies::{Evaluator, Verdict},
    script, time,
};

/// The longest claim that a regex policy tests, in bytes.
const MAX_CLAIM: usize = 16 * 1024;

const ROLE_REASONS: [&str; 3] = [
    "The requester lacks a required role.",
    "The requester has none of the roles.",
    "The requester has one of the roles, and all that are required.",
];
const CLIENT_SCOPE_REASONS: [&str; 3] = [
    "The token lacks a required client scope.",
    "The token has none of the client scopes.",
    "The token has one of the client scopes, and all that are required.",
];

impl Evaluator<'_> {
    /// Returns the result of a policy's rule; `None` if the policy combines others instead.
    pub(super) fn rule(&mut self, policy: &Policy) -> Option<Verdict> {
        let EvaluationContext { realm, requester, .. } = self.context;
        Some(match &policy.rule {
            Rule::Role { roles, fetch_roles } => {
                self.budget.count(roles.len());
                let by = |held: &HashSet<RoleId>| {
                    let existing = roles.iter().filter(|role| realm.has_role(&role.id));
                    requirements(existing, |id| held.contains(id), ROLE_REASONS)
                };
                let verdict = by(if *fetch_roles == Some(true) {
                    &requester.stored_roles
                } else {
                    &requester.token_roles
                });
                if requester.has_partial_roles
                    && !verdict.is_granted()
                    && by(&requester.stored_roles).is_granted()
                {
                    Verdict::unknown("The requester has the roles, but not within the scope of the client.")
                } else {
                    verdict
                }
            }
            Rule::ClientScope { client_scopes } => {
                self.budget.count(client_scopes.len());
                let existing = client_scopes.iter().filter(|scope| realm.has_client_scope(&scope.id));
                requirements(existing, |id| requester.client_scopes.contains(id), CLIENT_SCOPE_REASONS)
            }
            Rule::User { users } => {
                self.budget.count(users.len());
                if requester.as_user().is_some_and(|user| users.contains(user)) {
                    Verdict::grant("The requester is one of the users.")
                } else {
                    Verdict::deny("The requester is not one of the users.")
                }
            }
            Rule::Client { clients } => {
                self.budget.count(clients.len());
                if requester.client.as_ref().is_some_and(|client| clients.contains(client)) {
                    Verdict::grant("The request comes through one of the clients.")
                } else {
                    Verdict::deny("The request comes through none of the clients.")
                }
            }
            Rule::Group { groups, groups_claim } => self.groups(groups, groups_claim.as_deref()),
            Rule::Time(rule) => time::verdict(rule, requester),
            Rule::Regex { target_claim, pattern, target_context_attributes } => {
                let (attributes, is_partial) = if *target_context_attributes {
                    (&requester.context, requester.has_partial_context)
                } else {
                    (&requester.claims, requester.has_partial_claims)
                };
                self.regex(&policy.id, pattern, attributes, is_partial, target_claim)
            }
            Rule::Js { code } if script::only_grants(code) => {
                Verdict::grant("The script is Keycloak's default, which always grants.")
            }
            Rule::Js { .. } => Verdict::unknown("JavaScript policies are not run."),
            Rule::Other { .. } => Verdict::unknown("Policies of this type are not supported."),
            Rule::Aggregate | Rule::Resource | Rule::Scope | Rule::Uma => return None,
        })
    }

    fn groups(&mut self, groups: &[GroupRef], claim: Option<&str>) -> Verdict {
        let EvaluationContext { realm, requester, .. } = self.context;
        let claimed = claim.and_then(|claim| requester.claims.get(claim)).filter(|values| !values.is_empty());
        let memberships = claimed.unwrap_or(&requester.group_paths);
        self.budget.count(groups.len() * memberships.len().max(1));
        // Prevents access through another group of the same name, which a claim without paths cannot tell apart.
        let means_namesake = |group: &GroupRef| {
            realm.membership_path(&group.id).is_some_and(|own| {
                let has_same_name = |held: &String| held.rsplit('/').next() == own.rsplit('/').next();
                !requester.group_paths.contains(&own) && requester.group_paths.iter().any(has_same_name)
            })
        };
        let is_member = groups.iter().any(|group| {
            let known = if claimed.is_some() {
                realm.group(&group.id).map(|(name, path)| (Some(name), path))
            } else {
                realm.membership_path(&group.id).map(|path| (None, path))
            };
            let Some((name, path)) = known else { return false };
            memberships.iter().any(|held| {
                let is_below = held.strip_prefix(&path).is_some_and(|rest| rest.starts_with('/'));
                *held == path || (group.extend_children && is_below)
            }) || (name.is_some_and(|name| memberships.contains(&name)) && !means_namesake(group))
        });
        if is_member {
            Verdict::grant("The requester is a member of one of the groups.")
        } else {
            Verdict::deny("The requester is a member of none of the groups.")
        }
    }

    fn regex(
        &mut self,
        id: &PolicyId,
        text: &str,
        attributes: &MultiAttributes,
        is_partial: bool,
        claim: &str,
    ) -> Verdict {
        let budget = &mut self.budget;
        let verdict =
            self.context.set.patterns.with(id, text, |pattern| match claims::target(attributes, claim) {
                Err(_) => Verdict::unknown("The claim at the start of the path is not JSON."),
                Ok(None) if is_partial => {
                    Verdict::unknown("The claim is not available in this kind of request.")
                }
                Ok(None) => Verdict::deny("The claim is missing."),
                Ok(Some(value)) if value.len() > MAX_CLAIM => {
                    Verdict::unknown("The claim is longer than 16 KiB.")
                }
                Ok(Some(value)) => {
                    budget.count(value.len() * (1 + text.len() / 8));
                    match pattern.test(&value) {
                        Some(true) => Verdict::grant("The claim matches the pattern."),
                        Some(false) => Verdict::deny("The claim does not match the pattern."),
                        None => Verdict::unknown("The pattern's anchors are not supported for this claim."),
                    }
                }
            });
        verdict.unwrap_or(Verdict::unknown("The pattern is invalid or not supported."))
    }
}

/// Grants if all required entries and at least one entry are held.
fn requirements<'a, Id: 'a>(
    entries: impl Iterator<Item = &'a Requirement<Id>>,
    is_held: impl Fn(&Id) -> bool,
    [lacks_required, has_none, has_enough]: [&'static str; 3],
) -> Verdict {
    let mut verdict = Verdict::deny(has_none);
    for entry in entries {
        if is_held(&entry.id) {
            verdict = Verdict::grant(has_enough);
        } else if entry.required {
            return Verdict::deny(lacks_required);
        }
    }
    verdict
}
