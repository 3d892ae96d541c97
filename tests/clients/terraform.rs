//! The Terraform provider for Keycloak: applies every example in its documentation, plans again (which must find no
//! changes), and destroys the resources.
//!
//! `KEYRAFT_TERRAFORM_PROVIDER` names a checkout of github.com/keycloak/terraform-provider-keycloak. Without it the test is
//! left out and counted.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Keyraft, find_program, folder, skip};
use serde_json::json;

use crate::KEYRAFT;

/// The examples that work on Keycloak. Some are followed by the feature that this release lacks for them.
const EXAMPLES: &str = include_str!("terraform/examples.txt");

#[tokio::test]
async fn terraform_provider_examples_apply_without_drift() -> Result<()> {
    let Some(provider) = std::env::var_os("KEYRAFT_TERRAFORM_PROVIDER").map(PathBuf::from) else {
        skip("KEYRAFT_TERRAFORM_PROVIDER names no checkout of the provider");
        return Ok(());
    };
    if find_program("go").is_none() {
        skip("go is not installed");
        return Ok(());
    }
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let (_, home) = keyraft.inside().context("the server is not this test's own")?;
    // It is compiled as if it lay in the provider's module, which is left as it is.
    let story = home.join("story");
    let overlay = home.join("overlay.json");
    let place = provider.join("story/main.go").display().to_string();
    let main = folder().join("clients/terraform/main.go");
    std::fs::write(&overlay, json!({ "Replace": { place: main } }).to_string())?;
    let mut build = Command::new("go");
    build.arg("build").arg("-overlay").arg(&overlay).arg("-o").arg(&story).arg("./story");
    let built = build.current_dir(&provider).output()?;
    ensure!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));

    let page = |of: &str, line: &str| {
        let name = line.split('#').next().unwrap_or_default();
        provider.join(format!("docs/{of}/{name}.md"))
    };
    let mut expected: Vec<_> =
        EXAMPLES.lines().filter(|line| !line.is_empty() && !line.contains("//")).collect();
    let mut pages: Vec<_> = expected.iter().map(|line| page("resources", line)).collect();
    pages.dedup();
    expected.extend(["saml#0", "workflows#0"]);
    pages.extend(["saml.md", "workflows.md"].map(|name| folder().join("clients/terraform").join(name)));
    let told = Command::new(&story).arg(keyraft.url()).args(&pages).output()?;
    let told = String::from_utf8_lossy(&told.stdout);

    let failed = expected.iter().filter(|name| !told.lines().any(|line| line == format!("{name} ok")));
    let failed: Vec<_> = failed.collect();
    assert!(failed.is_empty(), "{failed:#?}\n{told}");
    Ok(())
}
