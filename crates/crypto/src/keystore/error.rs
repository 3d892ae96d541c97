//! The reasons why a keystore or one of its entries cannot be read.

/// A keystore or one of its entries cannot be read. The message repeats nothing from the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeystoreError {
    /// The integrity check or a decryption failed.
    #[error("the password is wrong, or the file was altered")]
    WrongPassword,
    /// The certificates are encrypted, and no password was given.
    #[error("the keystore is encrypted and needs its password")]
    PasswordRequired,
    /// No entry of the wanted kind has the alias.
    #[error("the keystore has no such entry; `keytool -list -keystore FILE` shows the aliases")]
    NoSuchEntry,
    /// The file is of another kind.
    #[error("the file is not a PKCS #12 or JKS keystore")]
    UnknownFormat,
    /// The file does not parse.
    #[error("the keystore is truncated or damaged; copy it again as a binary file")]
    Malformed,
    /// The file is in Java's JCEKS format.
    #[error(
        "JCEKS keystores are not supported; convert the file with `keytool -importkeystore -srckeystore FILE \
         -srcstoretype JCEKS -destkeystore new.p12 -deststoretype PKCS12`"
    )]
    Jceks,
    /// The file is in Bouncy Castle's FIPS format.
    #[error(
        "BCFKS keystores are not supported; convert the file with `keytool -importkeystore -srckeystore FILE \
         -srcstoretype BCFKS -destkeystore new.p12 -deststoretype PKCS12 -providerpath bcprov.jar \
         -providerclass org.bouncycastle.jce.provider.BouncyCastleProvider`"
    )]
    Bcfks,
    /// A cipher, digest or key derivation is not implemented.
    #[error(
        "the file is protected with an unsupported algorithm; export it again with AES-CBC and SHA-256, the \
         defaults of current `keytool` and `openssl`"
    )]
    UnsupportedAlgorithm,
    /// The named limit is exceeded.
    #[error("the keystore exceeds the limit of {0}")]
    Limit(&'static str),
}

pub(super) type Result<T> = std::result::Result<T, KeystoreError>;
