//! The names of Keyraft's own session notes that both a login and a migration write.

/// Client session: the `acr` value for tokens.
pub const ACR: &str = "acr";
/// Client session: the parts of the `claims` parameter that mappers read.
pub const REQUESTED_CLAIMS: &str = "requested_claims";
/// User session: the one possession that it rests on, which must not count again as its second factor.
pub const ONLY_FACTOR: &str = "only-factor-given";

/// The note of a user session in which a credential of this type was verified. A flow without levels leaves no other
/// record of that.
pub fn given(kind: &str) -> String {
    format!("{kind}-given")
}
