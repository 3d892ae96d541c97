//! Reads and writes with the recorded SCIM token. Its new user starts the recorded workflow, whose approval is sealed.

use anyhow::{Context as _, Result, bail};
use keyraft_harness::{Keyraft, Wait, ready_if};
use serde_json::json;

use super::{
    answers::{Lists, difference},
    fixture::Fixture,
};
use crate::support::shop::reply;

/// From format 10 on, an administrator has disabled a user of the realm `leavers`, whom SCIM must not enable.
async fn check_block(keyraft: &Keyraft) -> Result<()> {
    let request = keyraft.http().post(format!("{}/admin/realms/leavers/scim-tokens", keyraft.url()));
    let issued = reply(request.bearer_auth(keyraft.token().await?).json(&json!({"name": "new"}))).await?;
    let request = keyraft.http().put(format!("{}/realms/leavers/scim/v2/Users/blocked", keyraft.url()));
    let request =
        request.bearer_auth(issued.text("token")?).json(&json!({"userName": "blocked", "active": true}));
    assert_eq!(reply(request).await?.body["active"], false);
    Ok(())
}

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let (Some(scim), keyraft) = (&fixture.manifest.scim, &fixture.keyraft) else { return Ok(()) };
    let url = |path: &str| format!("{}/realms/joiners/scim/v2/{path}", keyraft.url());
    for (path, recorded) in &scim.answers {
        let current = reply(keyraft.http().get(url(path)).bearer_auth(&scim.token)).await?.body;
        if let Some(found) = difference(recorded, &current, Lists::SameLength) {
            bail!("GET {path} {found}");
        }
    }
    if fixture.manifest.admin_answers.contains_key("/admin/realms/leavers/removed-users") {
        check_block(keyraft).await?;
    }
    let request = keyraft.http().post(url("Users")).bearer_auth(&scim.token);
    let created = reply(request.json(&json!({"userName": "bob", "active": true}))).await?;
    let id = created.body["id"].as_str().with_context(|| format!("{created:?}"))?;
    let path = format!("/admin/realms/joiners/users/{id}");
    Wait::timeouts(2)
        .until(async || {
            let user = keyraft.read(&path).await?;
            ready_if!(user["requiredActions"][0] == "UPDATE_PASSWORD", "the workflow ran no step: {user}")
        })
        .await
}
