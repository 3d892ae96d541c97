//! The operation types and resource types of admin events.

use crate::names::named_enum;

named_enum! {
    /// The `operationType` of an admin event.
    OperationType {
        Create = "CREATE",
        Update = "UPDATE",
        Delete = "DELETE",
        Action = "ACTION",
    }
}

named_enum! {
    /// The `resourceType` of an admin event.
    ResourceType {
        AuthenticatorConfig = "AUTHENTICATOR_CONFIG",
        AuthorizationPolicy = "AUTHORIZATION_POLICY",
        AuthorizationResource = "AUTHORIZATION_RESOURCE",
        AuthorizationResourceServer = "AUTHORIZATION_RESOURCE_SERVER",
        AuthorizationScope = "AUTHORIZATION_SCOPE",
        AuthExecution = "AUTH_EXECUTION",
        AuthExecutionFlow = "AUTH_EXECUTION_FLOW",
        AuthFlow = "AUTH_FLOW",
        Client = "CLIENT",
        ClientInitialAccessModel = "CLIENT_INITIAL_ACCESS_MODEL",
        ClientRole = "CLIENT_ROLE",
        ClientRoleMapping = "CLIENT_ROLE_MAPPING",
        ClientScope = "CLIENT_SCOPE",
        ClientScopeClientMapping = "CLIENT_SCOPE_CLIENT_MAPPING",
        ClientScopeMapping = "CLIENT_SCOPE_MAPPING",
        ClusterNode = "CLUSTER_NODE",
        Component = "COMPONENT",
        Custom = "CUSTOM",
        Group = "GROUP",
        GroupMembership = "GROUP_MEMBERSHIP",
        IdentityProvider = "IDENTITY_PROVIDER",
        IdentityProviderMapper = "IDENTITY_PROVIDER_MAPPER",
        Organization = "ORGANIZATION",
        OrganizationGroup = "ORGANIZATION_GROUP",
        OrganizationGroupMembership = "ORGANIZATION_GROUP_MEMBERSHIP",
        OrganizationMembership = "ORGANIZATION_MEMBERSHIP",
        ProtocolMapper = "PROTOCOL_MAPPER",
        Realm = "REALM",
        RealmRole = "REALM_ROLE",
        RealmRoleMapping = "REALM_ROLE_MAPPING",
        RealmScopeMapping = "REALM_SCOPE_MAPPING",
        RequiredAction = "REQUIRED_ACTION",
        RequiredActionConfig = "REQUIRED_ACTION_CONFIG",
        User = "USER",
        UserFederationMapper = "USER_FEDERATION_MAPPER",
        UserFederationProvider = "USER_FEDERATION_PROVIDER",
        UserLoginFailure = "USER_LOGIN_FAILURE",
        UserProfile = "USER_PROFILE",
        UserSession = "USER_SESSION",
        Workflow = "WORKFLOW",
    }
}
