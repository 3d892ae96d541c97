//! Keycloak operations that this release lacks. They return 501 with a message, never an empty list.

use http::StatusCode;

use crate::{context::Context, error::Error, reply::Reply, routes::Route};

/// Returns the error for a route without a handler.
pub(crate) fn not_implemented(route: &Route) -> Error {
    let what = format!("{} {} is not part of this release", route.method, route.path);
    Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what)
}

/// Responds as Keycloak does for a feature that is disabled by default, after checking that the client or group in the
/// path exists.
pub(crate) async fn feature_off(cx: Context) -> Result<Reply, Error> {
    if !cx.parameter("client-uuid").is_empty() {
        cx.client().await?;
    }
    if !cx.parameter("group-id").is_empty() {
        cx.group_from_path("group-id", "Could not find group by id")?;
    }
    let log = "For more on this error consult the server log.".to_owned();
    Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Feature not enabled", log))
}
