//! Operations that are told of, as on the original: most changes, and a few that change nothing.

use keyraft_core::audit::Place;

/// One row.
pub(super) struct Row {
    method: &'static str,
    path: &'static str,
    /// `CREATE`, `UPDATE`, `DELETE` or `ACTION`.
    pub(super) operation: &'static str,
    /// The kind of thing.
    pub(super) resource: &'static str,
    more: &'static [&'static str],
}

impl Row {
    /// Whether it changes what is told of.
    pub(super) fn is_of_settings(&self) -> bool {
        self.path == "~/events/config"
    }

    /// Whether nothing is kept of the body.
    pub(super) fn is_bare(&self) -> bool {
        self.more.contains(&"bare")
    }

    /// Whether the event's path ends with the id or name of what was made.
    pub(super) fn names_made(&self) -> bool {
        self.more.contains(&"path")
    }

    /// Whether the id of what was made stands in what is kept of the body, and where.
    pub(super) fn shows_made(&self) -> Option<Place> {
        let place = |word: &str, place| self.more.contains(&word).then_some(place);
        place("id", Place::First).or(place("last", Place::Last))
    }
}

/// The row of an operation; none: it is not told of. A `PATCH` has the event of the `PUT`.
pub(super) fn find(method: &str, path: &str) -> Option<&'static Row> {
    let method = if method == "PATCH" { "PUT" } else { method };
    ROWS.iter().find(|row| row.method == method && row.path == path)
}

macro_rules! rows {
    ($($method:ident $path:literal $operation:ident $resource:ident $(+ $more:ident)*;)*) => {
        static ROWS: &[Row] = &[$(Row {
            method: stringify!($method),
            path: $path,
            operation: stringify!($operation),
            resource: stringify!($resource),
            more: &[$(stringify!($more)),*],
        }),*];
    };
}

rows! {
    PUT "~" UPDATE REALM;
    PUT "~/events/config" UPDATE REALM;
    POST "~/logout-all" ACTION REALM;
    POST "~/push-revocation" ACTION REALM;
    POST "~/clear-realm-cache" ACTION REALM;
    POST "~/clear-user-cache" ACTION REALM;
    POST "~/clear-keys-cache" ACTION REALM;
    POST "~/clear-crl-cache" ACTION REALM;
    DELETE "~/sessions/{session}" DELETE USER_SESSION;
    POST "~/partialImport" CREATE REALM;
    DELETE "~/attack-detection/brute-force/users" DELETE USER_LOGIN_FAILURE;
    DELETE "~/attack-detection/brute-force/users/{userId}" DELETE USER_LOGIN_FAILURE;

    PUT "~/users/profile" UPDATE USER_PROFILE;

    POST "~/users" CREATE USER + path;
    PUT "~/users/{user-id}" UPDATE USER;
    DELETE "~/users/{user-id}" DELETE USER;
    DELETE "~/users/{user-id}/credentials/{credentialId}" ACTION USER;
    PUT "~/users/{user-id}/reset-password" ACTION USER + bare;
    PUT "~/users/{user-id}/reset-password-email" ACTION USER;
    PUT "~/users/{user-id}/execute-actions-email" ACTION USER + bare;
    PUT "~/users/{user-id}/send-verify-email" ACTION USER;
    POST "~/users/{user-id}/logout" ACTION USER;
    POST "~/users/{user-id}/impersonation" ACTION USER;
    DELETE "~/users/{user-id}/consents/{client}" ACTION USER;
    POST "~/users/{user-id}/federated-identity/{provider}" CREATE USER;
    DELETE "~/users/{user-id}/federated-identity/{provider}" DELETE USER;
    PUT "~/users/{user-id}/groups/{groupId}" CREATE GROUP_MEMBERSHIP;
    DELETE "~/users/{user-id}/groups/{groupId}" DELETE GROUP_MEMBERSHIP;
    POST "~/users/{user-id}/role-mappings/realm" CREATE REALM_ROLE_MAPPING;
    DELETE "~/users/{user-id}/role-mappings/realm" DELETE REALM_ROLE_MAPPING;
    POST "~/users/{user-id}/role-mappings/clients/{client-id}" CREATE CLIENT_ROLE_MAPPING;
    DELETE "~/users/{user-id}/role-mappings/clients/{client-id}" DELETE CLIENT_ROLE_MAPPING;

    POST "~/groups" CREATE GROUP + path + id;
    POST "~/groups/{group-id}/children" CREATE GROUP + id;
    PUT "~/groups/{group-id}" UPDATE GROUP;
    DELETE "~/groups/{group-id}" DELETE GROUP;
    PUT "~/default-groups/{groupId}" CREATE GROUP;
    DELETE "~/default-groups/{groupId}" DELETE GROUP;
    POST "~/groups/{group-id}/role-mappings/realm" CREATE REALM_ROLE_MAPPING;
    DELETE "~/groups/{group-id}/role-mappings/realm" DELETE REALM_ROLE_MAPPING;
    POST "~/groups/{group-id}/role-mappings/clients/{client-id}" CREATE CLIENT_ROLE_MAPPING;
    DELETE "~/groups/{group-id}/role-mappings/clients/{client-id}" DELETE CLIENT_ROLE_MAPPING;

    POST "~/organizations" CREATE ORGANIZATION + path + id;
    PUT "~/organizations/{org-id}" UPDATE ORGANIZATION;
    DELETE "~/organizations/{org-id}" DELETE ORGANIZATION;
    POST "~/organizations/{org-id}/members" CREATE ORGANIZATION_MEMBERSHIP;
    DELETE "~/organizations/{org-id}/members/{member-id}" DELETE ORGANIZATION_MEMBERSHIP;
    POST "~/organizations/{org-id}/members/invite-user" ACTION ORGANIZATION_MEMBERSHIP;
    POST "~/organizations/{org-id}/members/invite-existing-user" ACTION ORGANIZATION_MEMBERSHIP;
    POST "~/organizations/{org-id}/invitations/{id}/resend" ACTION ORGANIZATION_MEMBERSHIP;
    DELETE "~/organizations/{org-id}/invitations/{id}" DELETE ORGANIZATION_MEMBERSHIP;
    POST "~/organizations/{org-id}/groups" CREATE ORGANIZATION_GROUP + id;
    POST "~/organizations/{org-id}/groups/{group-id}/children" CREATE ORGANIZATION_GROUP + id;
    PUT "~/organizations/{org-id}/groups/{group-id}" UPDATE ORGANIZATION_GROUP;
    DELETE "~/organizations/{org-id}/groups/{group-id}" DELETE ORGANIZATION_GROUP + bare;
    PUT "~/organizations/{org-id}/groups/{group-id}/members/{userId}" CREATE ORGANIZATION_GROUP_MEMBERSHIP;
    DELETE "~/organizations/{org-id}/groups/{group-id}/members/{userId}" DELETE ORGANIZATION_GROUP_MEMBERSHIP;
    POST "~/organizations/{org-id}/groups/{group-id}/role-mappings/realm" CREATE REALM_ROLE_MAPPING;
    DELETE "~/organizations/{org-id}/groups/{group-id}/role-mappings/realm" DELETE REALM_ROLE_MAPPING;
    POST "~/organizations/{org-id}/groups/{group-id}/role-mappings/clients/{client-id}" CREATE CLIENT_ROLE_MAPPING;
    DELETE "~/organizations/{org-id}/groups/{group-id}/role-mappings/clients/{client-id}" DELETE CLIENT_ROLE_MAPPING;

    POST "~/roles" CREATE REALM_ROLE + path + id;
    PUT "~/roles/{role-name}" UPDATE REALM_ROLE;
    DELETE "~/roles/{role-name}" DELETE REALM_ROLE;
    POST "~/roles/{role-name}/composites" CREATE REALM_ROLE;
    DELETE "~/roles/{role-name}/composites" DELETE REALM_ROLE;
    PUT "~/roles-by-id/{role-id}" UPDATE REALM_ROLE;
    DELETE "~/roles-by-id/{role-id}" DELETE REALM_ROLE;
    POST "~/roles-by-id/{role-id}/composites" CREATE REALM_ROLE;
    DELETE "~/roles-by-id/{role-id}/composites" DELETE REALM_ROLE;
    POST "~/clients/{client-uuid}/roles" CREATE CLIENT_ROLE + path + id;
    PUT "~/clients/{client-uuid}/roles/{role-name}" UPDATE CLIENT_ROLE;
    DELETE "~/clients/{client-uuid}/roles/{role-name}" DELETE CLIENT_ROLE;
    POST "~/clients/{client-uuid}/roles/{role-name}/composites" CREATE CLIENT_ROLE;
    DELETE "~/clients/{client-uuid}/roles/{role-name}/composites" DELETE CLIENT_ROLE;

    POST "~/clients" CREATE CLIENT + path + id;
    PUT "~/clients/{client-uuid}" UPDATE CLIENT;
    DELETE "~/clients/{client-uuid}" DELETE CLIENT;
    POST "~/clients/{client-uuid}/client-secret" ACTION CLIENT;
    DELETE "~/clients/{client-uuid}/client-secret/rotated" DELETE CLIENT;
    POST "~/clients/{client-uuid}/registration-access-token" ACTION CLIENT;
    POST "~/clients/{client-uuid}/push-revocation" ACTION CLIENT;
    POST "~/clients/{client-uuid}/nodes" CREATE CLUSTER_NODE + path + bare;
    DELETE "~/clients/{client-uuid}/nodes/{node}" DELETE CLUSTER_NODE;
    GET "~/clients/{client-uuid}/test-nodes-available" ACTION CLUSTER_NODE;
    POST "~/clients/{client-uuid}/scope-mappings/realm" CREATE REALM_SCOPE_MAPPING;
    DELETE "~/clients/{client-uuid}/scope-mappings/realm" DELETE REALM_SCOPE_MAPPING;
    POST "~/clients/{client-uuid}/scope-mappings/clients/{client}" CREATE CLIENT_SCOPE_MAPPING;
    DELETE "~/clients/{client-uuid}/scope-mappings/clients/{client}" DELETE CLIENT_SCOPE_MAPPING;
    POST "~/clients/{client-uuid}/protocol-mappers/models" CREATE PROTOCOL_MAPPER + path;
    POST "~/clients/{client-uuid}/protocol-mappers/add-models" CREATE PROTOCOL_MAPPER;
    PUT "~/clients/{client-uuid}/protocol-mappers/models/{id}" UPDATE PROTOCOL_MAPPER;
    DELETE "~/clients/{client-uuid}/protocol-mappers/models/{id}" DELETE PROTOCOL_MAPPER;
    PUT "~/clients/{client-uuid}/default-client-scopes/{clientScopeId}" CREATE CLIENT_SCOPE_CLIENT_MAPPING;
    DELETE "~/clients/{client-uuid}/default-client-scopes/{clientScopeId}" DELETE CLIENT_SCOPE_CLIENT_MAPPING;
    PUT "~/clients/{client-uuid}/optional-client-scopes/{clientScopeId}" CREATE CLIENT_SCOPE_CLIENT_MAPPING;
    DELETE "~/clients/{client-uuid}/optional-client-scopes/{clientScopeId}" DELETE CLIENT_SCOPE_CLIENT_MAPPING;
    POST "~/clients/{client-uuid}/certificates/{attr}/generate" ACTION CLIENT;
    POST "~/clients/{client-uuid}/certificates/{attr}/generate-and-download" ACTION CLIENT;
    POST "~/clients/{client-uuid}/certificates/{attr}/upload" ACTION CLIENT;
    POST "~/clients/{client-uuid}/certificates/{attr}/upload-certificate" ACTION CLIENT;
    POST "~/clients-initial-access" CREATE CLIENT_INITIAL_ACCESS_MODEL + path;
    DELETE "~/clients-initial-access/{id}" DELETE CLIENT_INITIAL_ACCESS_MODEL;

    POST "~/client-scopes" CREATE CLIENT_SCOPE + path;
    PUT "~/client-scopes/{client-scope-id}" UPDATE CLIENT_SCOPE;
    DELETE "~/client-scopes/{client-scope-id}" DELETE CLIENT_SCOPE;
    POST "~/client-scopes/{client-scope-id}/scope-mappings/realm" CREATE REALM_SCOPE_MAPPING;
    DELETE "~/client-scopes/{client-scope-id}/scope-mappings/realm" DELETE REALM_SCOPE_MAPPING;
    POST "~/client-scopes/{client-scope-id}/scope-mappings/clients/{client}" CREATE CLIENT_SCOPE_MAPPING;
    DELETE "~/client-scopes/{client-scope-id}/scope-mappings/clients/{client}" DELETE CLIENT_SCOPE_MAPPING;
    POST "~/client-scopes/{client-scope-id}/protocol-mappers/models" CREATE PROTOCOL_MAPPER + path;
    POST "~/client-scopes/{client-scope-id}/protocol-mappers/add-models" CREATE PROTOCOL_MAPPER;
    PUT "~/client-scopes/{client-scope-id}/protocol-mappers/models/{id}" UPDATE PROTOCOL_MAPPER;
    DELETE "~/client-scopes/{client-scope-id}/protocol-mappers/models/{id}" DELETE PROTOCOL_MAPPER;
    PUT "~/default-default-client-scopes/{clientScopeId}" CREATE CLIENT_SCOPE;
    DELETE "~/default-default-client-scopes/{clientScopeId}" DELETE CLIENT_SCOPE;
    PUT "~/default-optional-client-scopes/{clientScopeId}" CREATE CLIENT_SCOPE;
    DELETE "~/default-optional-client-scopes/{clientScopeId}" DELETE CLIENT_SCOPE;

    POST "~/components" CREATE COMPONENT + path;
    PUT "~/components/{id}" UPDATE COMPONENT;
    DELETE "~/components/{id}" DELETE COMPONENT;

    POST "~/identity-provider/instances" CREATE IDENTITY_PROVIDER + path;
    PUT "~/identity-provider/instances/{alias}" UPDATE IDENTITY_PROVIDER;
    DELETE "~/identity-provider/instances/{alias}" DELETE IDENTITY_PROVIDER;
    POST "~/identity-provider/instances/{alias}/mappers" CREATE IDENTITY_PROVIDER_MAPPER + path;
    PUT "~/identity-provider/instances/{alias}/mappers/{id}" UPDATE IDENTITY_PROVIDER_MAPPER;
    DELETE "~/identity-provider/instances/{alias}/mappers/{id}" DELETE IDENTITY_PROVIDER_MAPPER;

    POST "~/authentication/flows" CREATE AUTH_FLOW + path + id;
    POST "~/authentication/flows/{flowAlias}/copy" CREATE AUTH_FLOW + last;
    PUT "~/authentication/flows/{id}" UPDATE AUTH_FLOW;
    DELETE "~/authentication/flows/{id}" DELETE AUTH_FLOW;
    POST "~/authentication/flows/{flowAlias}/executions/execution" CREATE AUTH_EXECUTION + last;
    POST "~/authentication/flows/{flowAlias}/executions/flow" CREATE AUTH_EXECUTION_FLOW + last;
    PUT "~/authentication/flows/{flowAlias}/executions" UPDATE AUTH_EXECUTION;
    POST "~/authentication/executions" CREATE AUTH_EXECUTION + path;
    DELETE "~/authentication/executions/{executionId}" DELETE AUTH_EXECUTION;
    POST "~/authentication/executions/{executionId}/lower-priority" UPDATE AUTH_EXECUTION;
    POST "~/authentication/executions/{executionId}/raise-priority" UPDATE AUTH_EXECUTION;
    POST "~/authentication/executions/{executionId}/config" CREATE AUTHENTICATOR_CONFIG + id;
    POST "~/authentication/config" CREATE AUTHENTICATOR_CONFIG + path;
    PUT "~/authentication/config/{id}" UPDATE AUTHENTICATOR_CONFIG;
    DELETE "~/authentication/config/{id}" DELETE AUTHENTICATOR_CONFIG;
    POST "~/authentication/register-required-action" CREATE REQUIRED_ACTION + last;
    PUT "~/authentication/required-actions/{alias}" UPDATE REQUIRED_ACTION;
    DELETE "~/authentication/required-actions/{alias}" DELETE REQUIRED_ACTION;
    POST "~/authentication/required-actions/{alias}/lower-priority" UPDATE REQUIRED_ACTION;
    POST "~/authentication/required-actions/{alias}/raise-priority" UPDATE REQUIRED_ACTION;
    PUT "~/authentication/required-actions/{alias}/config" UPDATE REQUIRED_ACTION_CONFIG;
    DELETE "~/authentication/required-actions/{alias}/config" DELETE REQUIRED_ACTION_CONFIG;

    POST "~/organizations" CREATE ORGANIZATION + path + id;
    PUT "~/organizations/{org-id}" UPDATE ORGANIZATION;
    DELETE "~/organizations/{org-id}" DELETE ORGANIZATION;
    POST "~/organizations/{org-id}/members" CREATE ORGANIZATION_MEMBERSHIP;
    DELETE "~/organizations/{org-id}/members/{member-id}" DELETE ORGANIZATION_MEMBERSHIP;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_an_operation() {
        for row in ROWS {
            let is_there =
                crate::routes::all().any(|route| route.method == row.method && route.path == row.path);
            assert!(is_there, "{} {}", row.method, row.path);
        }
    }

    #[test]
    fn words_are_told_apart() {
        let row = |method, path| find(method, path).expect("a row");

        let group = row("POST", "~/groups");
        assert!(group.names_made() && group.shows_made() == Some(Place::First));
        assert!(row("POST", "~/users").names_made() && row("POST", "~/users").shows_made().is_none());
        let copy = row("POST", "~/authentication/flows/{flowAlias}/copy");
        assert!(!copy.names_made() && copy.shows_made() == Some(Place::Last));
    }
}
