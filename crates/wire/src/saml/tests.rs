//! Tests of XML parsing, canonicalization, signatures and encryption.

mod canonical;
mod encryption;
mod parsing;
mod peers;
mod signing;
mod wrapping;

use std::sync::LazyLock;

use keyraft_crypto::keys::{Algorithm, KeyMaterial, RsaBits};

use super::{
    Error, SamlDocument, TrustedElement,
    open::{self, OpenedResponse, RequiredProtection},
    signature::{KeyName, PeerCertificate, SamlSigner, SignatureMethod},
    xml::{Element, SAML, SAMLP},
};

const CERTIFICATE: &str = include_str!("tests/fixtures/rsa.crt");

static KEY: LazyLock<KeyMaterial> = LazyLock::new(|| {
    let config = |name: &str| match name {
        "privateKey" => Some(include_str!("tests/fixtures/rsa.key")),
        "certificate" => Some(CERTIFICATE),
        _ => None,
    };
    KeyMaterial::from_component(config).unwrap().unwrap()
});

/// A key that is not configured anywhere.
static OTHER_KEY: LazyLock<KeyMaterial> =
    LazyLock::new(|| KeyMaterial::generate_rsa(RsaBits::B2048, "other", 1_700_000_000).unwrap());

fn certificate() -> PeerCertificate {
    PeerCertificate::parse(CERTIFICATE).unwrap()
}

fn signer_with(key: &KeyMaterial, method: SignatureMethod) -> SamlSigner {
    SamlSigner::new(&key.signing_key(Algorithm::RS256).unwrap(), method, KeyName::KeyId).unwrap()
}

fn sign(element: Element) -> Element {
    signer_with(&KEY, SignatureMethod::default()).sign(element).unwrap()
}

fn assertion(id: &str, name: &str) -> Element {
    Element::new(SAML, "Assertion")
        .with("ID", id)
        .with_child(Element::new(SAML, "Issuer").with_text("idp"))
        .with_child(Element::new(SAML, "Subject").with_child(Element::new(SAML, "NameID").with_text(name)))
}

fn response(id: &str, children: impl IntoIterator<Item = Element>) -> Element {
    Element::new(SAMLP, "Response")
        .declaring(SAML)
        .with("ID", id)
        .with_child(Element::new(SAML, "Issuer").with_text("idp"))
        .with_children(children)
}

fn parse(xml: &str) -> SamlDocument {
    SamlDocument::parse(xml.as_bytes()).unwrap()
}

/// Opens a response with signature validation, after `adjust` has changed the requirements.
fn open_with(xml: &str, adjust: impl FnOnce(&mut RequiredProtection<'_>)) -> Result<OpenedResponse, Error> {
    let mut protection = RequiredProtection {
        certificates: Some(&[certificate()]),
        needs_signed_assertion: false,
        needs_encrypted_assertion: false,
        keys: &[&KEY],
    };
    adjust(&mut protection);
    open::response(&SamlDocument::parse(xml.as_bytes())?, None, protection)
}

/// The name that a response with validated signatures logs in.
fn login(xml: &str) -> Result<String, Error> {
    let assertion = open_with(xml, |_| ())?.assertion.unwrap();
    assert!(assertion.is_signed());
    Ok(name_in(&assertion))
}

fn name_in(assertion: &TrustedElement) -> String {
    assertion.element().required(SAML, "Subject").unwrap().required(SAML, "NameID").unwrap().text()
}

/// Replaces the first occurrence of a text that must be there.
#[track_caller]
fn edit(xml: &str, old: &str, new: &str) -> String {
    assert!(xml.contains(old), "{old} is not in {xml}");
    xml.replacen(old, new, 1)
}

/// The first element of a qualified name, as it is written.
fn cut<'a>(xml: &'a str, name: &str) -> &'a str {
    let start = [">", " "].into_iter().filter_map(|next| xml.find(&format!("<{name}{next}"))).min().unwrap();
    let end_tag = format!("</{name}>");
    &xml[start..xml.find(&end_tag).unwrap() + end_tag.len()]
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, Error>, reason: &str) {
    let error = result.expect_err(reason).to_string();
    assert!(error.contains(reason), "expected \"{reason}\", got \"{error}\"");
}
