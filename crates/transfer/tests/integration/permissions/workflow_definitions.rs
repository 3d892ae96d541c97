//! The definitions and runs of workflows.

use keyraft_management::{AdministrationExt as _, user_jobs::Submitter, workflows::Definition};
use keyraft_model::workflow::ResourceKind::Users;
use keyraft_store::components;
use serde_json::json;

use super::{Lab, denied};

#[tokio::test]
async fn even_reading_a_workflow_is_denied_to_viewers() {
    let lab = Lab::with(json!({})).await;
    let realm = &lab.realm;
    let principal = &crate::support::principal(&lab.core, realm, "viewer").await;
    let author = Submitter { principal, base_url: "" };

    denied! { lab;
        write read_workflows(realm, &[]);
        write workflows_of_author(realm, &"alice".into());
        write create_workflow(realm, author, &Definition::default());
        write update_workflow(realm, author, &"id".into(), &Definition::default());
        write delete_workflow(realm, &"id".into());
    }
}

#[tokio::test]
async fn runs_are_denied_to_viewers_and_stop_when_a_step_is_changed_behind_its_author() {
    let lab = Lab::with(json!({})).await;
    let core = &lab.core;
    let admin = lab.core.admin();
    let view = async || core.realm("other").await.expect("reads").expect("exists");
    let other = view().await;
    let principal = &crate::support::principal(core, &other, "owner").await;
    let owner = &core.administrator(principal, &other).await.expect("reads");
    let definition =
        json!({"name": "w", "steps": [{"uses": "grant-role", "with": {"role": "offline_access"}}]});
    let definition: Definition = serde_json::from_value(definition).expect("is valid");
    let id =
        &Box::pin(admin.create_workflow(owner, &other, Submitter { principal, base_url: "" }, &definition))
            .await
            .expect("saves");
    let realm = &lab.realm;
    let saved = view().await;
    let workflow = &saved.workflows[0];

    denied! { lab;
        write activate_workflow(realm, workflow, Users, "alice", None);
        write deactivate_workflow(realm, workflow, Users, "alice");
        write migrate_workflow_runs(realm, id, id);
        write workflow_runs_of(realm, "alice");
        write list_workflow_runs(realm, workflow, 0, 1);
        write count_workflow_runs(realm, workflow);
        write preview_workflow(realm, workflow);
        write examine_workflows(realm, &[]);
    }
    for (uses, role, is_stopped) in [
        ("grant-role", "realm-management/realm-admin", true),
        ("revoke-role", "offline_access", true),
        ("grant-role", "offline_access", false),
    ] {
        let mut step = components::find(&core.store, &other.id, &workflow.steps[0].id)
            .await
            .expect("reads")
            .expect("exists");
        step.value.provider_id = uses.into();
        step.value.config.insert("role".into(), vec![role.into()]);
        core.store
            .write(async |tx| components::update(&tx, &other.id, &step.value, step.ver).await)
            .await
            .expect("updates");

        let changed = view().await;
        let health = admin.examine_workflows(owner, &changed, std::slice::from_ref(id)).await.expect("reads");
        assert_eq!(
            health[0].is_stopped && health[0].errors[0].contains("has no author"),
            is_stopped,
            "{uses} {role}"
        );
    }
}
