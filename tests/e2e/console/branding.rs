//! The branding pages of a realm and a client.

use anyhow::{Context as _, Result};
use serde_json::json;

use super::{Console, MARKUP, administrator, realms::upload};
use crate::keyraft;

const ACCENT: &str = "attributes/keyraft.branding.accent";
const LOGO: &str = "attributes/keyraft.branding.logo";

#[tokio::test]
async fn branding_is_previewed_checked_and_saved() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("branding", json!({"displayName": MARKUP})).await?;
    let client = format!("clients/{}", realm.client("shop", json!({})).await?);
    let developer = administrator(&realm, "developer", &["manage-clients"]).await?;
    let mut developer = Console::as_user(&realm, &developer).await?;
    assert_eq!(developer.get("settings/branding/upload").await?.status(), 403);

    for (mut console, owner, api, frames) in [
        (Console::of(&realm).await?, "settings", String::new(), 6),
        (developer, &client, format!("/{client}"), 4),
    ] {
        let path = format!("{owner}/branding");
        let form = console.open(&format!("{path}/upload")).await?;
        let refused = upload(&keyraft, &console, &form, &[("name", MARKUP)], "no image").await?;
        assert!(refused.status() == 400 && refused.text().contains("not a PNG"), "{}", refused.text());
        assert_eq!(upload(&keyraft, &console, &form, &[("name", MARKUP)], "<svg/>").await?.status(), 303);

        let refused = console.try_submit(&path, &[(ACCENT, "yellow")]).await?;
        let at_field = refused.texts(".wrong").concat();
        assert!(at_field.contains("six hexadecimal digits"), "{}", refused.text());

        let form = console.open(&path).await?;
        let logo = form.attributes(&format!("[name={LOGO:?}] option"), "value").pop().context("no image")?;
        let review = console.post(&form, &[(ACCENT, "#ffcc00"), (LOGO, &logo)]).await?;
        let samples = review.attributes("#samples iframe", "srcdoc");
        assert_eq!(samples.len(), frames);
        for sample in samples {
            assert!(
                sample.contains("/ffcc00-") && sample.contains(&logo) && !sample.contains("<x-markup"),
                "{sample}"
            );
        }
        let stored = async || anyhow::Ok(keyraft.read(&realm.path(&api)).await?["attributes"].take());
        assert_eq!(stored().await?.get("keyraft.branding.accent"), None);

        console.post(&review, &[]).await?.ok()?;
        let saved = stored().await?;
        assert_eq!([&saved["keyraft.branding.accent"], &saved["keyraft.branding.logo"]], ["#ffcc00", &logo]);
    }
    Ok(())
}
