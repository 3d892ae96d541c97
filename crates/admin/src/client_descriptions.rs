//! `client-description-converter`: converts client metadata in another format to a `ClientRepresentation`.

use http::StatusCode;
use keyraft_management::client_descriptions::{self, DescriptionError};
use keyraft_saml::client_description::{self as saml, MetadataError};

use crate::{context::Context, error::Error, reply::Reply};

/// `POST client-description-converter`.
pub(crate) async fn convert(cx: Context) -> Result<Reply, Error> {
    if saml::is_metadata(&cx.body) {
        return Ok(Reply::Json(saml::convert(&cx.body)?.into()));
    }
    client_descriptions::convert(&cx.body).map(Reply::Json).map_err(|error| match error {
        DescriptionError::Unsupported => Error::plain("Unsupported format"),
        DescriptionError::Json(fault) => fault.into(),
    })
}

impl From<MetadataError> for Error {
    fn from(error: MetadataError) -> Self {
        match error {
            MetadataError::Unreadable(cause) => {
                Self::Described(StatusCode::BAD_REQUEST, "HTTP 400 Bad Request", cause.to_string())
            }
            MetadataError::NotOneEntity | MetadataError::NoServiceProvider => Self::plain(error.to_string()),
        }
    }
}
