//! The required actions with which users manage their own account.

mod deletion;
mod email;
mod locale;
mod profile;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Answer, Person, Realm};
use serde_json::{Value, json};

use crate::support::shop::parameter;

/// Enables an action with this configuration.
pub(crate) async fn enable(realm: &Realm<'_>, alias: &str, config: Value) -> Result<()> {
    let path = realm.path(&format!("/authentication/required-actions/{alias}"));
    let mut action = realm.keyraft().read(&path).await?;
    (action["enabled"], action["config"]) = (json!(true), config);
    realm.keyraft().admin(Method::PUT, &path, Some(action)).await.map(drop)
}

/// Submits a page's form with these fields replaced or added. A cancelling button is pressed only if it is among them.
async fn submit(agent: &mut Agent, page: &Answer, fields: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| {
        name != "cancel-aia" && name != "discard" && fields.iter().all(|(given, _)| given != name)
    });
    form.fields.extend(fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    agent.send(&form).await
}

/// Returns the `kc_action_status` of a response to the client.
fn status(back: &Answer) -> Result<String> {
    parameter(&back.url, "kc_action_status").with_context(|| format!("{} {}", back.status, back.body))
}

/// Reads a user, or a resource below the user, with the admin API.
async fn stored(realm: &Realm<'_>, person: &Person, rest: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(&format!("/users/{}{rest}", person.id))).await
}

/// Returns the details of the stored events of a type, the latest first.
async fn events(realm: &Realm<'_>, kind: &str) -> Result<Vec<Value>> {
    let events = realm.keyraft().read(&realm.path(&format!("/events?type={kind}"))).await?;
    Ok(events.as_array().context("a list")?.iter().map(|event| event["details"].clone()).collect())
}
