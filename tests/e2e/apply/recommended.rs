//! `--recommended` adds the settings that a realm lacks, and `apply` lists them otherwise.

use anyhow::{Context as _, Result};
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use super::Tool;

async fn recovery_code_step(keyraft: &Keyraft, realm: &str) -> Result<Value> {
    let steps =
        keyraft.read(&format!("/admin/realms/{realm}/authentication/flows/browser/executions")).await?;
    let mut steps = steps.as_array().into_iter().flatten();
    let step = steps.find(|step| step["providerId"] == "auth-recovery-authn-code-form").context("no step")?;
    Ok(step["requirement"].clone())
}

#[tokio::test]
async fn new_and_existing_realms_get_the_settings_that_their_file_leaves_open() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let tool = Tool::start(keyraft.url()).await?;
    let file = |name: &str| json!({"realm": name, "enabled": true, "eventsEnabled": false});

    let plain = tool.settle(&file("plain-first"), &[]).await?;
    assert!(plain.output.contains("(--recommended adds them): Refuse weak passwords;"), "{}", plain.output);
    assert_eq!(recovery_code_step(&keyraft, "plain-first").await?, "DISABLED");

    for name in ["plain-first", "recommended-at-once"] {
        let run = tool.settle(&file(name), &["--recommended"]).await?;
        let is_new = name == "recommended-at-once";
        let lacking = if is_new { "Store events" } else { "Protect administration; Store events" };
        assert!(run.output.contains(&format!("in the file): {lacking}\n")), "{}", run.output);

        let stored = keyraft.read(&format!("/admin/realms/{name}")).await?;
        assert_eq!(stored["passwordPolicy"], "length(12) and notUsername and notEmail");
        assert_eq!([&stored["bruteForceProtected"], &stored["eventsEnabled"]], [true, false]);
        assert!(stored["eventsExpiration"].is_null(), "a declined recommendation had an effect");
        assert_eq!(stored["attributes"]["keyraft.admin-protections"] == "true", is_new);
        assert_eq!(recovery_code_step(&keyraft, name).await?, "ALTERNATIVE");
    }
    Ok(())
}

#[crate::ci_test]
async fn recovery_code_step_stays_off_beside_a_required_second_factor() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("required-otp", json!({})).await?;
    let path = realm.path("/authentication/flows/browser/executions");
    let steps = keyraft.read(&path).await?;
    let otp = steps.as_array().into_iter().flatten().find(|step| step["providerId"] == "auth-otp-form");
    let mut otp = otp.context("no step")?.clone();
    otp["requirement"] = "REQUIRED".into();
    keyraft.admin(http::Method::PUT, &path, Some(otp)).await?;

    Tool::start(keyraft.url()).await?.settle(&json!({"realm": realm.name()}), &["--recommended"]).await?;

    assert_eq!(recovery_code_step(&keyraft, realm.name()).await?, "DISABLED");
    Ok(())
}

#[crate::ci_test]
async fn recovery_codes_are_offered_only_if_the_files_browser_flow_accepts_them() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let tool = Tool::start(keyraft.url()).await?;

    for (name, requirement, is_offered) in [("step-off", "DISABLED", false), ("step-on", "REQUIRED", true)] {
        let steps = json!([
            {"priority": 10, "requirement": "REQUIRED", "authenticator": "auth-username-password-form"},
            {"priority": 20, "requirement": requirement, "authenticator": "auth-recovery-authn-code-form"},
        ]);
        let flow = json!({"alias": "own", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps});
        let file = json!({"realm": name, "browserFlow": "own", "authenticationFlows": [flow]});

        let run = tool.settle(&file, &["--recommended"]).await?;

        let attributes = &keyraft.read(&format!("/admin/realms/{name}")).await?["attributes"];
        assert_eq!(attributes["keyraft.offerRecoveryCodes"] == "true", is_offered, "{name}");
        assert_eq!(run.output.contains("lacks recommended settings"), !is_offered, "{}", run.output);
    }
    Ok(())
}
