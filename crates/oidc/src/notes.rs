//! The names of the notes that this crate stores in sessions and codes.

/// Client session: the `acr` value for tokens.
pub(crate) const ACR: &str = "acr";
/// Code: the granted scope.
pub(crate) const SCOPE: &str = "scope";
/// Code: `nonce` of the authorization request.
pub(crate) const NONCE: &str = "nonce";
/// Code: thumbprint of the key that redeems it (`dpop_jkt`, RFC 9449 section 10).
pub(crate) const KEY: &str = "dpop_jkt";
/// User session of a service account: its client. Keycloak's names; mappers read them.
pub(crate) const CLIENT_ID: &str = "client_id";
/// See [`CLIENT_ID`].
pub(crate) const CLIENT_HOST: &str = "clientHost";
/// See [`CLIENT_ID`].
pub(crate) const CLIENT_ADDRESS: &str = "clientAddress";
