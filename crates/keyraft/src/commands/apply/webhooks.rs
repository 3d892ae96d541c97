//! Webhook endpoints, which a file has as realm attributes.

use anyhow::Context as _;
use keyraft_core::realm::webhooks::attributes;
use keyraft_model::{Attributes, secrets::MASKED};
use serde_json::Value;

use super::{
    catalog::path_of,
    desired::{fields, without},
    objects::{Entry, List, find},
    pass::Pass,
};

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let as_text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut in_file: Attributes = fields(&pass.realm.file.attributes)
        .filter(|(_, value)| !value.is_null())
        .map(|(name, value)| (name.clone(), as_text(value)))
        .collect();
    let webhooks = attributes::take(&mut in_file).context("webhooks")?;
    // A new realm gets them with its creation.
    if webhooks.is_empty() || pass.is_new() {
        return Ok(());
    }
    let stored: List<Entry> = pass.read("webhooks").await?;
    if !stored.is_present() {
        pass.skip("webhooks", "the server has none");
        return Ok(());
    }
    for webhook in &webhooks {
        let title = format!("webhook {}", webhook.name);
        let mut wanted = without(&webhook.representation(), &["previousSecretExpires"]);
        let Some(has) = find(&stored, &webhook.id) else {
            wanted["secret"] = webhook.secret.as_str().into();
            pass.create(&title, "webhooks", &wanted).await?;
            continue;
        };
        // Only a vault expression replaces the secret, so a rotation on the server is not undone.
        if wanted["secret"] == MASKED {
            wanted = without(&wanted, &["secret"]);
        }
        if let Some(body) = pass.changed(&title, &wanted, &has.json) {
            pass.put(&format!("webhooks/{}", webhook.id), "WebhookRepresentation", body).await?;
        }
    }
    for has in stored.iter() {
        if pass.prunes && webhooks.iter().all(|webhook| has.id != webhook.id) {
            pass.delete_last(format!("webhook {}", has.name), path_of("webhooks", &has.id));
        }
    }
    Ok(())
}
