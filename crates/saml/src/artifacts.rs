//! The artifact binding (SAML Bindings, section 3.6): holds a message until its client resolves the artifact.
//!
//! The message is compressed, encrypted and stored in the cluster's map of pushed authorization requests (RFC
//! 9126), so any node can return it. A single-use marker in the replicated state makes sure that only one
//! node does.

pub(crate) mod fetch;
pub(crate) mod resolve;

use std::io::{Read as _, Write as _};

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use keyraft_cluster::{
    command::{HandleHash, OnceKey, OnceKind},
    session::InternalSid,
};
use keyraft_core::{Core, Error, RealmView};
use keyraft_crypto::{
    digest, encoding, random,
    seal::{KeyPurpose, PurposeKeys},
};
use keyraft_model::{Client, DurationMs, UnixMs};
use keyraft_wire::saml::{SamlDocument, artifact::Artifact, xml::Element};
use serde::{Deserialize, Serialize};

use crate::delivery::unwritable;

/// The maximum size of a stored message, in bytes, which is that of a pushed request.
const MAX_STORED: usize = 32 << 10;

/// The number of seconds by which the single-use marker outlives its message.
const MARKER_MARGIN_SECS: i64 = 60;

/// A message in the form in which it is stored.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// The message's XML, compressed with DEFLATE.
    deflated: Vec<u8>,
    /// The session whose login the message reports, if it is such a message.
    #[serde(serialize_with = "InternalSid::write_optional")]
    sid: Option<InternalSid>,
    /// The lifespan with which it was stored. The realm's setting may change before its marker is written.
    lifespan_secs: i64,
}

/// A message that waits for its client.
pub(crate) struct Waiting {
    stored: Stored,
    /// The time at which its artifact was issued.
    issued: UnixMs,
    /// The single-use marker that resolving the artifact writes.
    marker: OnceKey,
}

/// The stored messages of one client.
#[derive(Clone, Copy)]
pub(crate) struct Mailbox<'a> {
    pub(crate) core: &'a Core,
    pub(crate) realm: &'a RealmView,
    pub(crate) client: &'a Client,
}

impl Mailbox<'_> {
    /// Stores a message for the lifespan of an authorization code, and returns its artifact.
    pub(crate) async fn put(
        self,
        issuer: &str,
        message: &Element,
        sid: Option<&InternalSid>,
    ) -> Result<Artifact, Error> {
        let artifact = Artifact::new(issuer, random::bytes());
        let lifespan_secs = self.realm.access_code_lifespan.max(1);

        let deflated = deflate(&message.to_xml()).map_err(internal)?;
        let stored = Stored { deflated, sid: sid.cloned(), lifespan_secs };
        let sealed = self.keys().seal_binary(&artifact.handle, &stored);
        if sealed.len() > MAX_STORED {
            return Err(internal(format!(
                "a message for an artifact exceeds {MAX_STORED} bytes when compressed"
            )));
        }

        let handle = handle(&hash(&artifact));
        let lifespan = DurationMs::from_secs(lifespan_secs);
        self.core.sessions.push_request(&self.realm.id, &self.client.id, handle, sealed, lifespan).await?;
        Ok(artifact)
    }

    /// Returns the message of an artifact that is neither expired nor used. This costs no write.
    pub(crate) async fn find(self, artifact: &Artifact) -> Result<Option<Waiting>, Error> {
        let realm = &self.realm.id;
        let artifact_hash = hash(artifact);
        let marker = OnceKey {
            kind: OnceKind::Login,
            realm: realm.clone(),
            owner: self.client.id.to_string(),
            id: artifact_hash,
        };

        let view = self.core.sessions.view().await?;
        let Some((sealed, issued)) = view.pushed_request(realm, &handle(&artifact_hash), &self.client.id)
        else {
            return Ok(None);
        };
        if view.is_taken(&marker) {
            return Ok(None);
        }

        let stored = self.keys().open_binary(&artifact.handle, &sealed).map_err(internal)?;
        Ok(Some(Waiting { stored, issued, marker }))
    }

    /// Uses an artifact up and returns its message, unless another request has done so first.
    pub(crate) async fn take(self, waiting: Waiting) -> Result<Option<Element>, Error> {
        let Waiting { stored, marker, .. } = waiting;

        let mut xml = Vec::new();
        DeflateDecoder::new(stored.deflated.as_slice()).read_to_end(&mut xml).map_err(internal)?;
        // This server wrote and encrypted the message itself, so there is no signature to check.
        let message = SamlDocument::parse(&xml).map_err(unwritable)?.accept_unsigned().element().clone();

        // The marker outlives the message, and any request that has already read it.
        let lifespan = DurationMs::from_secs(stored.lifespan_secs.saturating_add(MARKER_MARGIN_SECS));
        let is_first_use = self.core.sessions.take_once(marker, lifespan).await?;
        Ok(is_first_use.then_some(message))
    }

    fn keys(self) -> PurposeKeys {
        self.core.keys.derive(KeyPurpose::SamlArtifact, self.client.id.as_str())
    }
}

/// Returns the name of an artifact in the Raft log, which never holds the artifact itself.
fn hash(artifact: &Artifact) -> HandleHash {
    digest::sha256(artifact.encode().as_bytes())
}

/// Returns the handle under which a message is stored among the pushed requests.
///
/// A handle has 18 bytes. This one ends in `0xff`, while the handle of a `request_uri` ends in zeros, so a
/// `request_uri` never names a message.
fn handle(hash: &HandleHash) -> String {
    encoding::base64url(&[&hash[..17], &[0xff]].concat())
}

fn deflate(xml: &str) -> std::io::Result<Vec<u8>> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(xml.as_bytes())?;
    encoder.finish()
}

fn internal(error: impl std::fmt::Display) -> Error {
    Error::Internal(error.to_string())
}
