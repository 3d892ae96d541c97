//! Reads request bodies up to a size limit.
//!
//! The limit of `tower-http` is applied where a body is read, not around a router: as in Keycloak, an unknown realm or
//! a missing token is reported before the size, and only an authenticated caller gets the large limit of an import.

use axum::BoxError;
use axum::body::Body;
use axum::extract::Request;
use bytes::Bytes;
use http::{Response, StatusCode};
use http_body_util::{BodyExt as _, Full, LengthLimitError};
use tower::{ServiceExt as _, service_fn};
use tower_http::body::Limited;
use tower_http::limit::RequestBodyLimit;

/// The reason why a body was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyError {
    /// The body or its `Content-Length` exceeds the limit.
    TooLarge,
    /// The connection failed or the body came too slowly.
    Unreadable,
}

/// Reads a whole body of at most `limit` bytes. A larger `Content-Length` is rejected before anything is read.
///
/// # Errors
/// [`BodyError`].
pub async fn read(request: Request, limit: usize) -> Result<Bytes, BodyError> {
    let response = RequestBodyLimit::new(service_fn(collect), limit).oneshot(request).await;
    let response = response.map_err(|error| {
        if error.is::<LengthLimitError>() { BodyError::TooLarge } else { BodyError::Unreadable }
    })?;
    if response.status() == StatusCode::PAYLOAD_TOO_LARGE {
        return Err(BodyError::TooLarge);
    }
    let Ok(body) = response.into_body().collect().await;
    Ok(body.to_bytes())
}

async fn collect(request: Request<Limited<Body>>) -> Result<Response<Full<Bytes>>, BoxError> {
    Ok(Response::new(Full::new(request.into_body().collect().await?.to_bytes())))
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    #[tokio::test]
    async fn body_limit_holds_with_and_without_content_length() {
        assert_eq!(read(Request::new("1234".into()), 4).await, Ok("1234".into()));
        assert_eq!(read(Request::new("12345".into()), 4).await, Err(BodyError::TooLarge));

        let broken = || Body::from_stream(stream::iter([Err::<Bytes, _>("reset")]));
        let declared = Request::post("/").header("content-length", 5).body(broken()).unwrap();
        assert_eq!(read(declared, 4).await, Err(BodyError::TooLarge));
        assert_eq!(read(Request::new(broken()), 4).await, Err(BodyError::Unreadable));
    }
}
