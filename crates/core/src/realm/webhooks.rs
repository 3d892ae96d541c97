//! A realm's webhook endpoints: their settings, filters and stored form.
//!
//! An endpoint is stored as a component without a parent. Every release therefore seals its secret, caches it and
//! deletes it with its realm, and none exports it among the components, whose types Keycloak must know.

pub mod attributes;

use keyraft_crypto::{encoding, random};
use keyraft_model::{
    Attributes, Component, Event, EventType, Operation, ResourceType, UnixMs,
    secrets::{mask, vault_key},
};
use serde_json::{Value, json};
use url::Url;

use super::vault::MAX_KEY;
use crate::{
    Error,
    representation::merge::{fits, invalid},
};

/// The `providerType` of an endpoint's component.
pub(crate) const PROVIDER_TYPE: &str = "keyraft.webhook";
/// The maximum number of endpoints in a realm.
pub const MAX_ENDPOINTS: usize = 20;

const MAX_URL: usize = 2_000;
/// The maximum number of types, and of clients, in a filter.
const MAX_FILTER: usize = 200;
const SECRET_PREFIX: &str = "whsec_";
/// The form of a secret, in words.
pub(crate) const SECRET_FORMAT: &str = "whsec_ followed by 24 to 64 bytes in base64";
/// The separator of lists in stored settings, as in Keycloak's attributes.
const SEPARATOR: &str = "##";

/// An endpoint that receives events.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Webhook {
    /// Its id.
    pub id: String,
    /// Its name in the console.
    pub name: String,
    /// The URL that messages are posted to.
    pub url: String,
    /// Whether messages are queued and sent.
    pub enabled: bool,
    /// The message types that it receives. One that ends in `*` is a prefix.
    pub types: Vec<String>,
    /// The clients whose user events it receives; empty for all.
    pub client_ids: Vec<String>,
    /// Whether admin events include the representation.
    pub include_representation: bool,
    /// The signing secret.
    pub secret: String,
    /// The secret before the last rotation, and the time until which it also signs.
    pub previous_secret: Option<(String, UnixMs)>,
}

keyraft_model::redacted_debug!(Webhook: id);

/// Generates a signing secret of 256 bits.
pub(crate) fn new_secret() -> String {
    format!("{SECRET_PREFIX}{}", encoding::base64(&random::bytes::<32>()))
}

/// Returns the HMAC key of a secret; `None` unless it is `whsec_` and 24 to 64 bytes in padded base64.
pub(crate) fn key_of(secret: &str) -> Option<Vec<u8>> {
    let text = secret.strip_prefix(SECRET_PREFIX)?;
    encoding::from_base64(text).filter(|key| (24..=64).contains(&key.len()) && encoding::base64(key) == text)
}

/// The message type of a user event, such as `user.login`.
pub(crate) fn user_type(kind: &str) -> String {
    format!("user.{kind}").to_ascii_lowercase()
}

/// The message type of an admin event, such as `admin.client.create`.
pub(crate) fn admin_type(resource: &str, operation: &str) -> String {
    format!("admin.{resource}.{operation}").to_ascii_lowercase()
}

/// Returns every message type of an event.
pub fn all_types() -> Vec<String> {
    let mut all: Vec<_> = EventType::ALL.iter().map(|kind| user_type(kind.as_str())).collect();
    for resource in ResourceType::ALL {
        all.extend(Operation::ALL.iter().map(|operation| admin_type(resource.as_str(), operation.as_str())));
    }
    all
}

/// Whether a filter entry selects a type. Case is ignored, so that Keycloak's names need no conversion.
fn selects(pattern: &str, kind: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(prefix) => kind.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix)),
        None => pattern.eq_ignore_ascii_case(kind),
    }
}

impl Webhook {
    /// Whether it receives messages of a type.
    pub(crate) fn wants(&self, kind: &str) -> bool {
        self.enabled && self.types.iter().any(|pattern| selects(pattern, kind))
    }

    /// Whether it receives user events with Keycloak's name `kind`, of at least one client.
    pub(crate) fn wants_user_type(&self, kind: &str) -> bool {
        self.enabled && self.patterns_below("user.").any(|pattern| selects(pattern, kind))
    }

    /// Whether it receives a user event.
    pub(crate) fn wants_user_event(&self, event: &Event) -> bool {
        let is_listed = event.client_id.as_ref().is_some_and(|client| self.client_ids.contains(client));
        self.wants_user_type(&event.kind) && (is_listed || self.client_ids.is_empty())
    }

    /// Whether it receives any admin events.
    pub(crate) fn wants_admin_events(&self) -> bool {
        self.enabled && self.patterns_below("admin.").next().is_some()
    }

    fn patterns_below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a str> {
        self.types.iter().filter_map(move |pattern| match pattern.as_str() {
            "*" => Some("*"),
            other => other.strip_prefix(prefix),
        })
    }

    /// The time until which the previous secret signs, if that is after `now`.
    pub fn rotates_until(&self, now: UnixMs) -> Option<UnixMs> {
        self.previous_secret.as_ref().map(|(_, until)| *until).filter(|until| now < *until)
    }

    /// The secrets that sign a request at `now`, newest first.
    pub(crate) fn secrets(&self, now: UnixMs) -> Vec<&str> {
        let previous = self.previous_secret.as_ref().filter(|(_, until)| now < *until);
        std::iter::once(self.secret.as_str()).chain(previous.map(|(secret, _)| secret.as_str())).collect()
    }

    /// Its representation in the admin API, with the secret masked.
    pub fn representation(&self) -> Value {
        let mut secret = self.secret.clone();
        mask(&mut secret);
        let mut shown = json!({
            "id": self.id,
            "name": self.name,
            "url": self.url,
            "enabled": self.enabled,
            "types": self.types,
            "clientIds": self.client_ids,
            "includeRepresentation": self.include_representation,
            "secret": secret,
        });
        if let Some((_, until)) = &self.previous_secret {
            shown["previousSecretExpires"] = until.0.into();
        }
        shown
    }

    /// Validates the settings.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
        // The console's page `webhooks/new` would hide an endpoint with that id.
        if !(1..=36).contains(&self.id.len()) || !self.id.bytes().all(is_plain) || self.id == "new" {
            return Err(invalid("id", "id must have 1 to 36 letters, digits, - or _, and must not be new"));
        }
        if self.name.trim().is_empty() {
            return Err(invalid("name", "name is required"));
        }
        fits("name", &self.name, 255)?;
        check_url(&self.url)?;
        self.check_filter()?;
        let previous = self.previous_secret.iter().map(|(secret, _)| secret);
        // A space separates the two secrets in the stored form.
        let is_expression =
            |secret: &str| vault_key(secret).is_some_and(|key| key.len() <= MAX_KEY && !key.contains(' '));
        if previous.chain([&self.secret]).any(|secret| key_of(secret).is_none() && !is_expression(secret)) {
            return Err(invalid(
                "secret",
                format!("secret must be {SECRET_FORMAT}, or a vault expression without spaces"),
            ));
        }
        Ok(())
    }

    fn check_filter(&self) -> Result<(), Error> {
        if !(1..=MAX_FILTER).contains(&self.types.len()) {
            return Err(invalid("types", format!("types must have 1 to {MAX_FILTER} entries")));
        }
        let known = all_types();
        for pattern in &self.types {
            fits("types", pattern, 255)?;
            let is_whole =
                pattern.strip_suffix('*').is_none_or(|rest| rest.is_empty() || rest.ends_with('.'));
            let is_lowercase = !pattern.bytes().any(|byte| byte.is_ascii_uppercase());
            if !is_whole || !is_lowercase || !known.iter().any(|kind| selects(pattern, kind)) {
                let examples = "user.login, user.*, admin.client.create or admin.client.*";
                return Err(invalid("types", format!("{pattern:?} is not a type such as {examples}")));
            }
        }
        if self.client_ids.len() > MAX_FILTER {
            return Err(invalid("clientIds", format!("clientIds has more than {MAX_FILTER} entries")));
        }
        for client in &self.client_ids {
            fits("clientIds", client, 255)?;
            if client.is_empty() || client.contains(SEPARATOR) || client.ends_with('#') {
                return Err(invalid("clientIds", "a client ID must not be empty, contain ## or end in #"));
            }
        }
        Ok(())
    }

    /// The settings as strings. Both secrets are in `secret`, the one name that every release seals.
    fn to_settings(&self) -> Attributes {
        let secret = match &self.previous_secret {
            Some((previous, _)) => format!("{} {previous}", self.secret),
            None => self.secret.clone(),
        };
        let until = self.previous_secret.as_ref().map(|(_, until)| until.0.to_string());
        let settings = [
            ("name", self.name.clone()),
            ("url", self.url.clone()),
            ("enabled", self.enabled.to_string()),
            ("types", self.types.join(SEPARATOR)),
            ("clientIds", self.client_ids.join(SEPARATOR)),
            ("includeRepresentation", self.include_representation.to_string()),
            ("secret", secret),
            ("previousSecretExpires", until.unwrap_or_default()),
        ];
        let filled = settings.into_iter().filter(|(_, value)| !value.is_empty());
        filled.map(|(name, value)| (name.to_owned(), value)).collect()
    }

    fn from_settings(id: &str, settings: &Attributes) -> Self {
        let text = |name: &str| settings.get(name).map_or("", String::as_str);
        let list = |name: &str| -> Vec<String> {
            text(name).split(SEPARATOR).filter(|item| !item.is_empty()).map(str::to_owned).collect()
        };
        let mut secrets = text("secret").split(' ').map(str::to_owned);
        let secret = secrets.next().unwrap_or_default();
        let until = text("previousSecretExpires").parse().ok().map(UnixMs);
        Self {
            id: id.to_owned(),
            name: text("name").to_owned(),
            url: text("url").to_owned(),
            enabled: text("enabled") != "false",
            types: list("types"),
            client_ids: list("clientIds"),
            include_representation: text("includeRepresentation") == "true",
            secret,
            previous_secret: secrets.next().zip(until),
        }
    }

    /// Whether a component is the stored form of an endpoint.
    pub(crate) fn is_stored_as(component: &Component) -> bool {
        component.provider_type == PROVIDER_TYPE && component.parent_id.is_empty()
    }

    /// Reads the stored form; `None` for any other component.
    pub(crate) fn from_component(component: &Component) -> Option<Self> {
        Self::is_stored_as(component).then(|| {
            let settings = component.config.iter().map(|(name, values)| (name.clone(), values.concat()));
            Self::from_settings(component.id.as_str(), &settings.collect())
        })
    }

    /// Returns the stored form.
    pub(crate) fn to_component(&self) -> Component {
        Component {
            id: self.id.as_str().into(),
            name: Some(self.name.clone()),
            provider_id: "standard-webhooks".to_owned(),
            provider_type: PROVIDER_TYPE.to_owned(),
            config: self.to_settings().into_iter().map(|(name, value)| (name, vec![value])).collect(),
            ..Component::default()
        }
    }
}

/// Checks the form of a URL. The outbound guard checks its address at every attempt.
fn check_url(text: &str) -> Result<(), Error> {
    fits("url", text, MAX_URL)?;
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.filter(|_| text.parse::<http::Uri>().is_ok_and(|uri| uri.host().is_some()));
    let url = url.ok_or_else(|| invalid("url", "url must be an http or https URL"))?;
    // The URL is neither sealed nor masked.
    if !url.username().is_empty() || url.password().is_some() {
        return Err(invalid("url", "url must not contain a username or password"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn webhook(types: &[&str]) -> Webhook {
        Webhook {
            id: "crm".into(),
            name: "CRM".into(),
            url: "https://crm.test/hook".into(),
            enabled: true,
            types: types.iter().copied().map(str::to_owned).collect(),
            secret: new_secret(),
            ..Webhook::default()
        }
    }

    #[test]
    fn webhook_filter_selects_whole_types_and_prefixes() {
        let some = webhook(&["user.login", "admin.client.*"]);
        assert!(some.wants_user_type("LOGIN") && !some.wants_user_type("LOGIN_ERROR"));
        assert!(some.wants("admin.client.create") && !some.wants("admin.client_scope.create"));
        assert!(some.wants_admin_events() && !webhook(&["user.*"]).wants_admin_events());
        assert!(webhook(&["*"]).wants_user_type("LOGOUT"));
        assert!(!Webhook { enabled: false, ..webhook(&["*"]) }.wants_user_type("LOGOUT"));
        assert!(some.check().is_ok());
        for pattern in ["LOGIN", "user.LOGIN", "user.log*", "user.nope", "admin.user", ""] {
            assert!(webhook(&[pattern]).check().is_err(), "{pattern}");
        }
    }

    #[test]
    fn previous_webhook_secret_is_stored_and_signs_until_it_expires() {
        let rotated = Webhook { previous_secret: Some((new_secret(), UnixMs(10))), ..webhook(&["*"]) };

        assert_eq!(Webhook::from_component(&rotated.to_component()).as_ref(), Some(&rotated));
        assert_eq!(rotated.secrets(UnixMs(9)).len(), 2);
        assert_eq!(rotated.secrets(UnixMs(10)), [rotated.secret.as_str()]);
    }
}
