//! Operations on authentication flows and required actions.

use keyraft_core::{auth::second_factor::SecondFactorRequirement, identity::actor::Actor};
use keyraft_management::{
    AdministrationExt as _,
    flows::{
        ActionInput, ActionRegistration, ConfigInput, CopyInput, ExecutionInput, ExecutionUpdate, FlowInput,
        MoveDirection, ProviderExecutionInput, SubFlowInput,
    },
    references::EntityNames,
};
use serde_json::json;

use super::{Lab, denied};

#[tokio::test(flavor = "multi_thread")]
async fn flow_operations_deny_unprivileged_actors() {
    let lab = Lab::with(json!({})).await;
    let realm = &*lab.realm;
    let flow = realm.flow_by_alias("browser").expect("exists");
    let execution = &flow.executions[0].id;
    let config = &realm.configs[0].id;
    let action = "UPDATE_PASSWORD";

    denied! { lab;
        write create_flow(realm, &FlowInput::default());
        write copy_flow(realm, "browser", &CopyInput::default());
        write update_flow(realm, &flow.id, &FlowInput::default());
        write delete_flow(realm, &flow.id);
        read preview_second_factor(realm, &SecondFactorRequirement::Everybody);
        write add_execution(realm, flow, &ProviderExecutionInput::default());
        write add_sub_flow(realm, flow, &SubFlowInput::default());
        write create_execution(realm, &ExecutionInput::default());
        write update_execution(realm, flow, &ExecutionUpdate::default());
        write move_execution(realm, execution, MoveDirection::Lower);
        write delete_execution(realm, execution);
        write create_authenticator_config(realm, Some(execution), &ConfigInput::default());
        write update_authenticator_config(realm, config, &ConfigInput::default());
        write delete_authenticator_config(realm, config);
        write register_required_action(realm, &ActionRegistration::default());
        write update_required_action(realm, action, &ActionInput::default());
        write configure_required_action(realm, action, None);
        write move_required_action(realm, action, MoveDirection::Raise);
        write delete_required_action(realm, action);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn references_and_requirements_are_listed_only_to_those_who_may_view_them() {
    let client =
        json!({ "clientId": "vault", "attributes": { "keyraft.second-factor.required": "everybody" } });
    let lab = Lab::with(json!({ "clients": [client] })).await;
    for (actor, expected) in [(lab.core.system_actor(), 1), (Actor::user(&lab.realm.id, &"alice".into()), 0)]
    {
        let owners = lab
            .core
            .admin()
            .used_by(&actor, &lab.realm, &EntityNames::of_flow("browser"))
            .await
            .expect("reads");
        let clients =
            lab.core.admin().list_clients_with_second_factor(&actor, &lab.realm).await.expect("reads");
        assert_eq!((owners.len(), clients.len()), (expected, expected));
    }
}
