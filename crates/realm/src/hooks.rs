//! A realm's hooks: the endpoints that a login or a token request calls and waits for.

use keyraft_model::{Attributes, Conflict, EntityKind, HookKind};
use serde_json::{Value, json};

use super::endpoints::{SignedEndpoint, SigningSecrets, check_id, check_url, filled};
use crate::{Error, RealmView, representation::merge::invalid};

/// The timeout of a hook that sets none, in milliseconds.
pub const DEFAULT_TIMEOUT_MS: i64 = 2_000;
/// The shortest timeout, in milliseconds.
pub const MIN_TIMEOUT_MS: i64 = 100;
/// The longest timeout, in milliseconds.
pub const MAX_TIMEOUT_MS: i64 = 10_000;
/// The maximum length of a name. With its prefix, it fits a component's id.
pub const MAX_NAME: usize = 30;

/// An endpoint whose answer decides how a request continues.
#[derive(Clone, PartialEq, Eq)]
pub struct Hook {
    /// The name by which mappers and flow steps refer to it. It never changes.
    pub name: String,
    /// The calls that it receives. It never changes.
    pub kind: HookKind,
    /// The URL that calls are posted to.
    pub url: String,
    /// The time for a whole call, in milliseconds.
    pub timeout_ms: i64,
    /// The signing secrets.
    pub secrets: SigningSecrets,
}

keyraft_model::redacted_debug!(Hook: name);

impl RealmView {
    /// Returns the hook with that name, if it is of that kind.
    pub fn hook(&self, name: &str, kind: HookKind) -> Option<&Hook> {
        self.hooks.iter().find(|hook| hook.name == name && hook.kind == kind)
    }
}

/// Parses the `kind` of a hook's representation.
pub fn parse_kind(name: &str) -> Result<HookKind, Error> {
    HookKind::from_name(name).ok_or_else(|| {
        let names: Vec<_> = HookKind::ALL.iter().copied().map(HookKind::as_str).collect();
        invalid("kind", format!("kind must be one of {}", names.join(", ")))
    })
}

fn invalid_timeout() -> Error {
    invalid("timeoutMs", format!("timeoutMs must be a number from {MIN_TIMEOUT_MS} to {MAX_TIMEOUT_MS}"))
}

impl SignedEndpoint for Hook {
    const ENTITY: EntityKind = EntityKind::Hook;
    const CONFLICT: Conflict = Conflict::Hook;
    const PROVIDER_TYPE: &'static str = "keyraft.hook";
    const PREFIX: &'static str = "keyraft.hook.";
    const ID_PREFIX: &'static str = "hook.";
    const FLAGS: &'static [&'static str] = &[];
    const TEXTS: &'static [&'static str] = &["kind", "url", "timeoutMs"];

    fn id(&self) -> &str {
        &self.name
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn secrets(&self) -> &SigningSecrets {
        &self.secrets
    }

    fn secrets_mut(&mut self) -> &mut SigningSecrets {
        &mut self.secrets
    }

    fn representation(&self) -> Value {
        self.secrets.shown_in(
            json!({"name": self.name, "kind": self.kind.as_str(), "url": self.url, "timeoutMs": self.timeout_ms}),
        )
    }

    fn check(&self) -> Result<(), Error> {
        check_id("name", &self.name, MAX_NAME)?;
        check_url(&self.url)?;
        if !(MIN_TIMEOUT_MS..=MAX_TIMEOUT_MS).contains(&self.timeout_ms) {
            return Err(invalid_timeout());
        }
        self.secrets.check()
    }

    fn to_settings(&self) -> Attributes {
        let settings = [
            ("kind", self.kind.to_string()),
            ("url", self.url.clone()),
            ("timeoutMs", self.timeout_ms.to_string()),
        ];
        filled(settings.into_iter().chain(self.secrets.to_settings()))
    }

    fn from_settings(id: &str, settings: &Attributes) -> Result<Self, Error> {
        let text = |name: &str| settings.get(name).map_or("", String::as_str);
        Ok(Self {
            name: id.to_owned(),
            kind: parse_kind(text("kind"))?,
            url: text("url").to_owned(),
            timeout_ms: match text("timeoutMs") {
                "" => DEFAULT_TIMEOUT_MS,
                number => number.parse().map_err(|_| invalid_timeout())?,
            },
            secrets: SigningSecrets::from_settings(settings),
        })
    }
}
