//! Fuzzes SAML bindings, messages, metadata, signature verification and decryption.

#![no_main]

use std::sync::LazyLock;

use keyraft_crypto::keys::KeyMaterial;
use keyraft_wire::saml::{
    SamlDocument,
    artifact::Artifact,
    assertion::Assertion,
    binding::ReceivedMessage,
    message::{ArtifactResolve, AuthnRequest, LogoutRequest, ResponseKind, StatusResponse},
    metadata,
    open::{self, RequiredProtection},
    signature::PeerCertificate,
    soap,
};
use libfuzzer_sys::fuzz_target;

const PRIVATE_KEY: &str = include_str!("../../crates/wire/src/saml/tests/fixtures/rsa.key");
const CERTIFICATE: &str = include_str!("../../crates/wire/src/saml/tests/fixtures/rsa.crt");

static CERTIFICATES: LazyLock<Vec<PeerCertificate>> =
    LazyLock::new(|| vec![PeerCertificate::parse(CERTIFICATE).unwrap()]);
static KEY: LazyLock<KeyMaterial> = LazyLock::new(|| {
    KeyMaterial::from_component(|name| (name == "privateKey").then_some(PRIVATE_KEY)).unwrap().unwrap()
});

fuzz_target!(|data: &[u8]| {
    let _ = metadata::read(data);
    if let Ok(document) = soap::open(data).or_else(|_| SamlDocument::parse(data)) {
        read(&document);
    }
    let Ok(text) = str::from_utf8(data) else { return };
    let form = text.split('&').filter_map(|pair| pair.split_once('='));
    for received in [ReceivedMessage::from_query(text), ReceivedMessage::from_form(form)] {
        if let Ok(Some(received)) = received {
            let _ = received.verify(CERTIFICATES.as_slice());
            read(&received.document);
        }
    }
    if let Ok(artifact) = Artifact::parse(text) {
        assert!(Artifact::parse(&artifact.encode()) == Ok(artifact));
    }
});

fn read(document: &SamlDocument) {
    let keys: &[&KeyMaterial] = &[&*KEY];
    let _ = document.claimed_issuer();
    let message = document.verify(CERTIFICATES.as_slice()).unwrap_or_else(|_| document.accept_unsigned());
    let _ = AuthnRequest::read(&message);
    let _ = LogoutRequest::read(&message, keys);
    let _ = ArtifactResolve::read(&message);
    for kind in [ResponseKind::Authentication, ResponseKind::Logout, ResponseKind::Artifact] {
        let _ = StatusResponse::read(&message, kind);
    }
    for certificates in [Some(CERTIFICATES.as_slice()), None] {
        let protection = RequiredProtection {
            certificates,
            needs_signed_assertion: false,
            needs_encrypted_assertion: false,
            keys,
        };
        if let Some(assertion) =
            open::response(document, None, protection).ok().and_then(|opened| opened.assertion)
        {
            assert!(certificates.is_none() || assertion.is_signed());
            let _ = Assertion::read(&assertion, keys).map(|assertion| assertion.to_element());
        }
    }
}
