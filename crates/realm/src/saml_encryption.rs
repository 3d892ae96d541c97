//! Reads the encryption settings of a SAML client.

use keyraft_model::{Client, saml_attribute as attribute};
use keyraft_wire::saml::{Error, encryption::Encryption};

/// Returns the algorithms with which a client's assertions are encrypted.
pub fn of(client: &Client) -> Result<Encryption, Error> {
    Encryption::from_settings(
        client.attribute(attribute::ENCRYPTION_ALGORITHM),
        client.attribute(attribute::ENCRYPTION_KEY_ALGORITHM),
        client.attribute(attribute::ENCRYPTION_DIGEST_METHOD),
        client.attribute(attribute::ENCRYPTION_MASK_FUNCTION),
    )
}
