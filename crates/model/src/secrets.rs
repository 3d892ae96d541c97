//! Identifies the secret fields of an entity.

/// The text that replaces a secret in a response. In a request, it stands for the stored secret.
pub const MASKED: &str = "**********";

const VAULT_PREFIX: &str = "${vault.";

/// The fields and settings whose secret may be in the vault.
const VAULT_FIELDS: [&str; 10] = [
    "secret",
    crate::client_attribute::SECRET_ROTATED,
    "password",
    "authTokenClientSecret",
    "bindCredential",
    "clientSecret",
    "secret.key",
    "api.key",
    "keystorePassword",
    "keyPassword",
];

/// Returns the key of a text that is a vault expression, `${vault.key}`, and nothing else.
pub fn vault_key(text: &str) -> Option<&str> {
    let key = text.strip_prefix(VAULT_PREFIX)?.strip_suffix('}')?;
    (!key.is_empty() && !key.contains(char::is_control)).then_some(key)
}

/// Whether a text is meant as a vault expression, even a mistyped one. Such a text is never a secret itself.
pub fn names_vault(text: &str) -> bool {
    text.trim_start().starts_with(VAULT_PREFIX)
}

/// Whether a field or setting of this name may hold a vault expression.
pub fn takes_vault(name: &str) -> bool {
    VAULT_FIELDS.contains(&name) || crate::setting::user_store_config::SECRETS.contains(&name)
}

/// Replaces a secret with [`MASKED`]. As in Keycloak, a vault expression stays.
pub fn mask(secret: &mut String) {
    if vault_key(secret).is_none() {
        MASKED.clone_into(secret);
    }
}

/// Passes every secret of an entity to a visitor, so that the store can encrypt and decrypt them in one place.
///
/// A secret's name must never change, because its ciphertext is bound to it.
pub trait Secrets {
    /// Calls `visit(name, text)` for each secret that is set.
    fn visit_secrets(&mut self, visit: &mut dyn FnMut(&str, &mut String));

    /// Whether earlier releases stored that secret in clear text, so that a row may still hold it unencrypted.
    fn was_written_in_clear(_name: &str) -> bool {
        false
    }
}

/// Implements `Debug` with only the listed fields, for a type that holds a secret.
#[macro_export]
macro_rules! redacted_debug {
    ($name:ty $(: $($field:ident),+)?) => {
        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct(stringify!($name))
                    $($(.field(stringify!($field), &self.$field))+)?
                    .finish_non_exhaustive()
            }
        }
    };
}

#[cfg(test)]
mod tests {
    #[test]
    fn debug_output_names_a_client_and_omits_its_secret() {
        let client =
            crate::Client { client_id: "shop".into(), secret: Some("hunter2".into()), ..Default::default() };
        let shown = format!("{client:?}");
        assert!(shown.contains("shop") && !shown.contains("hunter2"), "{shown}");
    }
}
