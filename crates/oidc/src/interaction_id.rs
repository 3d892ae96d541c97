//! `x-fapi-interaction-id`, with which a FAPI client and a protected resource correlate their logs (FAPI 1.0 Baseline
//! section 6.2.1).

use axum::response::Response;
use http::{HeaderName, HeaderValue};
use keyraft_crypto::random;

use crate::realm_request::RealmRequest;

const HEADER: HeaderName = HeaderName::from_static("x-fapi-interaction-id");
/// The length of a UUID.
const MAX_LENGTH: usize = 36;

/// Returns the request's id in the response. An invalid id is replaced, and a realm with client policies always sends
/// one.
pub(crate) fn attach(req: &RealmRequest, mut response: Response) -> Response {
    let sent = req.headers.get(HEADER);
    if sent.is_none() && req.realm.client_policies().is_empty() {
        return response;
    }
    let is_valid = |id: &&HeaderValue| {
        (1..=MAX_LENGTH).contains(&id.len())
            && id.as_bytes().iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'-')
    };
    if let Some(id) = sent.filter(is_valid).cloned().or_else(|| HeaderValue::try_from(random::uuid()).ok()) {
        tracing::debug!(?id, "FAPI interaction");
        response.headers_mut().insert(HEADER, id);
    }
    response
}
