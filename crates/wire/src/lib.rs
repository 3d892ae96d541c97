//! Reads and writes protocol messages: OAuth and OpenID Connect parameters and codes, problem bodies.
//!
//! Everything here is a pure function of text, without a clock, randomness or database access. A message is parsed
//! strictly and once into a type; higher crates decide whether it is allowed.

pub mod oauth;
pub mod oidc;
