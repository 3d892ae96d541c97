//! The routes of this crate, at Keycloak's paths.

use axum::Router;
use axum::routing::{any, get, options, post};

use crate::cors::{self, allow, preflight};
use crate::realm_request::RealmRequest;
use crate::{
    Oidc, authorize, broker, ciba, client_home, device, discovery, forward_auth, introspection, jwks, logout,
    par, realm_info, revocation, session_iframe, token, uma, unbuilt, userinfo,
};

const READ_ONLY: &str = "HEAD, GET, OPTIONS";

/// Returns the routes of all OAuth 2 and OpenID Connect endpoints.
pub fn router(oidc: Oidc) -> Router {
    protocol()
        .merge(uma::protection::router())
        .route("/realms/{realm}", public(get(realm_info::realm), cors::GET))
        .route("/realms/{realm}/", public(get(realm_info::realm), cors::GET))
        .route(
            "/realms/{realm}/.well-known/openid-configuration",
            public(get(discovery::document), cors::READ),
        )
        .route(
            "/realms/{realm}/.well-known/oauth-authorization-server",
            public(get(discovery::document), cors::READ),
        )
        .route(
            "/realms/{realm}/.well-known/openid-configuration/",
            public(get(discovery::document), cors::READ),
        )
        .route(
            "/realms/{realm}/.well-known/uma2-configuration",
            public(get(uma::discovery::document), cors::READ),
        )
        .route("/.well-known/{provider}/realms/{realm}", public(get(discovery::root), cors::READ))
        .route("/realms/{realm}/device", get(device::page::get).post(device::page::post))
        .route("/realms/{realm}/device/", get(device::page::get).post(device::page::post))
        .route("/realms/{realm}/device/status", get(device::page::status))
        .route("/realms/{realm}/clients/{client_id}/redirect", get(client_home::redirect))
        .route("/realms/{realm}/clients/{client_id}/redirect/", get(client_home::redirect))
        .route(
            "/realms/{realm}/broker/{alias}/token",
            public(get(broker::token::get).post(broker::token::post), cors::GET),
        )
        .route("/realms/{realm}/broker/{alias}/link", get(broker::link::get))
        .route("/realms/{realm}/broker/{alias}/endpoint/logout_response", get(logout::logout_response))
        .route("/realms/{realm}/forward-auth/{*rest}", any(forward_auth::check))
        .route("/realms/{realm}/forward-auth-error", get(forward_auth::error_page::get))
        .route("/realms/{realm}/{*rest}", any(unbuilt::unknown))
        .method_not_allowed_fallback(unbuilt::wrong_method)
        .with_state(oidc)
}

/// Returns the routes below `/realms/{realm}/protocol/openid-connect`. They are not nested, because a nested router
/// parses every path twice.
fn protocol() -> Router<Oidc> {
    let read = || fixed(READ_ONLY);
    let routes = [
        ("/auth", get(authorize::get).post(authorize::post).merge(fixed("HEAD, POST, GET, OPTIONS"))),
        ("/auth/device", public(post(device::authorization::post).get(device::page::get), cors::POST)),
        ("/registrations", get(authorize::registrations).post(authorize::post_registration)),
        ("/forgot-credentials", get(authorize::forgot_credentials).post(authorize::post_reset)),
        ("/oauth/oob", get(authorize::out_of_band::get).post(authorize::out_of_band::post)),
        ("/token", public(post(token::token), cors::POST)),
        ("/token/introspect", post(introspection::introspect).merge(fixed("HEAD, POST, OPTIONS"))),
        ("/userinfo", public(get(userinfo::get).post(userinfo::post), cors::GET)),
        ("/revoke", public(post(revocation::revoke), cors::POST)),
        ("/logout", public(get(logout::get).post(logout::post), cors::GET)),
        ("/logout/logout-confirm", get(logout::confirm_directly).post(logout::confirm)),
        ("/logout/backchannel-logout", post(logout::from_upstream)),
        ("/ext/par/request", post(par::push).merge(fixed("HEAD, POST, OPTIONS"))),
        ("/ext/ciba/auth", post(ciba::authentication::post).merge(fixed("HEAD, POST, OPTIONS"))),
        ("/ext/ciba/auth/callback", post(ciba::callback::post).merge(fixed("HEAD, POST, OPTIONS"))),
        ("/certs", public(get(jwks::certs), cors::READ)),
        ("/login-status-iframe.html", get(session_iframe::iframe).merge(read())),
        ("/login-status-iframe.html/init", get(session_iframe::init).merge(read())),
        ("/3p-cookies/step1.html", get(session_iframe::step_1).merge(read())),
        ("/3p-cookies/step2.html", get(session_iframe::step_2).merge(read())),
    ];
    routes.into_iter().fold(Router::new(), |router, (path, methods)| {
        let path = format!("/realms/{{realm}}/protocol/openid-connect{path}");
        // Keycloak also accepts a trailing slash.
        router.route(&format!("{path}/"), methods.clone()).route(&path, methods)
    })
}

/// Adds a handler for CORS preflights.
fn public(
    methods: axum::routing::MethodRouter<Oidc>,
    allowed: &'static str,
) -> axum::routing::MethodRouter<Oidc> {
    methods.merge(options(move |req: RealmRequest| async move { preflight(&req.headers, allowed) }))
}

/// Returns an `OPTIONS` handler without CORS headers.
fn fixed(allowed: &'static str) -> axum::routing::MethodRouter<Oidc> {
    options(move |_: RealmRequest| async move { allow(allowed) })
}
