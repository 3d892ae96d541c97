//! Signing and verifying keys, parsed once and shared by cheap clones.
//!
//! [`KeyMaterial`] is the form that a realm stores (Keycloak's key components). It yields a [`SigningKey`], which
//! yields a [`VerifyingKey`] and a [`Jwk`]. Keys of other parties arrive as a JWK, certificate or client secret and
//! become `VerifyingKey`s. All hold parsed AWS-LC key objects, because parsing an RSA key costs more than a signature.
//!
//! RSA keys below 2048 bits, curves that do not match the algorithm, and HMAC keys made from public keys are rejected.
//! `Debug` never prints private key material.

mod algorithm;
mod certificate;
mod component;
mod entry;
mod jwk;
mod material;
mod public;
mod signing;
#[cfg(test)]
mod tests;
mod verifying;

pub use algorithm::{Algorithm, Curve, HashFunction};
pub use jwk::Jwk;
pub use material::{KeyMaterial, RsaBits};
pub use public::PublicKey;
pub use signing::SigningKey;
pub use verifying::VerifyingKey;
