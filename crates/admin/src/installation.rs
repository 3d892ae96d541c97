//! `clients/{id}/installation/providers/{providerId}`: settings for Keycloak's adapters.

use http::StatusCode;
use keyraft_oidc::installation::{FORMATS, settings};

use crate::{context::Context, error::Error, reply::Reply};

/// The formats of other protocols, which are not implemented.
const OTHERS: [&str; 8] = [
    "keycloak-saml",
    "keycloak-saml-subsystem",
    "keycloak-saml-subsystem-cli",
    "saml-sp-descriptor",
    "mod-auth-mellon",
    "docker-v2-variable-override",
    "docker-v2-registry-config-file",
    "docker-v2-compose-yaml",
];

/// `GET …`. The secret is masked if it grants permissions that the caller lacks.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let client = cx.client().await?;
    let visible = cx.core.visible_client(&cx.actor, &cx.realm, &client.client).await?;
    let settings = settings(&cx.realm, &cx.origin, &visible.client);
    if let Some(format) = FORMATS.iter().find(|format| format.id == cx.parameter("providerId")) {
        return Ok(Reply::PlainText((format.write)(&settings)));
    }
    match cx.parameter("providerId") {
        name if OTHERS.contains(&name) => {
            let what = format!("{name} is not part of this release");
            Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what))
        }
        _ => Err(Error::not_found("Unknown Provider")),
    }
}
