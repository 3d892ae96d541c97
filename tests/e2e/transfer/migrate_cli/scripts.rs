//! The defects of scripts in the reports of `keyraft migrate` and `keyraft import`.

use anyhow::Result;
use keyraft_harness::Keyraft;
use serde_json::json;

use super::{admin_api::SETTINGS, command, exported};
use crate::{
    operations::start_and_stop::{Folder, Server},
    tokens::script_providers::Scripts,
};

#[tokio::test]
async fn check_and_import_name_the_defects_of_the_scripts_that_a_realm_uses() -> Result<()> {
    let folder = Folder::new()?;
    Scripts::new()
        .mapper("mapper.js", "var = 1")
        .mapper("unused.js", "load('a.js')")
        .authenticator("step.js", "\nJava.type('java.io.File')")
        .policy("policy.js", "new java.net.Socket()")
        .write(&folder.path().join("providers"))?;
    let mut realm = exported("shop");
    realm["clients"] = json!([{
        "clientId": "api", "secret": "secret", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
        "protocolMappers": [{"name": "m", "protocol": "openid-connect", "protocolMapper": "script-mapper.js"}],
        "authorizationSettings": {"policies": [{"name": "p", "type": "script-policy.js"}]},
    }]);
    realm["browserFlow"] = json!("scripted");
    realm["authenticationFlows"] = json!([{
        "alias": "scripted", "providerId": "basic-flow", "topLevel": true,
        "authenticationExecutions": [{"authenticator": "script-step.js", "requirement": "REQUIRED"}],
    }]);
    std::fs::write(folder.path().join("shop-realm.json"), realm.to_string())?;

    for (line, is_success) in [("migrate check --export", false), ("import --file", true)] {
        let line = format!("{line} shop-realm.json --features=scripts --providers-dir=providers");

        let ended = command(&folder, &line, &SETTINGS).await?;

        for defect in [
            r#"the mapper "m" runs a faulty script: mapper.js:1: SyntaxError"#,
            r#"the policy "p" runs a faulty script: policy.js:1: The class java.net.Socket"#,
            "runs a faulty script: step.js:2: The class java.io.File",
        ] {
            assert!(ended.stdout.contains(defect), "{defect}: {ended:#?}");
        }
        assert!(
            ended.stderr.contains("unused.js:1: load") && !ended.stdout.contains("unused.js"),
            "{ended:#?}"
        );
        assert_eq!(ended.code == Some(0), is_success, "{ended:#?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn run_moves_a_realm_with_a_faulty_script_and_names_it() -> Result<()> {
    let old = Folder::new()?;
    let new = Folder::new()?;
    let source = Server::start(&old, &SETTINGS).await?;
    let mapper = json!({"name": "m", "protocol": "openid-connect", "protocolMapper": "script-mapper.js"});
    let keycloak = Keyraft::at(&source.base, "admin", "admin")?;
    let _realm = keycloak
        .realm("shop", json!({"clients": [{"clientId": "api", "protocolMappers": [mapper]}]}))
        .await?;
    command(&old, "export --file all.json", &SETTINGS).await?;
    std::fs::copy(old.path().join("all.json"), new.path().join("all.json"))?;
    Scripts::new().mapper("mapper.js", "var = 1").write(&new.path().join("providers"))?;
    let options = "--export all.json --format json --features=scripts --providers-dir=providers";

    let ended =
        command(&new, &format!("migrate run --keycloak-url {} {options}", source.base), &SETTINGS).await?;

    assert!(
        ended.report(0)?.to_string().contains("runs a faulty script: mapper.js:1: SyntaxError"),
        "{ended:#?}"
    );
    Ok(())
}
