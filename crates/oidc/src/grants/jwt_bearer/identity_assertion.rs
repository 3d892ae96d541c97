//! The limits that an identity assertion grant (ID-JAG) states: its client, its scope and its resources.

use keyraft_model::JsonObject;
use keyraft_realm::client_policies::PolicyEffects;
use keyraft_wire::oauth::scope;
use serde_json::Value;

use super::JwtGrantError;
use crate::{
    client_auth::issued::text,
    grants::{GrantContext, GrantError},
    resource,
    tokens::{GrantedScopes, InvalidScope},
};

/// The access that the identity provider has granted. The default, for other assertions, limits nothing.
#[derive(Default)]
pub(super) struct AssertedAccess {
    scope: Option<String>,
    resources: Option<Vec<Value>>,
}

impl AssertedAccess {
    /// Reads the claims of an ID-JAG that `client_id` presents.
    pub(super) fn read(claims: &JsonObject, client_id: &str) -> Result<Self, JwtGrantError> {
        // Prevents the redemption of a grant that was stolen from another client of the same provider.
        if text(claims, "client_id").ok_or(JwtGrantError::MissingClaim("client_id"))? != client_id {
            return Err(JwtGrantError::OtherClient);
        }
        let claim = |name: &str| claims.get(name).filter(|value| !value.is_null());
        claim("iat").ok_or(JwtGrantError::NoIssueTime)?;
        let scope = claim("scope").map(|scope| scope.as_str().ok_or(JwtGrantError::Malformed)).transpose()?;
        let resources =
            claim("resource").map(|it| it.as_array().cloned().unwrap_or_else(|| vec![it.clone()]));
        Ok(Self { scope: scope.map(str::to_owned), resources })
    }

    pub(super) fn limits_scope(&self) -> bool {
        self.scope.is_some()
    }

    /// Returns the request's `scope`, which defaults to the asserted one.
    pub(super) fn requested_scope<'a>(&'a self, cx: &GrantContext<'a>) -> Option<&'a str> {
        cx.params.standard("scope").filter(|words| !words.is_empty()).or(self.scope.as_deref())
    }

    /// Returns the scopes of the token. A request may narrow the asserted scope, but not exceed it (RFC 7521 section 4.1).
    pub(super) fn scopes<'a>(&self, cx: &GrantContext<'a>) -> Result<GrantedScopes<'a>, InvalidScope> {
        let requested = cx.requested_scopes()?;
        let Some(asserted) = &self.scope else { return Ok(requested) };
        let words = self.requested_scope(cx).unwrap_or_default();
        if let Some(beyond) =
            scope::words(words).find(|word| !word.is_empty() && !scope::contains(asserted, word))
        {
            return Err(InvalidScope(beyond.to_owned()));
        }
        let granted = GrantedScopes::of(&cx.req.realm, cx.client, Some(words));
        // A provider cannot know the scopes that no token names, such as `basic`, which supplies `sub`.
        let hidden = granted.iter().filter(|it| !it.is_in_token_scope()).map(|it| it.name.as_str());
        let allowed: Vec<_> = scope::words(asserted).chain(hidden).map(str::to_owned).collect();
        Ok(granted.restricted(&allowed))
    }

    /// Keeps the client's default scopes from being added to `granted` again when the token is made.
    pub(super) fn confine(&self, effects: &mut PolicyEffects, granted: &str) {
        if self.limits_scope() {
            let allowed = effects
                .allowed_scopes
                .get_or_insert_with(|| scope::words(granted).map(str::to_owned).collect());
            allowed.retain(|word| scope::contains(granted, word));
        }
    }

    /// Returns the asserted resource that the token is for. Of several, the request must choose one.
    pub(super) fn resource(&self, cx: &GrantContext<'_>) -> Result<Option<String>, GrantError> {
        let asserted = self.resources.as_deref().filter(|_| cx.oidc.core.features().resource_indicators);
        match (asserted, resource::requested(cx)?) {
            (None, _) => Ok(None),
            (Some([Value::String(only)]), None) => Ok(Some(only.clone())),
            (Some(all), Some(uri)) if all.iter().any(|own| *own == uri) => Ok(Some(uri)),
            _ => Err(GrantError::ResourceMismatch),
        }
    }
}
