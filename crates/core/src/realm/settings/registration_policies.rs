//! Keycloak's client registration policies. A policy that is not listed refuses every request that it applies to.

use super::Provider;
use crate::realm::support::Support::Run;

/// The `providerType` of their components.
pub const PROVIDER_TYPE: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// The policies.
pub const POLICIES: &[Provider] = &[
    Provider::run(
        "allowed-client-templates",
        &[&[("allowed-client-scopes", Run), ("allow-default-scopes", Run)]],
    ),
    Provider::run("allowed-protocol-mappers", &[&[("allowed-protocol-mapper-types", Run)]]),
    Provider::run("client-disabled", &[]),
    Provider::run("consent-required", &[]),
    Provider::run("max-clients", &[&[("max-clients", Run)]]),
    Provider::run("registration-web-origins", &[&[("web-origins", Run)]]),
    Provider::run("scope", &[]),
    Provider::run(
        "trusted-hosts",
        &[&[
            ("trusted-hosts", Run),
            ("host-sending-registration-request-must-match", Run),
            ("client-uris-must-match", Run),
        ]],
    ),
];
