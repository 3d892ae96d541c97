//! Converts endpoints to and from the realm attributes `keyraft.webhook.<id>.<setting>` of a realm file.
//!
//! Keycloak imports and keeps unknown attributes. Keyraft never stores these, because they hold secrets.

use indexmap::IndexMap;
use keyraft_model::{
    Attributes, Component,
    secrets::{MASKED, mask},
};

use super::{MAX_ENDPOINTS, Webhook, new_secret};
use crate::{Error, representation::merge::invalid};

/// The start of the attributes' names.
pub const PREFIX: &str = "keyraft.webhook.";

const FLAGS: [&str; 2] = ["enabled", "includeRepresentation"];
const TEXTS: [&str; 6] = ["name", "url", "types", "clientIds", "secret", "previousSecretExpires"];

/// Whether an attribute holds an endpoint's secret.
pub(crate) fn is_secret(name: &str) -> bool {
    name.strip_prefix(PREFIX).and_then(|rest| rest.split_once('.')).is_some_and(|(_, key)| key == "secret")
}

/// Returns the attributes of the endpoints among a realm's components.
pub(crate) fn export(components: &[Component], is_masked: bool) -> Attributes {
    let mut attributes = Attributes::default();
    for mut webhook in components.iter().filter_map(Webhook::from_component) {
        if is_masked {
            mask(&mut webhook.secret);
            webhook.previous_secret = None;
        }
        for (name, value) in webhook.to_settings() {
            attributes.insert(format!("{PREFIX}{}.{name}", webhook.id), value);
        }
    }
    attributes
}

/// Removes the endpoints from a realm's attributes and returns them. A missing or masked secret is generated.
///
/// # Errors
/// [`Error::Invalid`] with the JSON path of an invalid attribute.
pub fn take(attributes: &mut Attributes) -> Result<Vec<Webhook>, Error> {
    let mut found: IndexMap<String, Attributes> = IndexMap::new();
    for (name, value) in attributes.iter().filter(|(name, _)| name.starts_with(PREFIX)) {
        let (id, key) = name[PREFIX.len()..].split_once('.').unwrap_or_default();
        if FLAGS.contains(&key) && !matches!(value.as_str(), "true" | "false") {
            return Err(invalid(&path(name), "expected true or false"));
        }
        if !FLAGS.contains(&key) && !TEXTS.contains(&key) {
            return Err(invalid(&path(name), "is not a setting of a webhook"));
        }
        found.entry(id.to_owned()).or_default().insert(key.to_owned(), value.clone());
    }
    attributes.retain(|name, _| !name.starts_with(PREFIX));
    if found.len() > MAX_ENDPOINTS {
        return Err(invalid("$.attributes", format!("a realm has at most {MAX_ENDPOINTS} webhooks")));
    }
    found.iter().map(|(id, settings)| read(id, settings)).collect()
}

fn read(id: &str, settings: &Attributes) -> Result<Webhook, Error> {
    let mut webhook = Webhook::from_settings(id, settings);
    if webhook.secret.is_empty() || webhook.secret == MASKED {
        webhook.secret = new_secret();
    }
    match webhook.check() {
        Err(Error::Invalid { field, rule }) => Err(invalid(&path(&format!("{PREFIX}{id}.{field}")), rule)),
        checked => checked.map(|()| webhook),
    }
}

fn path(name: &str) -> String {
    format!("$.attributes[{name:?}]")
}
