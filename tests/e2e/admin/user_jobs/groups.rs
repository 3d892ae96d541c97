//! An import that creates the groups that it names.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Jobs, column, row};
use crate::in_process;

#[tokio::test]
async fn import_creates_missing_groups_only_on_request_and_not_in_a_dry_run() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let admins = json!({"name": "admins", "clientRoles": {"realm-management": ["realm-admin"]}});
    let realm = keyraft.realm("shop", json!({"groups": [admins]})).await?;
    let (jobs, _) = Jobs::as_new(&realm, "clerk", "manage-users").await?;
    let groups = async || anyhow::Ok(column(&keyraft.read(&realm.path("/groups")).await?, "/name"));
    let rows = [
        row("ann", json!({"groups": ["/staff/night", "sales"]})),
        row("bob", json!({"groups": ["/staff//day"]})),
        row("eve", json!({"groups": ["/admins/new"]})),
    ];
    let mut job = json!({"action": {"type": "import"}, "rows": rows});
    assert_eq!(jobs.outcomes(&jobs.start(&job).await?).await?, ["failed"; 3]);

    (job["createGroups"], job["dryRun"]) = (true.into(), true.into());
    let path = jobs.start(&job).await?;
    assert_eq!(jobs.outcomes(&path).await?[..2], ["created", "failed"]);
    assert_eq!(
        jobs.get(&path).await?["newGroups"],
        json!(["/admins/new", "/sales", "/staff", "/staff/night"])
    );
    assert_eq!(groups().await?, ["admins"]);

    assert_eq!(jobs.status(Method::POST, &format!("{path}/run")).await?, 200);
    let results = jobs.results(&path).await?;
    assert_eq!(
        column(&results, "/outcome"),
        ["created", "failed", "failed"],
        "a new group lends no admin role"
    );
    let joined = jobs.get(&format!("/users/{}/groups", column(&results, "/userId")[0])).await?;
    let mut paths = column(&joined, "/path");
    paths.sort();
    assert_eq!(paths, ["/sales", "/staff/night"]);
    Ok(())
}
