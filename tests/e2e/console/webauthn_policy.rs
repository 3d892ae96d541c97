//! The pages of the two WebAuthn policies.

use anyhow::Result;
use serde_json::{Value, json};

use super::Console;
use crate::keyraft;

const AAGUID: &str = "CB69481E-8FF7-4039-93EC-0A2729A154A8";

/// The realm's fields of both policies.
fn policies(realm: &Value) -> Value {
    let fields = realm.as_object().into_iter().flatten();
    fields
        .filter(|(name, _)| name.starts_with("webAuthnPolicy"))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

#[tokio::test]
async fn webauthn_policy_pages_validate_and_save_only_their_own_fields() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("webauthn-policy", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let mut expected = policies(&keyraft.read(&realm.path("")).await?);

    let page = "authentication/webauthn-policy";
    for (name, value, marked) in [
        ("RpEntityName", "", "RpEntityName"),
        ("RpId", "https://example.com", "RpId"),
        ("RpId", "192.0.2.1", "RpId"),
        ("ExtraOrigins", "app.example.com:8443", "ExtraOrigins"),
        ("ExtraOrigins", "https://app.example.com/login", "ExtraOrigins"),
        ("CreateTimeout", "9 hours", "CreateTimeout"),
        ("AcceptableAaguids", "cb69481e", "AcceptableAaguids"),
        ("AcceptableAaguids", AAGUID, "AttestationConveyancePreference"),
    ] {
        let refused = console.try_submit(page, &[(&format!("webAuthnPolicy{name}"), value)]).await?;
        assert!(
            refused.has(&format!("[name=webAuthnPolicy{marked}][aria-invalid]")),
            "{value}: {}",
            refused.text()
        );
    }
    assert_eq!(policies(&keyraft.read(&realm.path("")).await?), expected);

    let changes = [
        ("webAuthnPolicyRpId", "example.com"),
        ("webAuthnPolicySignatureAlgorithms", "RS1"),
        ("webAuthnPolicySignatureAlgorithms", "RS256"),
        ("webAuthnPolicyExtraOrigins", "https://app.example.com:8443\r\nandroid:apk-key-hash:aB"),
        ("webAuthnPolicyCreateTimeout", "2 minutes"),
        ("webAuthnPolicyAttestationConveyancePreference", "direct"),
        ("webAuthnPolicyAcceptableAaguids", AAGUID),
    ];
    console.submit(page, &changes).await?;
    let page = "authentication/webauthn-passwordless-policy";
    let changes = [
        ("webAuthnPolicyPasswordlessPasskeysEnabled", "true"),
        ("webAuthnPolicyPasswordlessMediation", "optional"),
    ];
    console.submit(page, &changes).await?;

    for (name, value) in [
        ("RpId", json!("example.com")),
        ("SignatureAlgorithms", json!(["RS256", "RS1"])),
        ("ExtraOrigins", json!(["https://app.example.com:8443", "android:apk-key-hash:aB"])),
        ("CreateTimeout", json!(120)),
        ("AttestationConveyancePreference", json!("direct")),
        ("AcceptableAaguids", json!([AAGUID.to_lowercase()])),
        ("PasswordlessPasskeysEnabled", json!(true)),
        ("PasswordlessMediation", json!("optional")),
    ] {
        expected[format!("webAuthnPolicy{name}")] = value;
    }
    assert_eq!(policies(&keyraft.read(&realm.path("")).await?), expected);

    let mut offered = console.open(page).await?.attributes("#form [name]", "name");
    offered.extend(console.open("authentication/webauthn-policy").await?.attributes("#form [name]", "name"));
    for name in expected.as_object().into_iter().flat_map(|fields| fields.keys()) {
        assert!(offered.contains(name), "no field for {name}");
    }
    Ok(())
}
