//! Tokens: their claims, keys and lifespans, and who may get or keep one.

pub(crate) mod admission;
pub(crate) mod configured_protections;
pub(crate) mod derived_restrictions;
pub(crate) mod dpop;
pub(crate) mod eligibility;
pub(crate) mod encryption;
pub(crate) mod external_claims;
pub(crate) mod impersonation;
pub(crate) mod independent_verification;
pub(crate) mod keystore_keys;
pub(crate) mod life_cycle;
pub(crate) mod lifespans;
pub(crate) mod mappers;
pub(crate) mod parameterized_scopes;
pub(crate) mod realm_keys;
pub(crate) mod requested_claims;
pub(crate) mod script_providers;
