//! Webhook endpoints, which a file has as realm attributes.

use anyhow::Context as _;
use keyraft_core::realm::webhooks::attributes;
use keyraft_model::Attributes;
use serde_json::Value;

use super::{
    desired::{fields, list, text},
    pass::Pass,
    server::segment,
};

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let as_text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut in_file: Attributes = fields(&pass.realm.file["attributes"])
        .filter(|(_, value)| !value.is_null())
        .map(|(name, value)| (name.clone(), as_text(value)))
        .collect();
    let webhooks = attributes::take(&mut in_file).context("webhooks")?;
    // A new realm gets them with its creation.
    if webhooks.is_empty() || pass.is_new() {
        return Ok(());
    }
    let stored = pass.read("webhooks").await?;
    if stored.is_null() {
        pass.skip("webhooks", "the server has none");
        return Ok(());
    }
    for webhook in &webhooks {
        let (title, mut wanted) = (format!("webhook {}", webhook.name), webhook.representation());
        if let Value::Object(settings) = &mut wanted {
            settings.shift_remove("previousSecretExpires");
        }
        let Some(has) = list(&stored).iter().find(|has| has["id"] == webhook.id.as_str()) else {
            wanted["secret"] = webhook.secret.as_str().into();
            pass.create(&title, "webhooks", &wanted).await?;
            continue;
        };
        // The secret is masked in both, so a rotation on the server is not undone.
        if let Some(body) = pass.changed(&title, &wanted, has) {
            pass.put(&format!("webhooks/{}", webhook.id), "WebhookRepresentation", body).await?;
        }
    }
    for has in list(&stored) {
        if pass.prunes && webhooks.iter().all(|webhook| has["id"] != webhook.id.as_str()) {
            pass.delete_last(
                format!("webhook {}", text(has, "name")),
                format!("webhooks/{}", segment(text(has, "id"))),
            );
        }
    }
    Ok(())
}
