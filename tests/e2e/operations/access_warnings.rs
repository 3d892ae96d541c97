//! `keyraft doctor` and the console's home page report the settings that protect less than they seem to.

use anyhow::{Context as _, Result};
use keyraft_harness::Keyraft;
use serde_json::json;

use crate::{console::agent::Console, federation::brokering::Broker, support::shop::Shop};

#[tokio::test]
async fn doctor_and_the_home_page_name_each_weak_setting() -> Result<()> {
    let binary = env!("CARGO_BIN_EXE_keyraft");
    let lookup = [("KEYRAFT_MTLS_LOOKUP", "rfc9440")];
    let keyraft = Keyraft::start_with(binary, &["start-dev"], &lookup).await?;
    let receivers = json!({
        "_providerConfig.ext-event-http.0": r#"{"sharedSecret": "hunter2"}"#,
        "_providerConfig.ext-event-http.1": r#"{"sharedSecret": "${vault.events}"}"#,
    });
    let realm = keyraft.realm("weak", json!({ "attributes": receivers })).await?;
    Broker::open(&realm, json!({ "config": { "doNotStoreUsers": "true" } })).await?;
    let config = json!({ "singleSignOnServiceUrl": "https://idp.test/sso" });
    realm
        .create(
            "/identity-provider/instances",
            json!({ "alias": "open", "providerId": "saml", "config": config }),
        )
        .await?;
    let attributes = json!({ "minimum.acr.value": "gold", "acr.loa.map": r#"{"gold":2}"# });
    Shop::open_with(&realm, "bank", json!({ "attributes": attributes })).await?;
    for (name, signs, forces) in [("chosen", false, false), ("signed", true, false), ("forced", false, true)]
    {
        let attributes = json!({
            "saml.client.signature": signs.to_string(), "saml_force_name_id_format": forces.to_string(),
            "saml.signing.certificate": "unused",
        });
        realm
            .create("/clients", json!({ "clientId": name, "protocol": "saml", "attributes": attributes }))
            .await?;
    }

    let home = Console::of(&realm).await?.open("").await?.text();
    let mut doctor = tokio::process::Command::from(keyraft.command().context("a server of the test's own")?);
    let report = doctor.args(["doctor", "--dev"]).output().await?;

    for text in [home, String::from_utf8(report.stdout)?] {
        assert!(!text.contains("ext-event-http.1") && !text.contains("hunter2"), "{text}");
        assert_eq!(text.matches("accepts unsigned requests").count(), 1, "{text}");
        for warning in [
            "chosen accepts unsigned requests",
            "sharedSecret in _providerConfig.ext-event-http.0",
            "mtls.lookup is set",
            "has doNotStoreUsers",
            "open does not validate signatures",
            "bank can get tokens below",
        ] {
            assert!(text.contains(warning), "{warning}: {text}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn doctor_counts_the_directory_users_who_have_a_stored_password() -> Result<()> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let password = json!([{ "type": "password", "value": "stored" }]);
    let provider =
        json!({ "id": "corp-id", "name": "corp", "providerId": "ldap", "config": { "enabled": ["false"] } });
    let file = json!({
        "components": { "org.keycloak.storage.UserStorageProvider": [provider] },
        "users": [
            { "username": "ann", "federationLink": "corp-id" },
            { "username": "bob", "federationLink": "corp-id", "credentials": password },
            { "username": "eve", "federationLink": "corp-id", "credentials": password },
            { "username": "local", "credentials": password },
        ],
    });
    let _realm = keyraft.realm("shadowed", file).await?;

    let mut doctor = tokio::process::Command::from(keyraft.command().context("a server of the test's own")?);
    let report = String::from_utf8(doctor.args(["doctor", "--dev"]).output().await?.stdout)?;

    let expected =
        "realm shadowed: users of the directory corp whose stored password takes precedence: 2, such as bob";
    assert!(report.contains(expected), "{report}");
    Ok(())
}

#[crate::ci_test]
async fn home_page_warns_of_registration_without_a_verified_address() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("open", json!({ "registrationAllowed": true })).await?;
    let mut console = Console::of(&realm).await?;
    for verifies in [false, true] {
        realm.change(json!({ "verifyEmail": verifies })).await?;
        assert_eq!(console.open("").await?.text().contains("another person's email address"), !verifies);
    }
    Ok(())
}
