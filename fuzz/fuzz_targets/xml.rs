//! Fuzzes the XML reader and writer, canonicalization and `XPath`.

#![no_main]

use std::sync::LazyLock;

use keyraft_crypto::keys::{Algorithm, KeyMaterial};
use keyraft_wire::saml::{
    Error, SamlDocument,
    signature::{KeyName, PeerCertificate, SamlSigner, SignatureMethod},
    xml::{self, Element, SAMLP},
    xpath::XPath,
};
use libfuzzer_sys::fuzz_target;

const KEY: &str = include_str!("../../crates/wire/src/saml/tests/fixtures/rsa.key");
const CERTIFICATE: &str = include_str!("../../crates/wire/src/saml/tests/fixtures/rsa.crt");

static CERTIFICATES: LazyLock<[PeerCertificate; 1]> =
    LazyLock::new(|| [PeerCertificate::parse(CERTIFICATE).unwrap()]);
static SIGNER: LazyLock<SamlSigner> = LazyLock::new(|| {
    let key = KeyMaterial::from_component(|name| (name == "privateKey").then_some(KEY)).unwrap().unwrap();
    SamlSigner::new(&key.signing_key(Algorithm::RS256).unwrap(), SignatureMethod::default(), KeyName::None)
        .unwrap()
});

fuzz_target!(|data: &[u8]| {
    if let Ok(document) = SamlDocument::parse(data) {
        let _ = document.to_indented_xml();
        let element = document.accept_unsigned().element().clone();
        assert_same_content(&element, &reread(&element));
        assert_signature_survives_writing(element);
    }
    let Ok(text) = str::from_utf8(data) else { return };
    if xml::can_hold(text) {
        let read = reread(&Element::new(SAMLP, "Text").with("value", text).with_text(text));
        assert_eq!(read.attribute("value"), Some(text));
        assert_eq!(read.text(), text);
    }
    if let Some((expression, value)) = text.split_once('\n') {
        let _ = XPath::parse(expression).map(|path| path.text_in(value));
    }
});

fn reread(element: &Element) -> Element {
    SamlDocument::parse(element.to_xml().as_bytes()).unwrap().accept_unsigned().element().clone()
}

fn assert_same_content(one: &Element, other: &Element) {
    assert_eq!((one.name(), one.text()), (other.name(), other.text()));
    assert_eq!(one.elements().count(), other.elements().count());
    for (one, other) in one.elements().zip(other.elements()) {
        assert_same_content(one, other);
    }
}

/// The canonical form must be the same before and after writing. Wrapping may exceed a limit, which is another error.
fn assert_signature_survives_writing(element: Element) {
    let Ok(signed) = SIGNER.sign(Element::new(SAMLP, "Response").with("ID", "a").with_child(element)) else {
        return;
    };
    let verified =
        SamlDocument::parse(signed.to_xml().as_bytes()).and_then(|read| read.verify(&*CERTIFICATES));
    assert!(!matches!(verified, Err(Error::Signature(_))), "{verified:?}");
}
