//! Turns the representation in a file into the complete representation of the realm that Keycloak makes of it.

use keyraft_model::Rest;

use crate::{Error, contents, image::Representation, settings::aliases};

mod legacy;

/// The findings of [`realm`].
#[derive(Debug, Default)]
pub struct Completion {
    /// Whether the realm has no key providers, so that keys must be generated.
    pub(super) lacks_keys: bool,
    /// Realm attributes that contradict the field that they stand for.
    pub(super) contradicting: Vec<String>,
    /// Values that were replaced or have no effect.
    pub(super) ignored: Vec<String>,
    /// The changes that were made because an older Keycloak wrote the file.
    pub migrated: Vec<String>,
}

/// Migrates a realm's representation and adds the built-in objects that it lacks.
///
/// Of the users it reads only service accounts; the others may be absent, and each goes through [`user`].
///
/// # Errors
/// [`Error::Invalid`] with the JSON path of a value that cannot be used.
pub fn realm(given: &mut Representation) -> Result<Completion, Error> {
    let lacks_keys = contents::lacks_keys(given) && !given.contains_key("privateKey");
    let contradicting = aliases::apply(given, None)?;
    legacy::renew(given);
    contents::complete(given);
    legacy::place_templates(given);
    Ok(Completion { lacks_keys, contradicting, ..Completion::default() })
}

/// Renames the required actions of a user's representation as Keycloak does on import.
pub fn user(given: &mut Rest) {
    let actions = given.get_mut("requiredActions").and_then(serde_json::Value::as_array_mut);
    for action in actions.into_iter().flatten().filter(|action| **action == "terms_and_conditions") {
        *action = "TERMS_AND_CONDITIONS".into();
    }
}
