//! The SAML settings of a client.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_core::{Core, RealmView};
use keyraft_model::Client;
use keyraft_wire::saml::{
    Error,
    signature::{Certificate, Signer},
};

/// Returns the signer for a client's documents and assertions, whether or not the client wants them signed.
///
/// # Errors
/// The client names an unsupported algorithm, or the realm has no RSA key.
pub fn signer(realm: &RealmView, client: &Client) -> Result<Signer, Error> {
    todo!()
}

/// Returns the certificate to which a client's assertions are encrypted, from its settings or its metadata URL.
///
/// # Errors
/// [`Error::Key`] if there is none.
pub async fn encryption_certificate(
    core: &Core,
    realm: &RealmView,
    client: &Client,
) -> Result<Certificate, Error> {
    todo!()
}
