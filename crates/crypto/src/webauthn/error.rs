//! The reasons for refusing a registration or an assertion.

/// A failed check, described for logs and events. No message repeats text that the client sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The named input exceeds its size limit.
    #[error("{0} exceeds its size limit")]
    TooLarge(&'static str),
    /// The response cannot be parsed, for the given reason.
    #[error("response is malformed: {0}")]
    Malformed(&'static str),
    /// The client data belongs to the other ceremony.
    #[error("client data has the wrong type")]
    TypeMismatch,
    /// The page that called the browser's API has another origin.
    #[error("origin is not allowed")]
    OriginNotAllowed,
    /// The page was embedded in a page of another origin.
    #[error("cross-origin ceremonies are not allowed")]
    CrossOrigin,
    /// The credential is scoped to another relying party.
    #[error("RP ID hash does not match")]
    RpIdMismatch,
    /// The UP flag is not set.
    #[error("user was not present")]
    UserNotPresent,
    /// User verification is required, and the UV flag is not set.
    #[error("user was not verified")]
    UserNotVerified,
    /// The BS flag is set without the BE flag.
    #[error("credential is backed up but not eligible for backup")]
    BackupFlagsInvalid,
    /// The COSE algorithm is unknown or not in the policy.
    #[error("COSE algorithm {0} is not allowed")]
    AlgorithmNotAllowed(i64),
    /// The public key is invalid or weak, for the given reason.
    #[error("public key is not usable: {0}")]
    KeyUnusable(&'static str),
    /// The assertion's signature is invalid.
    #[error("signature is invalid")]
    SignatureInvalid,
    /// The signature counter did not grow.
    #[error("signature counter {received} is not above {stored}; the authenticator may have been cloned")]
    CounterNotIncreased {
        /// The counter of the last accepted response.
        stored: u32,
        /// The counter of this response.
        received: u32,
    },
    /// The attestation statement breaks the given rule of its format.
    #[error("attestation statement is invalid: {0}")]
    AttestationInvalid(&'static str),
    /// The policy requires stronger attestation than the authenticator gave.
    #[error("attestation is required by the policy")]
    AttestationRequired,
    /// The policy requires attestation, and the statement has a format that is not verified.
    #[error("attestation format is not supported; only packed, tpm, android-key and fido-u2f are")]
    AttestationFormatUnsupported,
    /// The policy requires attestation, and the certificate has no valid path to a trust anchor.
    #[error("attestation certificate has no valid path to a CA in the truststore")]
    AttestationUntrusted,
    /// The authenticator's model is not in the policy's list.
    #[error("AAGUID is not acceptable")]
    AaguidNotAcceptable,
    /// The stored credential cannot be parsed, with the name of the invalid field.
    #[error("stored credential is malformed: {0}")]
    StoredMalformed(&'static str),
}
