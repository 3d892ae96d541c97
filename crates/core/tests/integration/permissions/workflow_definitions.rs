//! The definitions of workflows.

use keyraft_core::admin::{user_jobs::Submitter, workflows::Definition};
use serde_json::json;

use super::{Lab, denied};

#[tokio::test]
async fn even_reading_a_workflow_is_denied_to_viewers() {
    let lab = Lab::with(json!({})).await;
    let realm = &lab.realm;
    let principal = &crate::support::principal(&lab.core, realm, "viewer").await;
    let author = Submitter { principal, base_url: "" };

    denied! { lab;
        write read_workflow(realm, &"id".into());
        write create_workflow(realm, author, &Definition::default());
        write update_workflow(realm, author, &"id".into(), &Definition::default());
        write delete_workflow(realm, &"id".into());
    }
}
