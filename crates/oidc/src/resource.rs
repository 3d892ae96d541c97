//! Resource indicators (RFC 8707), which restrict an access token to one of the audiences that it would have had.
//!
//! As in Keycloak, they take effect only with the feature `resource-indicators`.

use keyraft_core::{Core, Error};
use keyraft_model::client_attribute;
use keyraft_wire::oauth::resource::is_resource;
use keyraft_wire::oidc::claims::{Claim, Claims};

use crate::grants::{GrantContext, GrantError};
use crate::mappers::{self, Target};
use crate::tokens::{TokenContext, verify::Token};

/// The description of `invalid_target` for a resource that cannot be used.
pub(crate) const INVALID: &str = "The requested resource is invalid, missing, unknown, or malformed.";

/// The claim of access and refresh tokens that holds their resource.
pub(crate) const CLAIM: &str = "resource";

/// The prefix of a resource that names a client by its client ID.
const CLIENT_URN: &str = "urn:client:";

/// A resource that a token may be restricted to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Resource<'a>(&'a str);

impl<'a> Resource<'a> {
    /// Finds the resource among the audiences of the access token; `None` if it is not one of them.
    pub(crate) async fn find(
        core: &Core,
        context: &TokenContext<'_>,
        is_lightweight: bool,
        uri: &'a str,
    ) -> Result<Option<Self>, Error> {
        let audiences = audiences(context, is_lightweight);
        if let Some(client_id) = uri.strip_prefix(CLIENT_URN) {
            return Ok(audiences.iter().any(|audience| audience == client_id).then_some(Self(uri)));
        }
        for audience in &audiences {
            let Some(found) = Box::pin(core.client(context.realm, audience)).await? else { continue };
            if found.client.enabled && found.client.attribute(client_attribute::RESOURCE_URL) == Some(uri) {
                return Ok(Some(Self(uri)));
            }
        }
        Ok(None)
    }

    /// Makes it the only audience of an access token.
    pub(crate) fn restrict(self, claims: &mut Claims<'a>) {
        claims.aud = vec![self.0.strip_prefix(CLIENT_URN).unwrap_or(self.0).into()];
        self.record(claims);
    }

    /// Records it in a token, so that neither a refresh nor introspection widens the audience.
    pub(crate) fn record(self, claims: &mut Claims<'a>) {
        claims.other.put(CLAIM, Claim::Text(self.0.into()));
    }
}

/// Returns the audiences that mappers give the access token. Those of a lightweight token appear on introspection.
fn audiences(context: &TokenContext<'_>, is_lightweight: bool) -> Vec<String> {
    let targets: &[Target] = if is_lightweight {
        &[Target::LightweightAccessToken, Target::Introspection]
    } else {
        &[Target::AccessToken]
    };
    let mut claims = Claims::default();
    for target in targets {
        mappers::apply(context.mappers, context, *target, &mut claims);
    }
    claims.aud.iter().map(ToString::to_string).collect()
}

/// Whether a token is restricted to a resource.
pub(crate) fn is_restricted(core: &Core, token: &Token) -> bool {
    core.features().resource_indicators && token.text(CLAIM).is_some()
}

/// Returns the `resource` of a token request.
pub(crate) fn requested(cx: &GrantContext<'_>) -> Result<Option<String>, GrantError> {
    match cx.params.get("resource").filter(|_| cx.oidc.core.features().resource_indicators) {
        Some(uri) if !is_resource(uri) => Err(GrantError::ResourceInvalid),
        uri => Ok(uri.map(str::to_owned)),
    }
}

/// Returns the resource for a code or refresh token that was issued for `original`. The request may only repeat it.
pub(crate) fn continued(cx: &GrantContext<'_>, original: Option<&str>) -> Result<Option<String>, GrantError> {
    if requested(cx)?.is_some_and(|uri| Some(uri.as_str()) != original) {
        return Err(GrantError::ResourceMismatch);
    }
    Ok(original.filter(|_| cx.oidc.core.features().resource_indicators).map(str::to_owned))
}
