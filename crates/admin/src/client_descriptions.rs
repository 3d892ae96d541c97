//! `client-description-converter`: converts client metadata in another format to a `ClientRepresentation`.

use http::StatusCode;
use keyraft_oidc::client_descriptions::{self, DescriptionError};

use crate::{context::Context, error::Error, reply::Reply};

/// `POST client-description-converter`.
pub(crate) async fn convert(cx: Context) -> Result<Reply, Error> {
    client_descriptions::convert(&cx.body).map(Reply::Json).map_err(|error| match error {
        DescriptionError::Unsupported => Error::plain("Unsupported format"),
        DescriptionError::Saml => {
            let what = "SAML is not part of this release".to_owned();
            Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what)
        }
        DescriptionError::Json(fault) => fault.into(),
    })
}
