//! The steps beyond code and password: devices, exchanges, pushed requests, and the ways to end something.

use anyhow::Result;
use keyraft_harness::Agent;
use serde_json::json;

use super::Counted;
use crate::{device, shop::claims};

#[tokio::test]
async fn a_device_gets_its_tokens_by_one_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let (alice, mut agent) = (realm.person("alice").await?, Agent::new(&server.keyraft));
    let tv = device::television(&realm, "600").await?;
    for (scope, kind) in [("openid offline_access", "Offline"), ("openid", "Refresh")] {
        let (code, typed) = server.writes(1, "request", device::begin(&tv, &[("scope", scope)])).await?;
        server.writes(1, "early poll", device::poll(&tv, &code, &[])).await?;
        device::enter(&mut agent, &tv, &typed, &alice, "accept").await?;

        let tokens = server.writes(1, scope, device::poll(&tv, &code, &[])).await?;
        let again = server.writes(0, "spent code", device::poll(&tv, &code, &[])).await?;

        assert_eq!(claims(tokens.text("refresh_token")?)?["typ"], kind);
        assert_eq!(tv.refresh(tokens.text("refresh_token")?).await?.status, 200);
        assert_eq!(again.refusal(), (400, "invalid_grant"));
    }
    Ok(())
}
