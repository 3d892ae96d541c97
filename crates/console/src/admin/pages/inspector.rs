//! The token inspector: evaluates the tokens that a user would get, and decodes a pasted token or SAML message.

pub(super) mod claims;
mod decode;
mod evaluate;
mod reasons;
mod saml_example;
pub(super) mod saml_message;

use crate::admin::prelude::*;

/// The maximum size of the form with a pasted token.
const MAX_BODY: usize = 1024 * 1024;

pub(super) fn routes() -> Vec<Route> {
    let evaluations = [
        "generate-example-access-token",
        "generate-example-id-token",
        "generate-example-saml-response",
        "generate-example-userinfo",
        "protocol-mappers",
        "scope-mappings/{roleContainerId}/granted",
        "scope-mappings/{roleContainerId}/not-granted",
    ];
    vec![
        Route::page("inspector", Permission::ViewClients, evaluate::show)
            .api(evaluations.map(|path| format!("GET clients/{{client-uuid}}/evaluate-scopes/{path}"))),
        Route::action("inspector/decode", Permission::ViewClients, decode::show)
            .max_body(keyraft_web::body::BodyLimit::of(MAX_BODY)),
        Route::action("inspector/saml", Permission::ViewClients, saml_message::show),
    ]
}

/// The head and tabs of the inspector's pages.
fn frame(cx: &Context, lede: impl Into<String>) -> Page {
    Page::new("Token inspector", lede).tabs([
        cx.link("Evaluate", "inspector"),
        cx.link("Decode a token", "inspector/decode"),
        cx.link("SAML message", "inspector/saml"),
    ])
}
