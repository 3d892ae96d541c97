//! Evaluates the policies of a resource server against an example access token, for the admin API and the console.

use std::sync::Arc;

use keyraft_core::{
    ClientView, Error, RealmView,
    admin::authorization::{Evaluation, EvaluationInput, TrialRequester, TrialSubject},
    authorization::requester::Origin,
    identity::actor::Actor,
};
use keyraft_web::RequestOrigin;
use serde_json::{Value, json};

use super::{Example, ExampleRequest, example};
use crate::Oidc;

/// Returns what the input's user would be granted by the resource server of `client`.
///
/// # Errors
///
/// [`Error::Denied`]; [`Error::NotFound`] without a resource server; [`Error::Invalid`]; [`Error::Unavailable`].
pub async fn evaluate(
    oidc: &Oidc,
    actor: &Actor,
    realm: &Arc<RealmView>,
    client: &ClientView,
    origin: &RequestOrigin,
    input: &EvaluationInput,
) -> Result<Evaluation, Error> {
    let TrialSubject { user, client: asking } =
        oidc.core.admin().trial_subject(actor, realm, client, input).await?;
    let case = ExampleRequest {
        realm,
        issuer: &origin.issuer(&realm.settings),
        base_url: origin.realm_base(&realm.settings),
        client: &asking,
        user: &user,
        scope: None,
    };
    let mut claims = example(oidc, case, Example::AccessToken).await?;
    let given = input.role_ids.as_deref().unwrap_or_default();
    for role in given {
        add_role(&mut claims, &["realm_access"], role);
    }
    // As in Keycloak, the user's direct role mappings count even if they are outside the client's scope.
    let mapped = if given.is_empty() { user.roles.as_slice() } else { &[] };
    for id in mapped {
        let Some(role) = realm.roles.find(id) else { continue };
        match &role.client {
            None => add_role(&mut claims, &["realm_access"], &role.name),
            Some(owner) => {
                let Some(owner) = oidc.core.client_by_id(realm, owner).await? else { continue };
                add_role(&mut claims, &["resource_access", &owner.client.client_id], &role.name);
            }
        }
    }
    let Value::Object(claims) = claims else {
        return Err(Error::Internal("the claims of an example token are not an object".to_owned()));
    };
    let origin = Origin { ip: origin.client_ip.to_string(), user_agent: None, claims: input.attributes() };
    let requester = TrialRequester { user: &user, claims, origin: &origin };
    oidc.core.admin().evaluate_authorization(actor, realm, client, input, requester).await
}

/// Adds a role to the `roles` of the object at `path`, unless a mapper has put something else there.
fn add_role(claims: &mut Value, path: &[&str], role: &str) {
    let access =
        path.iter().try_fold(claims, |at, key| Some(at.as_object_mut()?.entry(*key).or_insert(json!({}))));
    let roles =
        access.and_then(|access| access.as_object_mut()?.entry("roles").or_insert(json!([])).as_array_mut());
    if let Some(roles) = roles.filter(|roles| !roles.iter().any(|held| held == role)) {
        roles.push(role.into());
    }
}
