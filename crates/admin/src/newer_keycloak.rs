//! Operations that the specification describes but Keycloak 26.7 does not have yet. Both servers return 405.

use crate::{context::Context, error::Error, reply::Reply};

/// 405.
pub(crate) async fn refuse(_: Context) -> Result<Reply, Error> {
    Err(Error::wrong_method())
}
