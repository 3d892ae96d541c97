//! Opens the sealed rows of a brokered login: the provider's stored tokens, and its ID token for logout.

use anyhow::{Result, ensure};
use serde_json::Value;

use super::fixture::Fixture;
use crate::support::shop::parameter;

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let Some(recorded) = &fixture.manifest.brokered else { return Ok(()) };
    // Access tokens do not survive the loss of the disk.
    let refreshed = fixture.client("broker", "web").refresh(&recorded.tokens["refresh_token"]).await?;
    let http = fixture.keyraft.http();
    let token = http.get(format!("{}/realms/broker/broker/up/token", fixture.keyraft.url()));
    let stored: Value = token.bearer_auth(refreshed.text("access_token")?).send().await?.json().await?;
    ensure!(stored["id_token"] == recorded.upstream_id_token, "the stored token is lost: {stored}");

    let cookies: Vec<_> = recorded.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let path = format!(
        "/realms/broker/protocol/openid-connect/logout?id_token_hint={}",
        recorded.tokens["id_token"]
    );
    let logout = http
        .get(format!("{}{path}", fixture.keyraft.url()))
        .header("cookie", cookies.join("; "))
        .send()
        .await?;
    let location = logout.headers().get("location").and_then(|value| value.to_str().ok()).unwrap_or_default();
    let hint = parameter(&location.parse()?, "id_token_hint")?;
    ensure!(hint == recorded.upstream_id_token, "the logout does not reach the provider: {location}");
    Ok(())
}
