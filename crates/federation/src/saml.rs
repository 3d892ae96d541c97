//! The service provider that faces an upstream SAML 2.0 identity provider. Its configuration keys are Keycloak's.
//!
//! Every check is a pure function. The caller supplies keys and the time, and accepts each assertion once.

mod checks;
mod refusal;
mod session;
mod settings;

pub use self::{
    checks::{check_addressing, is_same_url},
    refusal::{Check, Refusal},
    session::{NAME_ID_NOTE, SESSION_INDEX_NOTE, name_id_from_note, name_id_note},
    settings::{Principal, Settings, is_saml},
};
