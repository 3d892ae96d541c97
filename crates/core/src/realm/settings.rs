//! Declares what Keyraft does with each of Keycloak's realm settings, client attributes and configurable providers.
//!
//! The import report prints these registries, and tests compare them with Keycloak's own lists. Authenticators, client
//! policies and password policies have registries beside their engines.

pub(crate) mod aliases;
pub mod client;
pub mod mappers;
pub mod realm;
pub mod registration_policies;
pub mod required_actions;
pub mod saml_client;
pub mod validators;

use crate::realm::support::{Keys, Support};

/// A provider and its configuration keys.
#[derive(Clone, Copy, Debug)]
pub struct Provider {
    /// Keycloak's provider id.
    pub id: &'static str,
    /// Keyraft's support for the provider. Unless it runs, this covers all its keys.
    pub support: Support,
    /// Its keys, in groups that providers can share.
    pub keys: &'static [Keys],
}

impl Provider {
    const fn run(id: &'static str, keys: &'static [Keys]) -> Self {
        Self { id, support: Support::Run, keys }
    }

    const fn refuses(id: &'static str) -> Self {
        Self { id, support: Support::Refuses, keys: &[] }
    }

    /// Looks a provider up in a registry.
    pub fn find(registry: &'static [Self], id: &str) -> Option<&'static Self> {
        registry.iter().find(|provider| provider.id == id)
    }

    /// Keyraft's support for a key, or `None` if the key is not declared.
    pub fn key(&self, name: &str) -> Option<Support> {
        if self.support != Support::Run {
            return Some(self.support);
        }
        self.keys.iter().copied().flatten().find(|(key, _)| *key == name).map(|(_, support)| *support)
    }
}

/// Settings of a realm or a client that Keyraft treats alike.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Keycloak's names.
    pub names: &'static [&'static str],
    /// Keyraft's support for these settings.
    pub support: Support,
    /// For [`Support::Refuses`], which requests are refused.
    pub effect: &'static str,
    /// The values that the import report lists.
    pub reported: Reported,
}

/// The values of a setting that the import report lists. An empty value is never listed.
#[derive(Clone, Copy, Debug)]
pub enum Reported {
    /// None: the setting runs, has no effect in Keycloak either, or is covered by another line of the report.
    Never,
    /// Only `true`.
    IfTrue,
    /// All but these defaults of Keycloak.
    Unless(&'static [&'static str]),
}

impl Settings {
    const fn run(names: &'static [&'static str]) -> Self {
        Self { names, support: Support::Run, effect: "", reported: Reported::Never }
    }

    const fn harmless(names: &'static [&'static str], reported: Reported, reason: &'static str) -> Self {
        Self { names, support: Support::Harmless(reason), effect: "", reported }
    }

    const fn refuses(names: &'static [&'static str], reported: Reported, effect: &'static str) -> Self {
        Self { names, support: Support::Refuses, effect, reported }
    }

    /// Looks a setting up in a registry.
    pub fn find(registry: &'static [Self], name: &str) -> Option<&'static Self> {
        registry.iter().find(|settings| settings.names.contains(&name))
    }

    /// Whether the import report lists one of these settings when it has this value.
    pub fn is_reported(&self, value: &str) -> bool {
        match self.reported {
            Reported::Never => false,
            Reported::IfTrue => value.eq_ignore_ascii_case("true"),
            Reported::Unless(defaults) => !matches!(value, "" | "[]" | "{}") && !defaults.contains(&value),
        }
    }
}

/// Lists every value that is not empty.
const IF_SET: Reported = Reported::Unless(&[]);
