//! Describes a provider once, for the runtime, validation, `serverinfo`, the import report and the console.

use serde_json::Value;

use crate::Setting;

/// A provider, such as an authenticator or a mapper. `T` holds what only providers of its kind have.
#[derive(Clone, Copy, Debug)]
pub struct ProviderDescriptor<T = ()> {
    /// Keycloak's provider id.
    pub id: &'static str,
    /// The name that consoles show.
    pub name: &'static str,
    /// The help text.
    pub help: &'static str,
    /// Whether it runs.
    pub support: Support,
    /// Its configuration, in the order of its form.
    pub settings: &'static [Setting],
    /// The properties that belong to its kind of provider.
    pub detail: T,
}

impl ProviderDescriptor {
    /// A provider that runs.
    pub const fn new(id: &'static str) -> Self {
        Self::with(id, ())
    }
}

impl<T: Copy> ProviderDescriptor<T> {
    /// A provider that runs, with the properties of its kind.
    pub const fn with(id: &'static str, detail: T) -> Self {
        Self { id, name: id, help: "", support: Support::Run, settings: &[], detail }
    }

    /// Sets the name.
    #[must_use]
    pub const fn name(self, name: &'static str) -> Self {
        Self { name, ..self }
    }

    /// Sets the help text.
    #[must_use]
    pub const fn help(self, help: &'static str) -> Self {
        Self { help, ..self }
    }

    /// Sets the configuration.
    #[must_use]
    pub const fn settings(self, settings: &'static [Setting]) -> Self {
        Self { settings, ..self }
    }

    /// Marks it as not supported, so that a request that depends on it is refused.
    #[must_use]
    pub const fn not_built(self) -> Self {
        Self { support: Support::Refuses, ..self }
    }

    /// Looks a provider up in a registry.
    pub fn find<'a>(registry: &'a [Self], id: &str) -> Option<&'a Self> {
        registry.iter().find(|provider| provider.id == id)
    }

    /// Whether it has the effect that it has in Keycloak.
    pub fn runs(&self) -> bool {
        self.support == Support::Run
    }

    /// Whether it has that configuration key.
    pub fn has(&self, key: &str) -> bool {
        self.settings.iter().any(|setting| setting.key == key)
    }

    /// Whether that configuration key is a secret.
    pub fn is_secret(&self, key: &str) -> bool {
        self.settings.iter().any(|setting| setting.key == key && setting.is_secret)
    }

    /// Its settings as a list of Keycloak's `ConfigPropertyRepresentation`.
    pub fn properties(&self) -> Value {
        self.settings.iter().map(Setting::representation).collect()
    }
}

impl<T> std::ops::Deref for ProviderDescriptor<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.detail
    }
}

/// Keyraft's support for a provider or a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// It has the effect that it has in Keycloak.
    Run,
    /// It has no effect, and ignoring it grants no additional access. The string gives the reason.
    Harmless(&'static str),
    /// It is not supported. A request that depends on it is refused, and the error names it.
    Refuses,
}
