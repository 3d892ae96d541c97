//! The mappers that write the claims which a client requested in the `claims` parameter (OpenID Connect Core 5.5).

use keyraft_wire::oidc::claims::{Claim, Claims, Text};
use keyraft_wire::oidc::claims_request::RequestedClaims;

use super::Target;
use crate::tokens::TokenContext;

/// Writes the user's names and email address, as far as they were requested as essential for this target.
pub(super) fn put_profile<'a>(context: &TokenContext<'a>, target: Target, claims: &mut Claims<'a>) {
    let Some(requested) = context.requested_claims.and_then(RequestedClaims::from_note) else { return };
    let user = &context.user.user;
    let profile: [(&'static str, Option<Text<'a>>); 5] = [
        ("name", user.full_name().map(Into::into)),
        ("given_name", user.first_name.as_deref().map(Into::into)),
        ("family_name", user.last_name.as_deref().map(Into::into)),
        ("preferred_username", Some(user.username.as_str().into())),
        ("email", user.email.as_deref().map(Into::into)),
    ];
    for (name, value) in profile {
        let is_requested = if target == Target::IdToken {
            requested.id_token.contains_key(name)
        } else {
            requested.userinfo.contains(name)
        };
        if let Some(value) = value.filter(|value| is_requested && !value.is_empty()) {
            claims.other.put(name, Claim::Text(value));
        }
    }
}

/// Returns the value that the client requested for an essential claim of the ID token.
pub(super) fn value<'a>(context: &TokenContext<'a>, name: &str) -> Option<Claim<'a>> {
    let mut requested = RequestedClaims::from_note(context.requested_claims?)?;
    Some(Claim::Text(requested.id_token.remove(name)??.into()))
}
