//! The question before a change that would lock everyone out.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use super::{Console, agent::Screen};

const MASTER: &str = "/admin/realms/master";

fn id(of: &Value) -> Result<&str> {
    of["id"].as_str().context("no id")
}

#[track_caller]
fn assert_asks(screen: &Screen, reason: &str) {
    let text = screen.text();
    assert!(
        screen.status() == 409 && text.contains("would lock everyone out") && text.contains(reason),
        "{text}"
    );
}

/// Returns the console's path of the step Cookie in a realm's browser flow.
async fn cookie_step(keyraft: &Keyraft, realm: &str) -> Result<String> {
    let flows = keyraft.read(&format!("/admin/realms/{realm}/authentication/flows")).await?;
    let flow =
        flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "browser").context("no flow")?;
    let steps =
        keyraft.read(&format!("/admin/realms/{realm}/authentication/flows/browser/executions")).await?;
    Ok(format!("authentication/flows/{}/steps/{}", id(flow)?, id(&steps[0])?))
}

#[tokio::test]
async fn flow_that_admits_nobody_is_saved_only_after_a_question() -> Result<()> {
    let keyraft = crate::fresh_keyraft().await?;
    for realm in [keyraft.realm("shop", json!({})).await?, keyraft.realm_to_be("master")] {
        let mut console = Console::sign_in(&realm, "master", &keyraft.administrator()).await?;
        let path = cookie_step(&keyraft, realm.name()).await?;
        let stored = async || {
            let steps = keyraft.read(&realm.path("/authentication/flows/browser/executions")).await?;
            anyhow::Ok(steps[0]["requirement"].clone())
        };

        let question = console.try_submit(&path, &[("requirement", "REQUIRED")]).await?;
        assert_asks(&question, "admits nobody without a session");
        assert_asks(&console.post(&question, &[]).await?, "admits nobody");
        assert_eq!(stored().await?, "ALTERNATIVE");
        console.post(&question, &[("_lockout", "true")]).await?.ok()?;
        assert_eq!(stored().await?, "REQUIRED");

        // An existing lockout holds up no further change.
        console.submit(&path, &[("priority", "11")]).await?;
        console.submit(&path, &[("requirement", "ALTERNATIVE")]).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn last_administrator_and_the_console_client_are_kept_until_the_question_is_answered() -> Result<()> {
    let keyraft = crate::fresh_keyraft().await?;
    let master = keyraft.realm_to_be("master");
    let mut console = Console::sign_in(&master, "master", &keyraft.administrator()).await?;
    let admin = keyraft.read(&format!("{MASTER}/users?username=admin&exact=true")).await?[0].take();
    let role = keyraft.read(&format!("{MASTER}/roles/admin")).await?;
    let client = keyraft.read(&format!("{MASTER}/clients?clientId=security-admin-console")).await?[0].take();
    let user = format!("users/{}", id(&admin)?);
    let settings = format!("clients/{}", id(&client)?);

    assert_asks(
        &console.try_submit(&format!("{user}/disable"), &[]).await?,
        "No enabled user has the role admin",
    );
    assert_asks(&console.try_submit(&settings, &[("enabled", "")]).await?, "is missing or disabled");
    assert_asks(
        &console.try_submit(&settings, &[("redirectUris", "https://app.test/back")]).await?,
        "redirect URI",
    );
    assert_asks(&console.try_submit(&settings, &[("rootUrl", "https://other.test")]).await?, "redirect URI");
    let password = keyraft.read(&format!("{MASTER}/{user}/credentials")).await?[0].take();
    let delete = format!("{user}/credentials/{}/delete", id(&password)?);
    assert_asks(&console.try_submit(&delete, &[]).await?, "has a password");
    assert_eq!(keyraft.read(&format!("{MASTER}/{user}")).await?["enabled"], true);
    console.open("home").await?;

    let second = master.person("second").await?;
    keyraft
        .admin(
            Method::POST,
            &format!("{MASTER}/users/{}/role-mappings/realm", second.id),
            Some(json!([role])),
        )
        .await?;
    console.submit(&format!("users/{}/disable", second.id), &[]).await.map(drop)
}
