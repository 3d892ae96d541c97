//! The reasons for which a SAML message is refused or cannot be written.

/// A fault in a SAML message or in the settings for one. Its text is meant for administrators and never quotes more
/// than a name from the message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input exceeds a limit, which is named.
    #[error("the message exceeds the limit of {0}")]
    TooLarge(&'static str),
    /// The input is not valid base64, DEFLATE or XML, or has a DTD.
    #[error("the message is malformed: {0}")]
    Malformed(String),
    /// The XML is not the SAML message that it should be.
    #[error("the message is invalid: {0}")]
    Invalid(String),
    /// An algorithm or feature that is not implemented.
    #[error("{0} is not supported")]
    Unsupported(String),
    /// An incoming element is encrypted with an algorithm that is not implemented.
    #[error("{0} is not supported for decryption; set the sender to AES and RSA-OAEP")]
    UnsupportedEncryption(String),
    /// A required signature is missing.
    #[error("the {0} is not signed")]
    Unsigned(&'static str),
    /// A signature is malformed or does not verify.
    #[error("the signature is invalid: {0}")]
    Signature(String),
    /// The assertion must be encrypted and is not.
    #[error("the assertion is not encrypted")]
    NotEncrypted,
    /// Any failure to decrypt. It has no details, which prevents a padding oracle.
    #[error("the encrypted element cannot be decrypted")]
    Decryption,
    /// A configured key or certificate cannot be used.
    #[error("the key is unusable: {0}")]
    Key(String),
}
