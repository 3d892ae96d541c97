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

/// The client registration policies in Keycloak's order, with their help texts.
pub const HELP_TEXTS: [(&str, &str); 8] = [
    ("allowed-client-templates", "A client may only have client scopes that are allowed"),
    ("registration-web-origins", "Scripts of these origins may register clients"),
    ("client-disabled", "A new client is disabled until an administrator enables it"),
    ("scope", "A new client gets no full scope"),
    ("max-clients", "No client is registered where the realm has that many"),
    ("allowed-protocol-mappers", "A client may only have kinds of protocol mappers that are allowed"),
    ("trusted-hosts", "Clients are registered from trusted hosts, and lead to trusted hosts"),
    ("consent-required", "A new client asks people for their consent"),
];
