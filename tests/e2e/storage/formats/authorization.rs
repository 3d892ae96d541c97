//! Opens a stored resource server, and decides with its policies and its granted ticket.

use anyhow::{Result, ensure};

use super::fixture::Fixture;

const GRANT: &str = "urn:ietf:params:oauth:grant-type:uma-ticket";

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let Some(recorded) = &fixture.manifest.resource_server else { return Ok(()) };
    let settings = fixture.keyraft.read(&recorded.path).await?;
    ensure!(settings == recorded.settings, "the resource server has changed: {settings}");

    let api = fixture.client("documents", "api");
    let url = format!("{}/realms/documents/protocol/openid-connect/token", fixture.keyraft.url());
    for (user, permission, status) in
        [("owner", "archive", 200), ("friend", "archive", 403), ("friend", "notes#view", 200)]
    {
        let tokens = api.sign_in(user, &[]).await?;
        let form = [
            ("grant_type", GRANT),
            ("audience", "api"),
            ("permission", permission),
            ("response_mode", "decision"),
        ];
        let answer = fixture
            .keyraft
            .http()
            .post(&url)
            .bearer_auth(tokens.text("access_token")?)
            .form(&form)
            .send()
            .await?;
        ensure!(answer.status() == status, "{user} asks for {permission}: {}", answer.text().await?);
    }
    Ok(())
}
