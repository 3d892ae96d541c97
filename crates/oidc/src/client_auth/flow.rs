//! Enforces the realm's `clientAuthenticationFlow`.

use keyraft_core::RealmView;
use keyraft_model::{Client, Execution, Requirement};

use super::ClientAuthError;

/// The authenticator that also identifies public clients.
const SECRET: &str = "client-secret";

/// Rejects a client whose authenticator the flow does not run.
///
/// As in Keycloak, the first required execution runs alone; if there is none, all alternatives run. A realm without
/// this flow allows every authenticator.
pub(super) fn check(realm: &RealmView, client: &Client) -> Result<(), ClientAuthError> {
    let alias = &realm.client_authentication_flow;
    let Some(flow) = realm.flows.iter().find(|flow| flow.alias == *alias) else { return Ok(()) };
    let own = client.client_authenticator_type.as_str();
    let own = if client.public_client || own.is_empty() { SECRET } else { own };
    let is_own = |execution: &Execution| execution.authenticator.as_deref() == Some(own);
    let all =
        |requirement| flow.executions.iter().filter(move |execution| execution.requirement == requirement);
    let runs = match all(Requirement::Required).min_by_key(|execution| execution.priority) {
        Some(required) => is_own(required),
        None => all(Requirement::Alternative).any(is_own),
    };
    if runs { Ok(()) } else { Err(ClientAuthError::NotServed(own.to_owned())) }
}
