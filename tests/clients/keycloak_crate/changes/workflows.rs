//! Workflows: definitions, activation, and migration between steps.

use anyhow::Result;
use keycloak::KeycloakAdmin;
use keyraft_harness::{Realm, eventually, ready_if};
use serde_json::{Value, json};

use super::{
    super::{Entities, body, id},
    changes,
};

pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities, realm: &Realm<'_>) -> Result<()> {
    let r = &*it.realm;
    let user = &*it.user;
    // The crate cannot parse this list, Keycloak's either, so the test reads it too.
    let steps_become = async |statuses: &[&str]| -> Result<Vec<Value>> {
        eventually(async || {
            let scheduled =
                realm.keyraft().read(&realm.path(&format!("/workflows/scheduled/{user}"))).await?;
            let steps = scheduled[0]["steps"].as_array().cloned().unwrap_or_default();
            let found = steps.iter().filter_map(|step| step["status"].as_str());
            ready_if!(found.eq(statuses.iter().copied()), "expected {statuses:?}: {scheduled}")?;
            let _ = admin.realm_workflows_scheduled_with_resource_id_get(r, user).await;
            Ok(steps)
        })
        .await
    };
    let steps =
        json!([{ "uses": "disable-user", "after": "30d" }, { "uses": "delete-user", "after": "60d" }]);
    let named = |name: &str| json!({ "name": name, "steps": steps });
    let _ = admin.realm_workflows_get(r, None, None, None, None).await;
    let workflow = id(&admin.realm_workflows_post(r, body(named("trial"))?).await?)?;
    let _ = admin.realm_workflows_get(r, None, None, None, None).await;
    admin.realm_workflows_with_id_put(r, &workflow, body(named("probation"))?).await?;
    steps_become(&[]).await?;

    admin
        .realm_workflows_with_id_activate_with_type_with_resource_id_post(r, &workflow, user, "USERS", None)
        .await?;
    let scheduled = steps_become(&["PENDING", "PENDING"]).await?;
    let [from, to] = [0_usize, 1].map(|at| scheduled[at]["id"].as_str().map(str::to_owned));
    admin.realm_workflows_migrate_post(r, from, to).await?;
    steps_become(&["COMPLETED", "PENDING"]).await?;
    admin
        .realm_workflows_with_id_deactivate_with_type_with_resource_id_post(r, &workflow, user, "USERS")
        .await?;
    steps_become(&[]).await?;
    changes! { admin;
        realm_workflows_with_id_delete(r, &workflow) in realm_workflows_get(r, None, None, None, None);
    }
    Ok(())
}
