//! Declares what Keyraft does with each provider and configuration key that Keycloak describes.
//!
//! No setting may be accepted and then silently ignored. Registries state one [`Support`] per key, the import report
//! prints it, and tests compare the registries with Keycloak's own provider descriptions.

/// Keyraft's support for a provider or one of its configuration keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// It has the effect that it has in Keycloak.
    Run,
    /// It has no effect, and ignoring it grants no additional access. The string gives the reason.
    Harmless(&'static str),
    /// It is not built. A request that depends on it is refused, and the error names it.
    Refuses,
}

/// The configuration keys of one provider.
pub type Keys = &'static [(&'static str, Support)];
