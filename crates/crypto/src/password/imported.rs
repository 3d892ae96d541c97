//! Reads the hashes of Keycloak's bcrypt, scrypt and Argon2 plugins, and of other systems.
//!
//! | `algorithm` | `value` |
//! |---|---|
//! | `bcrypt` | modular crypt: `$2a$`, `$2b$` or `$2y$` |
//! | `scrypt` | base64, with `N`, `r` and `p` among the additional parameters; a PHC string; or `$s0$` |
//! | `argon2` | a PHC string |
//!
//! `hashIterations` is not read: the plugins store −1 or the policy's value there, whatever the hash's cost.

use std::collections::HashMap;

use base64::Engine as _;
use base64::alphabet;
use base64::engine::{GeneralPurpose, general_purpose::NO_PAD};
use serde::Deserialize;
use zeroize::Zeroizing;

use super::hash::Hash;
use super::parameters::{Argon2Variant, Argon2Version, HashParameters};
use crate::{Error, encoding};

/// bcrypt's base64. Some generators leave the unused bits of the salt's last character set.
const BCRYPT_BASE64: GeneralPurpose =
    GeneralPurpose::new(&alphabet::BCRYPT, NO_PAD.with_decode_allow_trailing_bits(true));

/// The characters of a bcrypt salt.
const BCRYPT_SALT_CHARS: usize = 22;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CredentialData {
    algorithm: String,
    additional_parameters: Option<HashMap<String, Vec<String>>>,
}

#[derive(Deserialize)]
struct SecretData {
    value: Zeroizing<String>,
    salt: Option<String>,
}

/// Reads a hash without checking its limits. Returns `None` if it is in none of this module's formats.
pub(super) fn read(credential_data: &str, secret_data: &str) -> Option<Result<Hash, Error>> {
    let credential: CredentialData = serde_json::from_str(credential_data).ok()?;
    let secret: SecretData = serde_json::from_str(secret_data).ok()?;
    let fields: Vec<&str> = secret.value.split('$').collect();
    let hash = match (credential.algorithm.as_str(), fields.as_slice()) {
        ("bcrypt", ["", "2a" | "2b" | "2y", cost, rest]) => bcrypt(cost, rest),
        ("scrypt", ["", "scrypt", costs, salt, value]) => phc_scrypt(costs, salt, value),
        ("scrypt", ["", "s0", costs, salt, value]) => packed_scrypt(costs, salt, value),
        ("scrypt", [value]) => return Some(plain_scrypt(&credential, secret.salt.as_deref(), value)),
        ("argon2", ["", variant, "v=19", costs, salt, value]) => {
            phc_argon2(variant, Argon2Version::V13, costs, salt, value)
        }
        ("argon2", ["", variant, "v=16", costs, salt, value] | ["", variant, costs, salt, value]) => {
            phc_argon2(variant, Argon2Version::V10, costs, salt, value)
        }
        ("bcrypt" | "scrypt", _) => None,
        _ => return None,
    };
    Some(hash.ok_or(Error::HashMalformed("value")))
}

/// Returns a bcrypt hash in the modular crypt format.
pub(super) fn modular_crypt(cost: u32, salt: &[u8], value: &[u8]) -> String {
    format!("$2b${cost:02}${}{}", BCRYPT_BASE64.encode(salt), BCRYPT_BASE64.encode(value))
}

fn bcrypt(cost: &str, rest: &str) -> Option<Hash> {
    let (salt, value) = rest.split_at_checked(BCRYPT_SALT_CHARS)?;
    let parameters = HashParameters::Bcrypt { cost: cost.parse().ok()? };
    Some(Hash::from_parts(parameters, BCRYPT_BASE64.decode(salt).ok()?, BCRYPT_BASE64.decode(value).ok()?))
}

fn plain_scrypt(credential: &CredentialData, salt: Option<&str>, value: &str) -> Result<Hash, Error> {
    let number = |name: &str| credential.additional_parameters.as_ref()?.get(name)?.first()?.parse().ok();
    let costs = || Some((number("N")?, number("r")?, number("p")?));
    let (n, r, p) = costs().ok_or(Error::HashMalformed("N, r or p"))?;
    scrypt(n, r, p, salt.unwrap_or_default(), value).ok_or(Error::HashMalformed("value or salt"))
}

/// Reads `ln=14,r=8,p=1`. Some libraries write `n=16384` instead of the logarithm.
fn phc_scrypt(costs: &str, salt: &str, value: &str) -> Option<Hash> {
    let cost = match phc_number(costs, "ln") {
        Some(log) => 1_u32.checked_shl(log)?,
        None => phc_number(costs, "n")?,
    };
    scrypt(cost, phc_number(costs, "r")?, phc_number(costs, "p")?, salt, value)
}

/// Reads the format of the Java library `com.lambdaworks:scrypt`: log₂ N, r and p are packed into one hexadecimal number.
fn packed_scrypt(costs: &str, salt: &str, value: &str) -> Option<Hash> {
    let packed = u32::from_str_radix(costs, 16).ok()?;
    scrypt(1_u32.checked_shl(packed >> 16)?, (packed >> 8) & 0xff, packed & 0xff, salt, value)
}

fn scrypt(cost: u32, block_size: u32, parallelism: u32, salt: &str, value: &str) -> Option<Hash> {
    let (salt, value) = (encoding::from_base64(salt)?, encoding::from_base64(value)?);
    let parameters = HashParameters::Scrypt { cost, block_size, parallelism, hash_length: value.len() };
    Some(Hash::from_parts(parameters, salt, value))
}

fn phc_argon2(variant: &str, version: Argon2Version, costs: &str, salt: &str, value: &str) -> Option<Hash> {
    let (salt, value) = (encoding::from_base64(salt)?, encoding::from_base64(value)?);
    let parameters = HashParameters::Argon2 {
        variant: match variant {
            "argon2id" => Argon2Variant::Id,
            "argon2i" => Argon2Variant::I,
            "argon2d" => Argon2Variant::D,
            _ => return None,
        },
        version,
        memory_kib: phc_number(costs, "m")?,
        iterations: phc_number(costs, "t")?,
        parallelism: phc_number(costs, "p")?,
        hash_length: value.len(),
        salt_length: salt.len(),
    };
    Some(Hash::from_parts(parameters, salt, value))
}

/// Returns one of the `name=value` parameters of a PHC string.
fn phc_number(parameters: &str, name: &str) -> Option<u32> {
    parameters.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?.parse().ok()
}

#[cfg(test)]
mod tests;
