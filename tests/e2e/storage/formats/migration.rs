//! Uses the sessions that were migrated from Keycloak.

use anyhow::{Context as _, Result, ensure};
use http::Method;

use super::fixture::Fixture;
use crate::support::shop::claims;

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let Some(recorded) = &fixture.manifest.migrated else { return Ok(()) };
    let web = fixture.client("strict", "web");
    for (name, token) in &recorded.spent {
        let replayed = web.refresh(token).await?;
        ensure!(replayed.refusal() == (400, "invalid_grant"), "{name} works again: {replayed:?}");
    }
    for (name, token) in &recorded.current {
        let claims = claims(token)?;
        let refreshed = web.refresh(token).await?;
        let sid = refreshed.text("session_state").with_context(|| format!("{name} is lost"))?;
        ensure!(claims["sid"] == sid, "{name} has another id: {sid}");

        // This request names no user, so it needs the stored mapping of ids.
        let path = format!("/admin/realms/strict/sessions/{sid}?isOffline={}", claims["typ"] == "Offline");
        fixture.keyraft.admin(Method::DELETE, &path, None).await?;
        let ended = web.refresh(refreshed.text("refresh_token")?).await?;
        ensure!(ended.refusal() == (400, "invalid_grant"), "{name} has not ended: {ended:?}");
    }
    Ok(())
}
