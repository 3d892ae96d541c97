//! The notes of a user session that name its session at a SAML provider, for logout.

use keyraft_wire::saml::assertion::NameId;

use crate::identity::BrokeredIdentity;

/// The note that holds the provider's `NameID`, as [`name_id_note`] writes it.
pub const NAME_ID_NOTE: &str = "SAML_FEDERATED_SUBJECT_NAME_ID";
/// The note that holds the provider's `SessionIndex`.
pub const SESSION_INDEX_NOTE: &str = "SAML_FEDERATED_SESSION_INDEX";

/// Returns the value of [`NAME_ID_NOTE`], which is JSON.
pub fn name_id_note(name_id: &NameId) -> String {
    serde_json::json!(name_id).to_string()
}

/// Reads the value of [`NAME_ID_NOTE`].
pub fn name_id_from_note(note: &str) -> Option<NameId> {
    serde_json::from_str(note).ok()
}

/// Returns the notes for the session of a login; none unless the identity came from a SAML provider.
pub fn session_notes(identity: &BrokeredIdentity) -> Vec<(String, String)> {
    let Some(statements) = &identity.claims.saml else { return Vec::new() };
    let notes = [
        (NAME_ID_NOTE, statements.name_id.as_ref().map(name_id_note)),
        (SESSION_INDEX_NOTE, identity.session_id.clone()),
    ];
    notes.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}
