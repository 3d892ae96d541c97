//! Describes who asks for access, in the form that policies test.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

use keyraft_authz::{RealmNames, Requester};
use keyraft_model::{GroupId, JsonObject, MultiAttributes, RoleId, ScopeId};

use crate::{ClientView, Core, Error, RealmView, UserRecord, admin::actor::Principal};

impl RealmNames for RealmView {
    fn has_role(&self, id: &RoleId) -> bool {
        todo!()
    }
    fn has_client_scope(&self, id: &ScopeId) -> bool {
        todo!()
    }
    fn group(&self, id: &GroupId) -> Option<(String, String)> {
        todo!()
    }
}

/// The HTTP request that asks for a decision.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The caller's IP address.
    pub ip: String,
    /// The `User-Agent` header.
    pub user_agent: Option<String>,
    /// The pushed claims, or the attributes of a trial evaluation.
    pub claims: MultiAttributes,
}

impl Core {
    /// The holder of a verified token with these claims: Keycloak's `KeycloakIdentity` and `DefaultEvaluationContext`.
    pub async fn requester_of_token(
        &self,
        realm: &RealmView,
        user: &UserRecord,
        claims: &JsonObject,
        origin: &Origin,
    ) -> Result<Requester, Error> {
        todo!()
    }
}

/// An administrator, with the roles that they have now within their client's scope.
pub fn of_principal(principal: &Principal) -> Requester {
    todo!()
}

/// A user without a token, with their stored roles: Keycloak's `UserModelIdentity`.
pub fn of_user(realm: &RealmView, user: &UserRecord, client: Option<&ClientView>) -> Requester {
    todo!()
}

/// A client, with its service account if it has one: Keycloak's `ClientModelIdentity`.
pub fn of_client(realm: &RealmView, client: &ClientView, service_account: Option<&UserRecord>) -> Requester {
    todo!()
}
