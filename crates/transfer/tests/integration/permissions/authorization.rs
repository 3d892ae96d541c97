//! Operations on the resource server of a client.

use keyraft_core::authorization::representation::{
    PolicyInput, PolicyQuery, ResourceInput, ResourceQuery, ResourceServerInput, ScopeInput, ScopeQuery,
};
use keyraft_management::authorization::{EvaluationInput, PolicyView, TrialToken};
use keyraft_model::{AuthzScopeId, JsonObject, PolicyId, ResourceId};
use serde_json::json;

use super::{Lab, clients::client, denied};

#[tokio::test]
async fn resource_server_operations_are_denied_without_permission() {
    let api =
        json!({"clientId": "api", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true});
    let lab = Lab::with(json!({"clients": [api]})).await;
    let realm = &*lab.realm;
    let api = &*client(&lab, "api").await;
    let alice = lab.core.user(realm, &"alice".into()).await.expect("reads").expect("exists");
    let scope = AuthzScopeId::from("s");
    let resource = ResourceId::from("r");
    let policy = PolicyId::from("p");
    let view = PolicyView::default();
    let trial = EvaluationInput::default();

    denied! { lab;
        read view_resource_server(realm, api);
        read get_resource_server(realm, api);
        write manage_resource_server(realm, api);
        write update_resource_server(realm, api, &ResourceServerInput::default());
        write import_resource_server(realm, api, &ResourceServerInput::default());
        write export_resource_server(realm, api);
        read list_authz_scopes(realm, api, &ScopeQuery::default());
        read find_authz_scope(realm, api, "s");
        read get_authz_scope(realm, api, &scope);
        read authz_scope_relations(realm, api, &scope);
        write create_authz_scope(realm, api, &ScopeInput::default());
        write update_authz_scope(realm, api, &scope, &ScopeInput::default());
        write delete_authz_scope(realm, api, &scope);
        read list_authz_resources(realm, api, &ResourceQuery::default(), true);
        read find_authz_resource(realm, api, "r");
        read get_authz_resource(realm, api, &resource);
        read authz_resource_relations(realm, api, &resource);
        write create_authz_resource(realm, api, &ResourceInput::default());
        write update_authz_resource(realm, api, &resource, &ResourceInput::default());
        write delete_authz_resource(realm, api, &resource);
        read list_authz_policies(realm, api, &PolicyQuery::default(), view);
        read find_authz_policy(realm, api, "p", view);
        read get_authz_policy(realm, api, &policy, view);
        read authz_policy_relations(realm, api, &policy);
        write create_authz_policy(realm, api, &PolicyInput::default());
        write update_authz_policy(realm, api, &policy, &PolicyInput::default());
        write delete_authz_policy(realm, api, &policy);
        read trial_subject(realm, api, &trial);
        read evaluate_authorization(realm, api, &trial, TrialToken { user: &alice, claims: JsonObject::new().into(), ip: [127, 0, 0, 1].into() });
    }
}
