//! The `curl` commands for services, APIs and devices.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, saml::complete_login};
use openidconnect::PkceCodeChallenge;
use serde_json::Value;

use super::{server, site::Site, token_for};
use crate::admin_tools::run;

fn shell(site: &Site<'_>, script: &str, variables: &[(&str, &str)]) -> Result<Value> {
    Ok(serde_json::from_str(&run(site.command("sh").args(["-c", script]).envs(variables.iter().copied()))?)?)
}

#[tokio::test]
async fn curl_gets_and_introspects_a_token() -> Result<()> {
    let Some(keyraft) = server(&["curl"]).await? else { return Ok(()) };
    let service = Site::register(&keyraft, "service", "").await?;
    let [grant] = service.tab.code("curl: client credentials").await?;
    assert!(shell(&service, &grant, &[])?["access_token"].is_string());

    let api = Site::register(&keyraft, "api", "").await?;
    let [introspect] = api.tab.code("curl: introspection").await?;
    let token = token_for(&api.realm, "api").await?;
    assert_eq!(shell(&api, &introspect, &[("ACCESS_TOKEN", &token)])?["active"], true);
    Ok(())
}

#[tokio::test]
async fn curl_completes_the_device_grant_also_with_pkce() -> Result<()> {
    let Some(keyraft) = server(&["curl"]).await? else { return Ok(()) };
    let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
    for requires_pkce in [false, true] {
        let site = Site::register(&keyraft, "device", "").await?;
        if requires_pkce {
            site.tab.require_pkce(&site.realm).await?;
        }
        let [start, poll] = site.tab.code("curl: device grant").await?;
        let started = shell(&site, &start, &[("CODE_CHALLENGE", challenge.as_str())])?;
        let field = |name: &str| started[name].as_str().with_context(|| started.to_string());

        let mut agent = Agent::new(&keyraft);
        let login = agent.open(field("verification_uri_complete")?).await?;
        let mut consent = complete_login(&mut agent, login, &site.alice).await?.form()?;
        consent.fields.retain(|(name, _)| name != "cancel");
        agent.send(&consent).await?;

        let tokens = shell(
            &site,
            &poll,
            &[("DEVICE_CODE", field("device_code")?), ("CODE_VERIFIER", verifier.secret())],
        )?;
        assert!(tokens["id_token"].is_string(), "{tokens}");
    }
    Ok(())
}
