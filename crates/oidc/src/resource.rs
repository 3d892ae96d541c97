//! Resource indicators (RFC 8707), which restrict an access token to one of the audiences that it would have had.
//!
//! As in Keycloak, they take effect only with the feature `resource-indicators`.

use keyraft_core::{Core, Error, auth::admission::Admitted};
use keyraft_model::{Client, client_attribute};
use keyraft_wire::{
    oauth::resource::is_resource,
    oidc::claims::{Claim, Claims},
};

use crate::{
    grants::{GrantContext, GrantError},
    mappers::{self, Target},
    tokens::{TokenContext, verify::Token},
};

/// The description of `invalid_target` for a resource that cannot be used.
pub(crate) const INVALID: &str = "The requested resource is invalid, missing, unknown, or malformed.";

/// The claim of access and refresh tokens that holds their resource.
pub(crate) const CLAIM: &str = "resource";

/// The prefix of a resource that names a client by its client ID.
const CLIENT_URN: &str = "urn:client:";

/// A resource that a token may be restricted to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Resource<'a>(pub(crate) &'a str);

impl<'a> Resource<'a> {
    /// Whether it is among the audiences of the access token, and its client admits the user.
    pub(crate) async fn is_available(
        self,
        core: &Core,
        context: &TokenContext<'_>,
        is_lightweight: bool,
        user: &Admitted,
    ) -> Result<bool, Error> {
        let named = self.0.strip_prefix(CLIENT_URN);
        for audience in audiences(context, is_lightweight) {
            if named.is_some_and(|client_id| client_id != audience) {
                continue;
            }
            let is_available = match Box::pin(core.client(context.realm, &audience)).await? {
                // A mapper can add an audience that is no client.
                None => named.is_some(),
                Some(found) => {
                    (named.is_some() || self.is_url_of(&found.client))
                        && Box::pin(core.admit_audience(context.realm, &found, user)).await?.is_ok()
                }
            };
            if is_available {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether it is the client's resource URL.
    pub(crate) fn is_url_of(self, client: &Client) -> bool {
        client.attribute(client_attribute::RESOURCE_URL) == Some(self.0)
    }

    /// Returns its value in `aud`.
    pub(crate) fn audience(self) -> &'a str {
        self.0.strip_prefix(CLIENT_URN).unwrap_or(self.0)
    }

    /// Makes it the only audience of an access token.
    pub(crate) fn restrict(self, claims: &mut Claims<'a>) {
        claims.aud = vec![self.audience().into()];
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
    let mut aud = Vec::new();
    for target in targets {
        aud = mappers::apply(context, *target, Claims { aud, ..Claims::default() }).audiences().to_vec();
    }
    aud.iter().map(ToString::to_string).collect()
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
