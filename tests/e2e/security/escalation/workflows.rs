//! The same attempts, when the role `wrapper` and the group `admins` lead to the permission only through workflows.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Scene, WANTED};

#[crate::ci_test]
async fn no_route_hands_out_what_triggers_a_workflow_that_grants_more() -> Result<()> {
    let grant = json!([{"uses": "grant-role", "with": {"role": format!("realm-management/{WANTED}")}}]);
    let by_event =
        json!([{"on": "user-role-granted(wrapper) or user-group-membership-added(/admins)", "steps": grant}]);
    let by_condition = json!([{"schedule": {"after": "1d"}, "if": "has-role(wrapper) or is-member-of(/admins)", "steps": grant}]);
    let by_chain = json!([
        {"on": "user-authenticated", "if": "has-user-attribute(rank:top)", "steps": grant},
        {"on": "user-role-granted(wrapper)", "steps": [{"uses": "set-user-attribute", "with": {"rank": "top"}}]},
        {"on": "user-group-membership-added(/admins)", "steps": [{"uses": "grant-role", "with": {"role": "wrapper"}}]},
    ]);
    for workflows in [by_event, by_condition, by_chain] {
        let keyraft = crate::in_process(&[]).await?;
        let scene = Scene::set(&keyraft).await?;
        let Scene { realm, admins, wanted, wrapper, .. } = &scene;
        let of_group = format!("/groups/{admins}/role-mappings/realm");
        for (path, role) in [("/roles/wrapper/composites", wanted), (of_group.as_str(), wrapper)] {
            keyraft.admin(Method::DELETE, &realm.path(path), Some(json!([role]))).await?;
        }
        let membership = format!("/users/{}/groups/{admins}", scene.friend);
        for method in [Method::PUT, Method::DELETE] {
            assert_eq!(scene.tries(&method, &membership, &json!({})).await?, 204, "without a workflow");
        }
        for (at, mut workflow) in workflows.as_array().into_iter().flatten().cloned().enumerate() {
            workflow["name"] = at.to_string().into();
            realm.create("/workflows", workflow).await?;
        }
        let before = scene.authority().await?;

        for (method, path, body) in scene.attempts() {
            let status = scene.tries(&method, &path, &body).await?;
            assert!(matches!(status, 400 | 403 | 404), "{method} {path} {body}: {status} with {workflows}");
        }

        assert_eq!(scene.authority().await?, before);
    }
    Ok(())
}
