//! Operations that Keycloak has and this release does not: 501 with a sentence, never an empty list.

use http::StatusCode;

use crate::{context::Context, error::Error, reply::Reply, routes::Route};

/// The answer of a row without an operation.
pub(crate) fn sentence(route: &Route) -> Error {
    let what = format!("{} {} is not part of this release", route.method, route.path);
    Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what)
}

/// A feature that Keycloak has switched off by default answers so there as well, once the client or group of the path is there.
pub(crate) async fn feature_off(cx: Context) -> Result<Reply, Error> {
    if !cx.parameter("client-uuid").is_empty() {
        cx.client().await?;
    }
    if !cx.parameter("group-id").is_empty() {
        cx.group_named("group-id", "Could not find group by id")?;
    }
    let log = "For more on this error consult the server log.".to_owned();
    Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Feature not enabled", log))
}

/// Authorization settings of a client: 404 where it has none, 501 where it would have some.
pub(crate) async fn authorization(context: Context) -> Result<Reply, Error> {
    let right = keyraft_core::actor::Permission::ViewAuthorization;
    let client = context.client().await?;
    if client.client.authorization_services_enabled != Some(true) {
        return Err(Error::no_path());
    }
    context.require(right)?;
    let what = "Authorization services are not part of this release".to_owned();
    Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what))
}
