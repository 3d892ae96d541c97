//! The security page, and the credentials and organizations of the account API.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Person, Realm};
use serde_json::{Value, json};

use super::{OUT_OF_DATE, UPDATED, Visitor, assert_page, own_keyraft, set_action};
use crate::{account::rest_api::AccountClient, support::shop::Shop};

/// Creates a user with two passkeys, two recovery codes, a trusted device and one whose trust has expired.
async fn collector(realm: &Realm<'_>) -> Result<Person> {
    let held = |kind: &str, label: &str, data: &Value| json!({ "type": kind, "userLabel": label, "credentialData": data.to_string(), "secretData": "{}" });
    let key = json!({
        "aaguid": "00000000-0000-0000-0000-000000000000", "credentialId": "AAAA", "counter": 0,
        "credentialPublicKey": "AAAA", "attestationStatementFormat": "none", "transports": ["usb", "nfc"],
    });
    let codes = json!({ "hashIterations": 1, "algorithm": "SHA-512", "remainingCodes": 2, "totalCodes": 12 });
    let credentials = [
        json!({ "type": "password", "value": "alice likes long walks" }),
        held("webauthn-passwordless", "Laptop", &key),
        held("webauthn-passwordless", "Tablet", &key),
        held("recovery-authn-codes", "codes", &codes),
        held("keyraft-trusted-device", "Firefox on Linux", &json!({ "expires": 4_102_444_800_000_i64 })),
        held("keyraft-trusted-device", "Netscape", &json!({ "expires": 1 })),
    ];
    realm.person_with("alice", json!({ "credentials": credentials })).await
}

/// Turns passkeys on, and adds a flow with recovery codes and trusted devices.
async fn offer_more(realm: &Realm<'_>) -> Result<()> {
    // As in Keycloak, an update applies a WebAuthn policy only if it names the relying party.
    let policy = json!({
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
    });
    realm.change(policy).await?;
    let keyraft = realm.keyraft();
    let executions = realm.path("/authentication/flows/more/executions");
    let flow = json!({ "alias": "more", "providerId": "basic-flow", "topLevel": true });
    realm.create("/authentication/flows", flow).await?;
    for provider in ["auth-recovery-authn-code-form", "keyraft-trust-device"] {
        keyraft
            .admin(Method::POST, &format!("{executions}/execution"), Some(json!({ "provider": provider })))
            .await?;
    }
    for mut execution in keyraft.read(&executions).await?.as_array().context("no executions")?.clone() {
        execution["requirement"] = json!("REQUIRED");
        keyraft.admin(Method::PUT, &executions, Some(execution)).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn security_page_renames_and_removes_the_credentials_that_flows_offer() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("keys", json!({})).await?;
    let alice = collector(&realm).await?;
    let bob = realm.person_with_otp("bob").await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    let usual = ["kc_action=UPDATE_PASSWORD", "kc_action=CONFIGURE_TOTP"];
    assert_page(&visitor.open("/security").await?, 200, &usual, &["Laptop", "Recovery codes", "Firefox"]);

    offer_more(&realm).await?;
    let page = visitor.open("/security").await?;
    let more =
        ["kc_action=webauthn-register-passwordless", "state care\">Codes left: 2 of 12", "Firefox on Linux"];
    assert_page(&page, 200, &more, &["Netscape", "Security keys"]);

    // Both passkeys precede the other credentials, in either order.
    let editing = visitor.follow(&page, "rename=").await?;
    let other = if editing.body.contains("value=\"Laptop\"") { "tablet" } else { "laptop" };
    for (label, error) in
        [(" ", "Please specify value."), (other, "Another device"), (&"a".repeat(256), "1 and 255")]
    {
        assert_page(&visitor.submit(&editing, &[("label", label)]).await?, 400, &[error], &[]);
    }
    let of_bob = realm.path(&format!("/users/{}/credentials", bob.id));
    let before = keyraft.read(&of_bob).await?;
    for field in [("stateChecker", "0"), ("credential", before[0]["id"].as_str().context("no id")?)] {
        assert_page(
            &visitor.submit(&editing, &[field, ("label", "Forged")]).await?,
            200,
            &[OUT_OF_DATE],
            &["Forged"],
        );
    }
    assert_eq!(keyraft.read(&of_bob).await?, before);
    let renamed = visitor.submit(&editing, &[("label", "<i>Desk")]).await?;
    assert_page(&renamed, 200, &[UPDATED, "Desk"], &["<i>"]);

    let question = visitor.follow(&renamed, "delete_credential").await?;
    assert_page(
        &visitor.submit(&question, &[("cancel-aia", "true")]).await?,
        200,
        &["Nothing was changed.", "Desk"],
        &[],
    );
    let question = visitor.follow(&renamed, "delete_credential").await?;
    assert_page(&visitor.submit(&question, &[]).await?, 200, &[UPDATED, "<title>Security"], &["Desk"]);

    set_action(&realm, "delete_credential", false).await?;
    set_action(&realm, "CONFIGURE_TOTP", false).await?;
    assert_page(
        &visitor.open("/security").await?,
        200,
        &["Rename"],
        &["delete_credential", "CONFIGURE_TOTP"],
    );
    Ok(())
}

#[tokio::test]
async fn account_api_describes_credentials_and_organizations() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("described", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = collector(&realm).await?;
    let api = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let get = async |path: &str| api.ask(Method::GET, path, None).await;
    let types = |list: &Value| -> Value {
        list.as_array().into_iter().flatten().map(|one| one["type"].clone()).collect()
    };
    assert_eq!(types(&get("/credentials").await?.1), json!(["password", "otp"]));

    offer_more(&realm).await?;
    let all = get("/credentials").await?.1;
    let expected =
        ["password", "keyraft-trusted-device", "otp", "recovery-authn-codes", "webauthn-passwordless"];
    assert_eq!(types(&all), json!(expected));
    let codes = &all[3]["userCredentialMetadatas"][0];
    let key = &all[4]["userCredentialMetadatas"][0];
    assert_eq!(codes["infoMessage"], json!({ "key": "recovery-codes-number-used", "parameters": ["10/12"] }));
    assert_eq!(
        codes["warningMessageTitle"],
        json!({ "key": "recovery-codes-number-remaining", "parameters": ["2"] })
    );
    assert_eq!(key["infoProperties"], json!([{ "key": "webauthn-transports", "parameters": ["usb, nfc"] }]));
    assert!(!all.to_string().contains("secretData"), "{all}");

    let path = format!("/credentials/{}", key["credential"]["id"].as_str().context("no id")?);
    let taken = all[4]["userCredentialMetadatas"][1]["credential"]["userLabel"].clone();
    for (label, status) in [(taken, 409), (json!({}), 400), (json!("Desk"), 204)] {
        assert_eq!(api.ask(Method::PUT, &format!("{path}/label"), Some(label)).await?.0, status);
    }
    for (is_enabled, status) in [(false, 400), (true, 204), (true, 404)] {
        set_action(&realm, "delete_credential", is_enabled).await?;
        assert_eq!(api.ask(Method::DELETE, &path, None).await?.0, status);
    }

    set_action(&realm, "UPDATE_EMAIL", true).await?;
    let email = &get("/").await?.1["userProfileMetadata"]["attributes"][1];
    assert_eq!(email["annotations"], json!({ "kc.required.action.supported": true }));

    assert_eq!(get("/organizations").await?.0, 404);
    realm.change(json!({ "organizationsEnabled": true })).await?;
    realm.create("/organizations", json!({ "name": "other", "domains": [{ "name": "other.test" }] })).await?;
    let id = realm
        .create("/organizations", json!({ "name": "acme", "domains": [{ "name": "acme.test" }] }))
        .await?;
    keyraft
        .admin(Method::POST, &realm.path(&format!("/organizations/{id}/members")), Some(json!(alice.id)))
        .await?;
    let acme =
        json!({ "id": id, "name": "acme", "alias": "acme", "enabled": true, "domains": ["acme.test"] });
    assert_eq!(get("/organizations").await?, (200, json!([acme])));
    Ok(())
}
