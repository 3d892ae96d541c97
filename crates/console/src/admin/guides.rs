//! Names the page of the manual that explains each page of the console.

use super::route::{Route, parameter};

/// For the pages that are about no single task, such as Home.
const OVERVIEW: &str = "start/admin-console.md";

/// The start of a route's path, in which `*` stands for a parameter, and its guide. The longest match decides.
const GUIDES: &[(&str, &str)] = &[
    ("authentication", "guides/authentication-flows.md"),
    ("authentication/ciba-policy", "guides/ciba.md"),
    ("authentication/otp-policy", "guides/second-factors.md"),
    ("authentication/password-policy", "guides/passwords.md"),
    ("authentication/required-actions", "guides/required-actions.md"),
    ("authentication/second-factor", "guides/require-second-factor.md"),
    ("authentication/webauthn-passwordless-policy", "guides/passkeys.md"),
    ("authentication/webauthn-policy", "guides/passkeys.md"),
    ("client-scopes", "guides/roles-and-groups.md"),
    ("clients", "start/applications.md"),
    ("clients/*/agents", "guides/api-keys.md"),
    ("clients/*/agents/add", "guides/identity-assertions.md"),
    ("clients/*/agents/delegation", "guides/delegation.md"),
    ("clients/*/authorization", "guides/authorization.md"),
    ("clients/*/branding", "guides/themes.md"),
    ("clients/*/client-scopes", "guides/roles-and-groups.md"),
    ("clients/*/credentials", "guides/client-secrets.md"),
    ("clients/*/keys", "guides/token-encryption.md"),
    ("clients/*/provisioning", "guides/provisioning.md"),
    ("clients/*/roles", "guides/roles-and-groups.md"),
    ("clients/*/saml-attributes", "guides/saml.md"),
    ("clients/*/scope", "guides/roles-and-groups.md"),
    ("clients/*/sessions", "guides/logout.md"),
    ("clients/deleted", "guides/undo.md"),
    ("cluster", "operate/clustering.md"),
    ("confirmed", OVERVIEW),
    ("events", "guides/audit-log.md"),
    ("events/refusals", "operate/troubleshooting.md"),
    ("events/usage", "guides/usage.md"),
    ("find", OVERVIEW),
    ("groups", "guides/roles-and-groups.md"),
    ("help-desk", "guides/help-desk.md"),
    ("home", OVERVIEW),
    ("hooks", "guides/hooks.md"),
    ("identity-providers", "guides/identity-providers.md"),
    ("inspector", "guides/roles-and-groups.md"),
    ("inspector/saml", "guides/saml.md"),
    ("names", OVERVIEW),
    ("organizations", "guides/organizations.md"),
    ("organizations/*/self-service", "guides/organization-self-service.md"),
    ("permissions", "guides/admin-permissions.md"),
    ("realms", "start/concepts.md"),
    ("realms/import", "operate/import-and-export.md"),
    ("roles", "guides/roles-and-groups.md"),
    ("scim", "guides/scim.md"),
    ("scim/tokens", "guides/scim-tokens.md"),
    ("server", "operate/production.md"),
    ("sessions", "guides/logout.md"),
    ("sessions/agent-access", "guides/api-keys.md"),
    ("settings", "reference/admin-console-pages.md#realms-and-realm-settings"),
    ("settings/admin-protections", "operate/security.md#admin-protections"),
    ("settings/branding", "guides/themes.md"),
    ("settings/client-policies", "guides/client-policies.md"),
    ("settings/client-registration", "guides/client-policies.md"),
    ("settings/email", "guides/email.md"),
    ("settings/events", "guides/audit-log.md"),
    ("settings/export", "operate/import-and-export.md"),
    ("settings/history", "guides/undo.md"),
    ("settings/import", "operate/import-and-export.md"),
    ("settings/keys", "operate/production.md"),
    ("settings/localization", "guides/languages.md"),
    ("settings/login", "guides/registration.md"),
    ("settings/organizations", "guides/organization-self-service.md"),
    ("settings/security", "guides/lockout.md"),
    ("settings/sessions", "guides/session-lifetimes.md"),
    ("settings/tokens", "guides/session-lifetimes.md"),
    ("settings/user-profile", "guides/user-attributes.md"),
    ("test-sign-in", "start/applications.md"),
    ("user-federation", "guides/ldap.md"),
    ("users", "guides/add-user.md"),
    ("users/*/agent-access", "guides/api-keys.md"),
    ("users/*/credentials", "guides/help-desk.md"),
    ("users/*/delete", "guides/offboarding.md"),
    ("users/*/disable", "guides/offboarding.md"),
    ("users/*/end-dates", "guides/temporary-access.md"),
    ("users/*/groups", "guides/roles-and-groups.md"),
    ("users/*/identity-provider-links", "guides/linked-accounts.md"),
    ("users/*/invitation", "guides/invitations.md"),
    ("users/*/organizations", "guides/organizations.md"),
    ("users/*/sessions", "guides/logout.md"),
    ("users/*/unlock", "guides/lockout.md"),
    ("users/export", "guides/user-import.md"),
    ("users/import", "guides/user-import.md"),
    ("users/jobs", "reference/user-jobs.md"),
    ("users/removed", "guides/offboarding.md"),
    ("users/unlock", "guides/lockout.md"),
    ("webhooks", "guides/webhooks.md"),
    ("workflows", "guides/workflows.md"),
];

/// Returns the path below `docs/` of a route's guide.
pub fn guide_of(route: &Route) -> &'static str {
    find(route).unwrap_or(OVERVIEW)
}

fn find(route: &Route) -> Option<&'static str> {
    let matching = GUIDES.iter().filter(|(start, _)| starts_with(route, start));
    matching.max_by_key(|(start, _)| start.len()).map(|(_, guide)| *guide)
}

fn starts_with(route: &Route, start: &str) -> bool {
    let mut segments = route.path.split('/').map(|segment| parameter(segment).map_or(segment, |_| "*"));
    start.split('/').all(|wanted| segments.next() == Some(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::routes;

    #[test]
    fn every_route_has_a_guide_and_every_row_a_route() {
        let without: Vec<_> = routes().iter().filter(|route| find(route).is_none()).collect();
        let unused: Vec<_> = GUIDES
            .iter()
            .filter(|(start, _)| !routes().iter().any(|route| starts_with(route, start)))
            .collect();
        assert!(without.is_empty() && unused.is_empty(), "{without:?} {unused:?}");
    }
}
