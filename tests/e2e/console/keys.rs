//! Keys, their providers and their rotation.

use anyhow::Result;
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator};
use crate::keyraft;

fn key_of<'a>(keys: &'a Value, provider: &str) -> &'a Value {
    let found = keys["keys"].as_array().into_iter().flatten().find(|key| key["providerId"] == provider);
    found.unwrap_or(&Value::Null)
}

#[tokio::test]
async fn key_provider_is_added_edited_rotated_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-keys", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let keys = async || keyraft.read(&realm.path("/keys")).await;
    let choice = console.open("settings/keys/providers/new").await?;
    for provider in choice.texts("tbody th") {
        console.follow(&choice, &provider).await?;
    }
    let refused =
        console.try_submit("settings/keys/providers/new/rsa", &[("config/privateKey", "no key")]).await?;
    assert!(refused.status() == 400 && refused.has("[name='config/privateKey'][aria-invalid]"));

    let fields = [("name", MARKUP), ("config/ecdsaEllipticCurveKey", "P-384")];
    let id = console.submit("settings/keys/providers/new/ecdsa-generated", &fields).await?.last_segment();
    let page = format!("settings/keys/providers/{id}");
    let kid = keys().await?["active"]["ES384"].clone();
    console.submit(&page, &[("config/priority", "7")]).await?;
    let edited = key_of(&keys().await?, &id).clone();
    assert_eq!((&edited["kid"], &edited["providerPriority"]), (&kid, &json!(7)));
    let shown = console.open(&format!("{page}/key")).await?.texts("pre").concat().replace(' ', "");
    assert!(shown.contains(edited["publicKey"].as_str().unwrap_or("?")), "{shown}");
    assert_eq!(console.open(&format!("{page}/history")).await?.texts(".timeline > li").len(), 2);

    let later = console.submit(&format!("{page}/rotate"), &[("start", "later")]).await?.last_segment();
    let published = keys().await?;
    assert_eq!(
        (&published["active"]["ES384"], &key_of(&published, &later)["status"]),
        (&kid, &json!("PASSIVE"))
    );
    console.submit(&format!("{page}/rotate"), &[]).await?;
    let rotated = keys().await?;
    assert!(rotated["active"]["ES384"].is_string() && rotated["active"]["ES384"] != kid);
    assert_eq!((&key_of(&rotated, &id)["kid"], &key_of(&rotated, &id)["status"]), (&kid, &json!("PASSIVE")));
    assert_eq!(console.open("settings/keys?status=passive").await?.texts("tbody tr").len(), 2);
    assert_eq!(console.get(&format!("settings/client-registration/policies/{id}")).await?.status(), 404);

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    assert!(!viewer.open("settings/keys").await?.text().contains("Rotate"));
    assert!(!viewer.open(&page).await?.has("#submit"));

    console.submit(&format!("{page}/delete"), &[]).await?;
    assert!(key_of(&keys().await?, &id).is_null());
    Ok(())
}
