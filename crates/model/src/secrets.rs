//! Which members of an entity are secrets.

/// The text that replaces a secret in a response. In a request, it stands for the stored secret.
pub const MASKED: &str = "**********";

/// Shows every secret of an entity to a visitor, so that the store can seal and open them in one place.
///
/// The name is stable: it becomes part of what the seal is bound to.
pub trait Secrets {
    /// Calls `visit(name, text)` for each secret that is set.
    fn visit_secrets(&mut self, visit: &mut dyn FnMut(&str, &mut String));

    /// Whether earlier builds wrote the secret of that name in clear, so that a row may still hold it so.
    fn was_written_in_clear(_name: &str) -> bool {
        false
    }
}
