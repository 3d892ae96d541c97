//! The attributes that Keycloak reads from an OpenID Connect client.

use super::{
    IF_SET,
    Reported::{IfTrue, Never, Unless},
    Settings,
};

/// The attributes. Any other attribute is stored and has no effect, as in Keycloak.
pub const ATTRIBUTES: &[Settings] = &[
    // Authorization requests.
    Settings::run(&[
        "pkce.code.challenge.method",
        "require.pushed.authorization.requests",
        "request.object.required",
        "request.object.signature.alg",
        "request.uris",
        "acr.loa.map",
        "default.acr.values",
        "minimum.acr.value",
        "exclude.session.state.from.auth.response",
        "exclude.issuer.from.auth.response",
        "authorization.signed.response.alg",
        "display.on.consent.screen",
        "consent.screen.text",
        "policyUri",
        "tosUri",
    ]),
    // Client authentication.
    Settings::run(&[
        "use.jwks.url",
        "jwks.url",
        "use.jwks.string",
        "jwks.string",
        "jwt.credential.certificate",
        "jwt.credential.public.key",
        "token.endpoint.auth.signing.alg",
        "token.endpoint.auth.signing.max.exp",
        "client.secret.creation.time",
        "client.secret.expiration.time",
        "client.secret.authentication.allowed.method",
        "realm_client",
    ]),
    // Grants.
    Settings::run(&[
        "use.refresh.tokens",
        "client_credentials.use_refresh_token",
        "standard.token.exchange.enabled",
        "standard.token.exchange.enableRefreshRequestedTokenType",
        "oauth2.device.authorization.grant.enabled",
        "oauth2.device.code.lifespan",
        "oauth2.device.polling.interval",
    ]),
    // Tokens and sessions.
    Settings::run(&[
        "access.token.lifespan",
        "access.token.signed.response.alg",
        "access.token.header.type.rfc9068",
        "id.token.signed.response.alg",
        "id.token.as.detached.signature",
        "user.info.response.signature.alg",
        "dpop.bound.access.tokens",
        "token.response.type.bearer.lower-case",
        "client.use.lightweight.access.token.enabled",
        "client.introspection.response.allow.jwt.claim.enabled",
        "allow.token.introspection.without.audience.check",
        "allow.userinfo.with.lightweight.access.token",
        "client.session.idle.timeout",
        "client.session.max.lifespan",
        "client.offline.session.idle.timeout",
        "client.offline.session.max.lifespan",
    ]),
    // Logout.
    Settings::run(&[
        "post.logout.redirect.uris",
        "logout.confirmation.enabled",
        "backchannel.logout.url",
        "backchannel.logout.session.required",
        "backchannel.logout.revoke.offline.tokens",
        "frontchannel.logout.url",
        "frontchannel.logout.session.required",
    ]),
    Settings::refuses(&["tls.client.certificate.bound.access.tokens"], IfTrue, "it gets no tokens"),
    Settings::refuses(&["id.token.encrypted.response.alg"], Unless(&["none"]), "it gets no ID tokens"),
    Settings::refuses(&["user.info.encrypted.response.alg"], Unless(&["none"]), "it gets no userinfo"),
    Settings::refuses(
        &["authorization.encrypted.response.alg"],
        Unless(&["none"]),
        "it gets no signed authorization responses",
    ),
    Settings::refuses(
        &["oidc.ciba.grant.enabled", "oauth2.jwt.authorization.grant.enabled"],
        IfTrue,
        "its requests for that grant are refused",
    ),
    Settings::refuses(&["external.token.enabled"], IfTrue, "it gets no tokens of identity providers"),
    Settings::refuses(&["oid4vci.enabled"], IfTrue, "it gets no verifiable credentials"),
    Settings::refuses(
        &["allow.oidc.params.in.redirect.uris"],
        IfTrue,
        "redirect URIs that contain response parameters are refused",
    ),
    Settings::refuses(&["client.secret.rotated"], IF_SET, "its previous secret is refused"),
    Settings::harmless(
        &["client.secret.rotated.creation.time", "client.secret.rotated.expiration.time"],
        Never,
        "applies only to the previous secret, which is refused",
    ),
    Settings::harmless(
        &["client.secret.rotation.enabled", "client.secret.remaining.expiration.time"],
        Never,
        "the client policy decides about rotation, and an expired secret is refused",
    ),
    Settings::harmless(
        &[
            "id.token.encrypted.response.enc",
            "user.info.encrypted.response.enc",
            "authorization.encrypted.response.enc",
        ],
        Never,
        "applies only together with the matching alg attribute, which refuses",
    ),
    Settings::harmless(
        &["request.object.encryption.alg", "request.object.encryption.enc"],
        Unless(&["any"]),
        "applies only to encrypted request objects, which are refused",
    ),
    Settings::harmless(
        &[
            "ciba.backchannel.token.delivery.mode",
            "ciba.backchannel.client.notification.endpoint",
            "ciba.backchannel.auth.request.signing.alg",
            "oauth2.jwt.authorization.grant.idp",
            "oauth2.jwt.authorization.grant.audience",
            "external.token.idp",
            "oid4vci.attester_trust_idps",
        ],
        Never,
        "applies only to a grant or an endpoint that is refused",
    ),
    Settings::harmless(
        &[
            "x509.subjectdn",
            "x509.casubjectdn",
            "x509.allow.regex.pattern.comparison",
            "jwt.credential.issuer",
            "jwt.credential.sub",
            "attester_trust_idps",
        ],
        Never,
        "applies only to a client authenticator that is refused",
    ),
    Settings::harmless(
        &["jwt.credential.kid"],
        Never,
        "signatures are verified with the client's only key, whatever its id",
    ),
    Settings::harmless(
        &["login_theme"],
        Unless(&["keycloak", "keycloak.v2"]),
        "pages use Keyraft's own design",
    ),
    Settings::harmless(&["logoUri"], IF_SET, "pages show no client logo"),
    Settings::harmless(
        &["resource_url"],
        IF_SET,
        "as in Keycloak without its experimental resource-indicators feature, the resource parameter does not change a token's audience",
    ),
    Settings::harmless(
        &["security.admin.console"],
        IfTrue,
        "the client is not treated as Keycloak's admin console",
    ),
    Settings::harmless(
        &["cimd.cache.expiry.time.in.sec"],
        Never,
        "client metadata documents are never fetched",
    ),
];
