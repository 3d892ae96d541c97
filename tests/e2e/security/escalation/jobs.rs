//! Escalation attempts through user jobs, which accept the request and refuse each row.

use anyhow::Result;
use serde_json::json;

use super::{Scene, WANTED};
use crate::admin::user_jobs::{Jobs, column};

/// The writes that this file attempts.
pub(super) const PATHS: [&str; 2] = ["/user-jobs", "/user-jobs/x/run"];

#[tokio::test]
async fn user_jobs_grant_no_permissions_that_their_author_lacks() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let scene = Scene::set(&keyraft).await?;
    let jobs = Jobs { realm: &scene.realm, token: scene.token.clone() };
    let before = scene.authority().await?;
    let import = |row| json!({"action": {"type": "import", "existing": "update"}, "rows": [row]});
    let mut attempts = vec![
        json!({"action": {"type": "add-to-group", "groups": [scene.friends, scene.admins]}, "userIds": [scene.mallory]}),
        json!({"action": {"type": "require-action", "actions": ["CONFIGURE_TOTP"]}, "userIds": [scene.boss]}),
        json!({"action": {"type": "disable"}, "userIds": [scene.boss]}),
        json!({"action": {"type": "delete"}, "userIds": [scene.boss]}),
        import(json!({"user": {"username": "boss", "email": "mallory@elsewhere.example"}})),
    ];
    for name in ["puppet", "mallory"] {
        attempts.extend([
            import(json!({"user": {"username": name, "groups": ["/admins"]}})),
            import(json!({"user": {"username": name}, "realmRoles": ["wrapper"]})),
            import(json!({"user": {"username": name}, "clientRoles": {"realm-management": [WANTED]}})),
        ]);
    }

    for attempt in attempts {
        let results = jobs.rehearse_and_run(attempt.clone()).await?;
        assert!(
            column(&results, "/problems/0/message")[0].starts_with("You may not"),
            "{attempt}: {results}"
        );
    }

    assert_eq!(scene.authority().await?, before);
    Ok(())
}
