//! The profile page.

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, Method, Uri};
use keyraft_oidc::Oidc;
use keyraft_web::headers::ContentPolicy;
use keyraft_web::{Page, Query, RequestId, RequestOrigin, accept};

use super::authenticate::{PageRequest, SignedInUser};
use super::pages::{FieldStatus, ProfileField, ProfilePage};
use super::rest::{self, ApiRequest, READS_PROFILE};

/// `GET /realms/{realm}/account`: the profile page, or the account API for JSON requests.
pub(super) async fn show(
    State(oidc): State<Oidc>,
    Path(realm): Path<String>,
    Query(query): Query,
    origin: RequestOrigin,
    id: RequestId,
    (headers, uri): (HeaderMap, Uri),
) -> Response {
    if accept::prefers_json(&headers) {
        let (rest, body) = (String::new(), Bytes::new());
        let request = ApiRequest { realm, rest, method: Method::GET, uri, query, origin, headers, body };
        return rest::serve(&oidc, request).await;
    }
    let request = PageRequest { realm, query, origin, id, headers };
    let signed_in = match SignedInUser::authenticate(&oidc.core, &request, "", READS_PROFILE).await {
        Ok(signed_in) => signed_in,
        Err(answer) => return *answer,
    };
    let (t, frame, bar) = (&signed_in.t, signed_in.frame(), signed_in.bar(""));
    let facts = facts(&signed_in);
    let page = ProfilePage { t, frame: &frame, bar: &bar, facts: &facts };
    Page::new(&page, t).policy(ContentPolicy::SameOriginForms).into_response()
}

/// The attributes that the user may see. As in the account API, the username is always among them.
fn facts(signed_in: &SignedInUser) -> Vec<ProfileField> {
    let (t, user) = (&signed_in.t, &signed_in.user.user);
    let fact = |key: &str, value: Option<&str>, state| {
        (key == "username" || signed_in.may_view(key)).then(|| ProfileField {
            name: t.get(key).into_owned(),
            value: value.unwrap_or_default().to_owned(),
            state,
        })
    };
    let has_email = user.email.as_ref().is_some_and(|email| !email.is_empty());
    let confirmed = if user.email_verified { "emailConfirmed" } else { "emailNotConfirmed" };
    let sure = FieldStatus { text: t.get(confirmed).into_owned(), good: user.email_verified };
    [
        fact("username", Some(&user.username), None),
        fact("email", user.email.as_deref(), has_email.then_some(sure)),
        fact("firstName", user.first_name.as_deref(), None),
        fact("lastName", user.last_name.as_deref(), None),
    ]
    .into_iter()
    .flatten()
    .collect()
}
