//! Reads and writes protocol messages: OAuth and OpenID Connect parameters, and SAML with XML signatures.
//!
//! Nothing here has a clock or database access, and only XML encryption uses randomness. A message is parsed
//! strictly and once into a type; higher crates decide whether it is allowed.

pub mod oauth;
pub mod oidc;
pub mod saml;
