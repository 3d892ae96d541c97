//! Keycloak's client registration policies. A policy that is not listed refuses every request that it applies to.

use keyraft_model::{ProviderDescriptor, setting::registration_config, settings};

/// The `providerType` of their components.
pub const PROVIDER_TYPE: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// The policies, in Keycloak's order.
pub const POLICIES: &[ProviderDescriptor] = &[
    ProviderDescriptor::new("allowed-client-templates")
        .help("A client may only have client scopes that are allowed")
        .settings(settings![
            registration_config::ALLOWED_CLIENT_SCOPES,
            registration_config::ALLOW_DEFAULT_SCOPES
        ]),
    ProviderDescriptor::new("registration-web-origins")
        .help("Scripts of these origins may register clients")
        .settings(settings![registration_config::WEB_ORIGINS]),
    ProviderDescriptor::new("client-disabled")
        .help("A new client is disabled until an administrator enables it"),
    ProviderDescriptor::new("scope").help("A new client gets no full scope"),
    ProviderDescriptor::new("max-clients")
        .help("No client is registered where the realm has that many")
        .settings(settings![registration_config::MAX_CLIENTS]),
    ProviderDescriptor::new("allowed-protocol-mappers")
        .help("A client may only have kinds of protocol mappers that are allowed")
        .settings(settings![registration_config::ALLOWED_PROTOCOL_MAPPER_TYPES]),
    ProviderDescriptor::new("trusted-hosts")
        .help("Clients are registered from trusted hosts, and lead to trusted hosts")
        .settings(settings![
            registration_config::TRUSTED_HOSTS,
            registration_config::HOST_SENDING_REGISTRATION_REQUEST_MUST_MATCH,
            registration_config::CLIENT_URIS_MUST_MATCH
        ]),
    ProviderDescriptor::new("consent-required").help("A new client asks people for their consent"),
    ProviderDescriptor::new("default-roles")
        .help("A client may not make its roles default roles of the realm"),
];
