//! Required actions. None is ever unregistered, because users who have it pending would skip it.

use anyhow::ensure;
use http::Method;
use serde_json::json;

use super::{
    desired::{find, list, text, without},
    diff,
    pass::{Mode, Pass},
    server::segment,
};

/// The path of the registered actions.
pub(super) const ACTIONS: &str = "authentication/required-actions";
const CLASS: &str = "RequiredActionProviderRepresentation";

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let section = pass.realm.at("requiredActions");
    for action in list(section.full) {
        let alias = text(action, "alias");
        // A migration changes the case of some aliases.
        let in_file = list(section.file).iter().find(|one| text(one, "alias").eq_ignore_ascii_case(alias));
        let Some(in_file) = in_file else { continue };
        let title = format!("required action {alias}");
        let provider = action["providerId"].as_str().unwrap_or(alias);
        let mut wanted = without(action, &["alias", "providerId"]);
        super::desired::retain(Some(&mut wanted), |name| in_file.get(name).is_some());
        let registered = pass.cached_list(ACTIONS).await?;
        let has =
            find(registered, "alias", alias).or_else(|| find(registered, "providerId", provider)).cloned();
        if let Some(has) = has {
            if let Some(body) = pass.changed(&title, &wanted, &has) {
                pass.put(&format!("{ACTIONS}/{}", segment(text(&has, "alias"))), CLASS, body).await?;
            }
            continue;
        }
        let available =
            pass.lookup("authentication/unregistered-required-actions", "providerId", provider).await?;
        if available.is_none() && pass.mode != Mode::Describe {
            ensure!(
                pass.is_new() || action["enabled"] != true || action["defaultAction"] != true,
                "{title} is required of new users, but the server has no provider {provider}"
            );
            pass.skip(&title, "the server has no such provider");
            continue;
        }
        let name = action["name"].as_str().unwrap_or(alias);
        pass.announce(&title);
        let body = json!({ "providerId": provider, "name": name });
        pass.write(Method::POST, "authentication/register-required-action", &body).await?;
        // As in an import, a new action is disabled unless the file enables it.
        let defaults = json!({ "alias": provider, "providerId": provider, "name": name, "enabled": false });
        let body = diff::merged(&defaults, &wanted);
        pass.remember(ACTIONS, body.clone());
        pass.put(&format!("{ACTIONS}/{}", segment(provider)), CLASS, body).await?;
    }
    Ok(())
}
