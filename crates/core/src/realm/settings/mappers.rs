//! Keycloak's protocol mappers.
//!
//! That of Docker refuses because its protocol does. A mapper that is not listed is skipped, as Keycloak
//! skips one whose provider is not deployed. An OpenID Connect mapper blocks tokens only if it cannot run and would have
//! renamed a role or hidden a user's identity; see [`crate::admin::mappers::blocks_tokens`].

use super::Provider;
use crate::realm::support::{Keys, Support::Run};

const ALL_TOKENS: Keys = &[
    ("access.token.claim", Run),
    ("lightweight.claim", Run),
    ("introspection.token.claim", Run),
    ("id.token.claim", Run),
    ("userinfo.token.claim", Run),
];
const ACCESS_TOKENS: Keys =
    &[("access.token.claim", Run), ("lightweight.claim", Run), ("introspection.token.claim", Run)];
const TYPED_CLAIM: Keys = &[("claim.name", Run), ("jsonType.label", Run)];
const SAML_ATTRIBUTE: Keys =
    &[("attribute.name", Run), ("friendly.name", Run), ("attribute.nameformat", Run)];

/// The mappers, sorted by id.
pub const MAPPERS: &[Provider] = &[
    Provider::refuses("docker-v2-allow-all-mapper"),
    Provider::run("oidc-acr-mapper", &[ACCESS_TOKENS, &[("id.token.claim", Run)]]),
    Provider::run(
        "oidc-address-mapper",
        &[
            ALL_TOKENS,
            &[
                ("user.attribute.street", Run),
                ("user.attribute.locality", Run),
                ("user.attribute.region", Run),
                ("user.attribute.postal_code", Run),
                ("user.attribute.country", Run),
                ("user.attribute.formatted", Run),
            ],
        ],
    ),
    Provider::run("oidc-allowed-origins-mapper", &[ACCESS_TOKENS]),
    Provider::run(
        "oidc-amr-mapper",
        &[&[("access.token.claim", Run), ("lightweight.claim", Run), ("id.token.claim", Run)]],
    ),
    Provider::run(
        "oidc-audience-mapper",
        &[
            ACCESS_TOKENS,
            &[("included.client.audience", Run), ("included.custom.audience", Run), ("id.token.claim", Run)],
        ],
    ),
    Provider::run("oidc-audience-resolve-mapper", &[ACCESS_TOKENS]),
    Provider::run(
        "oidc-claims-param-token-mapper",
        &[&[("id.token.claim", Run), ("userinfo.token.claim", Run)]],
    ),
    Provider::run(
        "oidc-claims-param-value-idtoken-mapper",
        &[&[("claim.name", Run), ("id.token.claim", Run)]],
    ),
    Provider::run("oidc-full-name-mapper", &[ALL_TOKENS]),
    Provider::run("oidc-group-membership-mapper", &[ALL_TOKENS, &[("claim.name", Run), ("full.path", Run)]]),
    Provider::run(
        "oidc-hardcoded-claim-mapper",
        &[ALL_TOKENS, TYPED_CLAIM, &[("claim.value", Run), ("access.tokenResponse.claim", Run)]],
    ),
    Provider::run("oidc-hardcoded-role-mapper", &[&[("role", Run)]]),
    Provider::run("oidc-nonce-backwards-compatible-mapper", &[]),
    Provider::run(
        "oidc-organization-group-membership-mapper",
        &[ALL_TOKENS, &[("addGroupRoleMappings", Run)]],
    ),
    Provider::run(
        "oidc-organization-membership-mapper",
        &[
            ALL_TOKENS,
            TYPED_CLAIM,
            &[
                ("multivalued", Run),
                ("addOrganizationAttributes", Run),
                ("addOrganizationId", Run),
                ("addOrganizationDomain", Run),
            ],
        ],
    ),
    Provider::run(
        "oidc-parameterized-scope-mapper",
        &[ACCESS_TOKENS, TYPED_CLAIM, &[("id.token.claim", Run)]],
    ),
    Provider::run(
        "oidc-parameterized-scope-user-property-mapper",
        &[ACCESS_TOKENS, TYPED_CLAIM, &[("id.token.claim", Run), ("user.attribute", Run)]],
    ),
    Provider::run("oidc-role-name-mapper", &[&[("role", Run), ("new.role.name", Run)]]),
    Provider::run("oidc-session-state-mapper", &[ALL_TOKENS]),
    Provider::run(
        "oidc-sha256-pairwise-sub-mapper",
        &[&[("sectorIdentifierUri", Run), ("pairwiseSubAlgorithmSalt", Run)]],
    ),
    Provider::run("oidc-sub-mapper", &[ACCESS_TOKENS]),
    Provider::run(
        "oidc-usermodel-attribute-mapper",
        &[
            ALL_TOKENS,
            TYPED_CLAIM,
            &[("user.attribute", Run), ("multivalued", Run), ("aggregate.attrs", Run)],
        ],
    ),
    Provider::run(
        "oidc-usermodel-client-role-mapper",
        &[
            ALL_TOKENS,
            TYPED_CLAIM,
            &[
                ("usermodel.clientRoleMapping.clientId", Run),
                ("usermodel.clientRoleMapping.rolePrefix", Run),
                ("multivalued", Run),
            ],
        ],
    ),
    Provider::run("oidc-usermodel-property-mapper", &[ALL_TOKENS, TYPED_CLAIM, &[("user.attribute", Run)]]),
    Provider::run(
        "oidc-usermodel-realm-role-mapper",
        &[ALL_TOKENS, TYPED_CLAIM, &[("usermodel.realmRoleMapping.rolePrefix", Run), ("multivalued", Run)]],
    ),
    Provider::run(
        "oidc-usersessionmodel-note-mapper",
        &[ALL_TOKENS, TYPED_CLAIM, &[("user.session.note", Run), ("access.tokenResponse.claim", Run)]],
    ),
    Provider::run(
        "saml-audience-mapper",
        &[&[("included.client.audience", Run), ("included.custom.audience", Run)]],
    ),
    Provider::run("saml-audience-resolve-mapper", &[]),
    Provider::run("saml-authn-context-class-ref-mapper", &[]),
    Provider::run("saml-group-membership-mapper", &[SAML_ATTRIBUTE, &[("single", Run), ("full.path", Run)]]),
    Provider::run("saml-hardcode-attribute-mapper", &[SAML_ATTRIBUTE, &[("attribute.value", Run)]]),
    Provider::run("saml-hardcode-role-mapper", &[&[("role", Run)]]),
    Provider::run("saml-organization-group-membership-mapper", &[&[("addGroupRoleMappings", Run)]]),
    Provider::run("saml-organization-membership-mapper", &[]),
    Provider::run("saml-role-list-mapper", &[SAML_ATTRIBUTE, &[("single", Run)]]),
    Provider::run("saml-role-name-mapper", &[&[("role", Run), ("new.role.name", Run)]]),
    Provider::run(
        "saml-user-attribute-mapper",
        &[SAML_ATTRIBUTE, &[("user.attribute", Run), ("aggregate.attrs", Run)]],
    ),
    Provider::run(
        "saml-user-attribute-nameid-mapper",
        &[&[("mapper.nameid.format", Run), ("user.attribute", Run)]],
    ),
    Provider::run("saml-user-property-mapper", &[SAML_ATTRIBUTE, &[("user.attribute", Run)]]),
    Provider::run("saml-user-session-note-mapper", &[SAML_ATTRIBUTE, &[("note", Run)]]),
];
