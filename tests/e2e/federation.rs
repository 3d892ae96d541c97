//! Other systems that hold identities: identity providers, directories, SAML and SCIM.

pub(crate) mod brokering;
pub(crate) mod directory;
pub(crate) mod provisioning;
pub(crate) mod saml;
pub(crate) mod scim;
pub(crate) mod scim_tokens;
