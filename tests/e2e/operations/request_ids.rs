//! The request id in an error response identifies its log line, even at log level `warn`.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Answer, Keyraft};
use serde_json::json;

use crate::{
    login::page::try_password,
    support::shop::{REDIRECT, SECRET, Shop},
};

/// The id on an error page.
fn id_on(page: &Answer) -> Result<&str> {
    let id = page.body.split("<code dir=\"ltr\">").nth(1).and_then(|rest| rest.split("</code>").next());
    id.with_context(|| format!("no id: {} {}", page.status, page.body))
}

#[tokio::test]
async fn an_id_leads_to_one_line_of_the_log() -> Result<()> {
    for format in ["text", "json"] {
        let settings = [("KC_LOG_LEVEL", "warn"), ("KEYRAFT_LOG_FORMAT", format)];
        let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
        // Its direct grant flow is missing, which is a server error rather than a client error.
        let lost = json!({
            "clientId": "lost", "secret": SECRET, "directAccessGrantsEnabled": true,
            "authenticationFlowBindingOverrides": { "direct_grant": "a flow that is gone" },
        });
        let realm = keyraft.realm("ids", json!({ "clients": [lost] })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        let mut agent = Agent::new(&keyraft);

        let page = agent.open(&shop.authorize(&[])?).await?;
        let stranger = try_password(&mut Agent::new(&keyraft), &page, "alice", &alice.password).await?;
        let elsewhere = shop.authorize(&[("redirect_uri", &format!("{REDIRECT}/elsewhere"))])?;
        let elsewhere = agent.open(&elsewhere).await?;
        let form = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
        let asked = keyraft.http().post(realm.endpoint("token")).basic_auth("lost", Some(SECRET)).form(&form);
        let failure = asked.send().await?;

        assert_eq!((stranger.status, elsewhere.status, failure.status().as_u16()), (400, 400, 500));
        let failed = failure.headers().get("x-request-id").context("no id")?.to_str()?;
        let log = keyraft.whole_log();
        for id in [id_on(&stranger)?, id_on(&elsewhere)?, failed] {
            // The realm's event of the same request is a line of its own.
            let told = log.lines().filter(|line| line.contains(id) && !line.contains("keyraft::events"));
            assert_eq!(told.count(), 1, "{format}: {id} in {log}");
        }
    }
    Ok(())
}
