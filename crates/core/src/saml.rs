//! The parts of SAML that the identity provider and the broker share: keys, metadata and replay detection.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use std::sync::Arc;

use keyraft_crypto::keys::KeyMaterial;
use keyraft_model::{DurationMs, RealmId, UnixMs};
use keyraft_wire::saml::{
    metadata::Entity,
    signature::{KeyName, SignatureMethod, Signer},
};

use crate::{Core, Error, RealmView};

/// Returns a signer with the realm's active RS256 key.
///
/// # Errors
/// The realm has no such key, or the method cannot sign.
pub fn signer(
    realm: &RealmView,
    method: SignatureMethod,
    key_name: KeyName,
) -> Result<Signer, keyraft_wire::saml::Error> {
    todo!()
}

/// Returns the key id and certificate (DER) of each enabled RS256 key, active keys first.
pub fn signing_certificates(realm: &RealmView) -> Vec<(&str, &[u8])> {
    todo!()
}

/// Returns the enabled RSA encryption keys. With an `algorithm`, such as `RSA-OAEP`, only those that name it.
pub fn decryption_keys<'a>(realm: &'a RealmView, algorithm: Option<&str>) -> Vec<&'a KeyMaterial> {
    todo!()
}

/// The freshness that a caller needs of cached metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// The cached copy, until it expires. The duration overrides the document's `cacheDuration`.
    Cached(Option<DurationMs>),
    /// A new copy because a signature did not verify, unless one was fetched in the last ten seconds.
    AfterFailure,
    /// A new copy, at an administrator's request.
    Reloaded,
}

impl Core {
    /// Returns the entities in the metadata at a URL that an administrator has configured. Expired ones are left out.
    ///
    /// # Errors
    /// The URL is forbidden or unreachable, or its document is no metadata.
    pub async fn saml_metadata(
        &self,
        realm: &RealmId,
        url: &str,
        freshness: Freshness,
    ) -> Result<Arc<[Entity]>, Error> {
        todo!()
    }

    /// Sends a SOAP envelope to a URL that an administrator has configured, and returns the response's body.
    ///
    /// # Errors
    /// The URL is forbidden or unreachable, or the status is not 200.
    pub async fn saml_soap_call(&self, url: &str, envelope: String) -> Result<Vec<u8>, Error> {
        todo!()
    }

    /// Consumes the `ID` of a message or assertion from one peer, cluster-wide. Returns `true` on its first use.
    ///
    /// `peer` is the client's id or the provider's alias. `valid` is the period in which the message is accepted.
    ///
    /// # Errors
    /// [`Error::Busy`]; [`Error::Unavailable`].
    pub async fn take_saml_id(
        &self,
        realm: &RealmId,
        peer: &str,
        id: &str,
        valid: std::ops::Range<UnixMs>,
    ) -> Result<bool, Error> {
        todo!()
    }
}
