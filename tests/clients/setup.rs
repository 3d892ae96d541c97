//! Runs the configurations of the console's Setup tab, each for a client that the console added with its defaults.

mod curl;
mod go;
mod javascript;
mod programs;
mod python;
mod site;
mod spring;
pub(crate) mod tab;

use std::path::PathBuf;

use anyhow::Result;
use keyraft_harness::{Keyraft, Realm, folder, skip, skip_without};
use serde_json::{Value, json};

use self::tab::SetupTab;
use crate::{CALLBACK, KEYRAFT, SECRET};

/// The examples that the modules run, for each kind of client.
const RUN: [(&str, &[&str]); 6] = [
    (
        "web",
        &[
            "Auth.js",
            "Gitea",
            "Go go-oidc",
            "JupyterHub",
            "Python Authlib",
            "Spring Security",
            "django-allauth",
            "oauth2-proxy",
        ],
    ),
    ("spa", &["keycloak-js", "oidc-client-ts"]),
    ("native", &["Go go-oidc"]),
    ("service", &["curl: client credentials"]),
    ("device", &["curl: device grant"]),
    ("api", &["Go go-oidc", "Spring Security", "curl: introspection"]),
];

#[tokio::test]
async fn only_examples_that_are_run_have_code() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("examples", json!({})).await?;
    for (kind, run) in RUN {
        let tab = SetupTab::of_new_client(&realm, kind, CALLBACK).await?;
        let mut with_code = Vec::new();
        for name in tab.examples() {
            if !tab.blocks(&name).await?.is_empty() {
                with_code.push(name);
            }
        }
        with_code.sort();
        assert_eq!(with_code, run, "{kind}");
    }
    Ok(())
}

/// Starts a server, or skips the test outside the full tier or without one of these programs.
async fn server(programs: &[&str]) -> Result<Option<Keyraft>> {
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("slow; `cargo xtask test --full` runs it");
        return Ok(None);
    }
    if skip_without(programs) {
        return Ok(None);
    }
    Ok(Some(Keyraft::start(KEYRAFT).await?).filter(|keyraft| !keyraft.skip_unless_own()))
}

/// The path of a file of these tests.
fn source(path: &str) -> PathBuf {
    folder().join("clients/setup").join(path)
}

/// Returns an access token that a new client got for an audience.
async fn token_for(realm: &Realm<'_>, audience: &str) -> Result<String> {
    let mapper = json!({
        "name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.custom.audience": audience, "access.token.claim": "true" },
    });
    let caller = format!("calls-{audience}");
    realm
        .client(
            &caller,
            json!({ "secret": SECRET, "serviceAccountsEnabled": true, "protocolMappers": [mapper] }),
        )
        .await?;
    let request = realm.keyraft().http().post(realm.endpoint("token")).basic_auth(caller, Some(SECRET));
    let mut tokens: Value =
        request.form(&[("grant_type", "client_credentials")]).send().await?.json().await?;
    Ok(serde_json::from_value(tokens["access_token"].take())?)
}
