//! Signatures that are made here, and the protection that a response needs.

use super::*;
use crate::saml::{soap, xml::NONE};

#[test]
fn every_signing_setting_survives_nesting_and_special_characters() {
    let name = " a\r\n\tb<&>\"']]>\u{85}\u{2028}😀 ";
    let inclusive = "http://www.w3.org/TR/2001/REC-xml-c14n-20010315";
    for (setting, canonicalization) in [
        ("RSA_SHA256", String::new()),
        ("RSA_SHA512", "http://www.w3.org/2001/10/xml-exc-c14n#WithComments".to_owned()),
        ("RSA_SHA256_MGF1", inclusive.to_owned()),
        ("RSA_SHA512_MGF1", format!("{inclusive}#WithComments")),
    ] {
        let signer = signer_with(&KEY, SignatureMethod::for_signing(Some(setting)).unwrap());
        let signer = signer.with_canonicalization(Some(&canonicalization)).unwrap();
        let inner = assertion("a", name).with_child(Element::new(NONE, "other").with("value", name));
        let outer = signer.sign(response("r", [signer.sign(inner).unwrap()])).unwrap();

        let received = soap::open(soap::envelope(outer).as_bytes()).unwrap();

        assert!(received.verify(&[certificate()]).is_ok(), "{setting}");
        let assertion = received.children().pop().unwrap().verify(&[certificate()]).unwrap();
        assert_eq!(name_in(&assertion), name);
        assert_eq!(assertion.element().required(NONE, "other").unwrap().attribute("value"), Some(name));
    }
}

#[test]
fn unusable_signing_settings_are_refused_by_name() {
    for setting in ["RSA_SHA1", "DSA_SHA1", "HS256"] {
        assert_refused(SignatureMethod::for_signing(Some(setting)), setting);
    }
    let key = KEY.signing_key(Algorithm::RS256).unwrap();
    let signer = signer_with(&KEY, SignatureMethod::default());
    assert_refused(SamlSigner::new(&key, SignatureMethod::RsaSha1, KeyName::None), "rsa-sha1");
    assert_refused(signer.sign(Element::new(SAML, "Assertion")), "has no ID");
    assert_refused(signer.sign(sign(assertion("a", "alice"))), "already signed");
    assert_refused(signer.with_canonicalization(Some("urn:other")), "urn:other");
}

#[test]
fn certificates_are_read_from_base64_and_pem() {
    let bare: String = CERTIFICATE.lines().filter(|line| !line.starts_with('-')).collect();
    for text in [bare, CERTIFICATE.replace('\n', " "), CERTIFICATE.repeat(2)] {
        assert_eq!(PeerCertificate::parse(&text).unwrap().subject(), "C=DE,O=Example,CN=test");
    }
    for text in ["", "AAAA", "not base64!", include_str!("fixtures/rsa.key")] {
        assert!(matches!(PeerCertificate::parse(text), Err(Error::Key(_))));
    }
}

#[test]
fn a_response_needs_the_configured_protection() {
    let plain = || assertion("a", "alice");
    let unsigned = response("r", [plain()]).to_xml();
    let outer = sign(response("r", [plain()])).to_xml();
    let inner = response("r", [sign(plain())]).to_xml();
    let is_signed =
        |opened: OpenedResponse| (opened.response.is_signed(), opened.assertion.map(|it| it.is_signed()));

    assert_eq!(login(&unsigned), Err(Error::Unsigned("assertion")));
    assert_eq!(open_with(&outer, |_| ()).map(is_signed), Ok((true, Some(true))));
    assert_eq!(
        open_with(&inner, |it| it.needs_signed_assertion = true).map(is_signed),
        Ok((false, Some(true)))
    );
    assert_refused(open_with(&outer, |it| it.needs_signed_assertion = true), "assertion is not signed");
    assert_refused(open_with(&outer, |it| it.needs_encrypted_assertion = true), "not encrypted");
    for xml in [&unsigned, &outer, &inner] {
        assert_eq!(open_with(xml, |it| it.certificates = None).map(is_signed), Ok((false, Some(false))));
    }
    assert_refused(open_with(&inner, |it| it.certificates = Some(&[])), "no certificate");
    assert_eq!(open_with(&response("r", []).to_xml(), |_| ()).map(is_signed), Ok((false, None)));
    assert_refused(login(&sign(plain()).to_xml()), "not a Response");
}

#[test]
fn a_valid_signature_does_not_excuse_an_invalid_one() {
    let other = signer_with(&OTHER_KEY, SignatureMethod::default());
    let wrong_outer = other.sign(response("r", [sign(assertion("a", "alice"))])).unwrap();
    let wrong_inner = sign(response("r", [other.sign(assertion("a", "alice")).unwrap()]));

    assert_refused(login(&wrong_outer.to_xml()), "does not verify");
    assert_refused(login(&wrong_inner.to_xml()), "does not verify");
}

#[test]
fn a_signature_around_the_response_covers_its_assertion() {
    let around = Element::new(SAMLP, "ArtifactResponse").with("ID", "x");
    let around = parse(&sign(around.with_child(response("r", [assertion("a", "alice")]))).to_xml());
    let certificates = [certificate()];
    let protection = RequiredProtection {
        certificates: Some(&certificates),
        needs_signed_assertion: false,
        needs_encrypted_assertion: false,
        keys: &[],
    };
    let open = |outer: TrustedElement| {
        open::response(&around.children().pop().unwrap(), outer.children().pop(), protection)
    };

    assert_eq!(name_in(&open(around.verify(&certificates).unwrap()).unwrap().assertion.unwrap()), "alice");
    assert_refused(open(around.accept_unsigned()), "not signed");
}
