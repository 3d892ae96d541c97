//! keycloak-config-cli, gocloak and `kcadm.sh`.

mod config_cli;
mod gocloak;
mod kcadm;

use std::{path::PathBuf, process::Command};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Person, Realm};
use serde_json::Value;

use crate::{CALLBACK, SECRET};

/// The password that every tool gives to `alice`.
const PASSWORD: &str = "alice likes long walks";

/// A folder below the target folder for an installed tool.
pub(crate) fn tool_folder(name: &str) -> Result<PathBuf> {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

/// Runs a program that must succeed, and returns its standard output.
pub(crate) fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("starting {command:?}"))?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {}\n{stdout}\n{stderr}", output.status);
    Ok(stdout.into_owned())
}

/// Signs `alice` in to the client `shop` on the login page, and returns the claims of her access token.
async fn sign_in(realm: &Realm<'_>) -> Result<Value> {
    use base64::Engine as _;

    let alice = Person {
        id: String::new(),
        name: "alice".into(),
        password: PASSWORD.into(),
        otp_secret: String::new(),
    };
    let request = format!(
        "{}?client_id=shop&response_type=code&scope=openid&redirect_uri={CALLBACK}",
        realm.endpoint("auth")
    );
    let callback = Agent::new(realm.keyraft()).sign_in(&request, &alice).await?;
    let (_, code) = callback.query_pairs().find(|(name, _)| name == "code").context("no code")?;
    let form = [("grant_type", "authorization_code"), ("code", &code), ("redirect_uri", CALLBACK)];
    let request = realm.keyraft().http().post(realm.endpoint("token")).basic_auth("shop", Some(SECRET));
    let tokens: Value = request.form(&form).send().await?.json().await?;
    let payload = tokens["access_token"].as_str().and_then(|token| token.split('.').nth(1));
    let payload = payload.with_context(|| format!("no access token: {tokens}"))?;
    Ok(serde_json::from_slice(&base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(payload)?)?)
}

/// Checks the claims that every tool's realm gives to `alice`.
fn check_claims(claims: &Value) {
    let has = |roles: &Value, role: &str| {
        roles["roles"].as_array().is_some_and(|roles| roles.contains(&role.into()))
    };
    assert_eq!(claims["preferred_username"], "alice");
    assert!(has(&claims["realm_access"], "buyer"), "{claims}");
    assert!(has(&claims["resource_access"]["shop"], "refund"), "{claims}");
    assert_eq!(claims["groups"][0], "/staff", "{claims}");
}
