//! Messages from other implementations.

use super::*;

macro_rules! fixtures {
    ($($name:literal),+) => { [$(($name, include_str!(concat!("fixtures/", $name)))),+] };
}

#[test]
fn responses_of_keycloak_and_xmlsec_are_verified_and_decrypted() {
    for (name, xml) in fixtures!(
        "keycloak-rsa-sha256.xml",
        "keycloak-pss-sha256-comments.xml",
        "keycloak-encrypted.xml",
        "keycloak-encrypted-cbc.xml",
        "keycloak-encrypted-mixed-hashes.xml",
        "xmlsec-prefix-lists.xml",
        "xmlsec-cbc-signed-assertion.xml",
        "xmlsec-gcm-signed-response.xml"
    ) {
        assert_eq!(login(xml).as_deref(), Ok("alice"), "{name}");
        assert_eq!(login(&xml.replace('\n', "\r\n")).as_deref(), Ok("alice"), "{name}");
    }
}

#[test]
fn inclusive_transforms_and_the_empty_uri_cover_only_their_element() {
    for (name, xml) in fixtures!("xmlsec-enveloped-only.xml", "xmlsec-inclusive.xml", "xmlsec-empty-uri.xml")
    {
        assert_eq!(login(xml).as_deref(), Ok("alice"), "{name}");
        assert_eq!(login(&edit(xml, "alice", "al<!-- -->ice")).as_deref(), Ok("alice"), "{name}");
        assert_refused(login(&edit(xml, "alice", "admin")), "digest does not match");
        assert_refused(login(&edit(xml, "urn:example:unused", "urn:other")), "digest does not match");
    }
    let whole = cut(include_str!("fixtures/xmlsec-empty-uri.xml"), "samlp:Response");
    let wrapped = parse(&format!("<samlp:Response xmlns:samlp='{}'>{whole}</samlp:Response>", SAMLP.uri));
    assert_refused(wrapped.children()[0].verify(&[certificate()]), "Reference is not to the ID");
}

#[test]
fn signature_of_a_latin1_response_covers_its_characters() {
    let response = SamlDocument::parse(include_bytes!("fixtures/xmlsec-latin1.xml")).unwrap();
    assert_eq!(name_in(&response.children().pop().unwrap().verify(&[certificate()]).unwrap()), "Zoë");
}

#[test]
fn ecdsa_and_legacy_rsa_signatures_verify_only_with_their_key() {
    let certificates = fixtures!("p256.crt", "p384.crt", "p521.crt", "rsa1024.crt")
        .map(|(_, pem)| PeerCertificate::parse(pem).unwrap());
    let responses = fixtures!(
        "xmlsec-p256.xml",
        "xmlsec-p384.xml",
        "xmlsec-p521.xml",
        "xmlsec-rsa1024-sha1-inclusive.xml"
    );
    for (index, (name, xml)) in responses.into_iter().enumerate() {
        let assertion = parse(xml).children().pop().unwrap();
        let mut others = certificates.to_vec();
        others[index] = certificate();

        assert_eq!(assertion.verify(&certificates).map(|it| name_in(&it)).as_deref(), Ok("alice"), "{name}");
        assert_refused(assertion.verify(&others), "does not verify");
    }
    assert_refused(PeerCertificate::parse(include_str!("fixtures/rsa768.crt")), "1024 to 8192 bits");
}

#[test]
fn inclusive_signed_info_of_keycloak_verifies_only_where_it_was_signed() {
    for (name, xml) in
        fixtures!("keycloak-rsa-sha512-inclusive.xml", "keycloak-pss-sha512-inclusive-comments.xml")
    {
        assert!(parse(xml).verify(&[certificate()]).is_ok(), "{name}");
        // Keycloak signs the assertion before it moves it into the response, which adds a namespace.
        assert_refused(login(xml), "does not verify");
    }
}

#[test]
fn prefix_lists_and_comments_in_signed_info_are_signed() {
    let xml = include_str!("fixtures/xmlsec-prefix-lists.xml");
    let verify = |xml: &str| parse(xml).children().pop().unwrap().verify(&[certificate()]);

    assert_refused(verify(&edit(xml, "2001/XMLSchema\"", "2001/Other\"")), "digest does not match");
    assert_refused(verify(&edit(xml, "urn:example:default", "urn:example:other")), "does not verify");
    assert_refused(verify(&xml.replace("<!-- signed info -->", "")), "does not verify");
    assert_refused(verify(&edit(xml, "data ?>", "other?>")), "digest does not match");
    assert!(verify(&edit(xml, "<!-- comment -->", "")).is_ok());
}

#[test]
fn signatures_have_the_shape_of_keycloaks() {
    let key = KEY.signing_key(Algorithm::RS256).unwrap();
    let signer =
        SamlSigner::new(&key, SignatureMethod::default(), KeyName::from_setting(Some("CERT_SUBJECT")))
            .unwrap();
    let theirs = include_str!("fixtures/keycloak-rsa-sha256.xml");
    let unsigned = parse(theirs).accept_unsigned().element().without_signature();

    let ours = signer.sign(unsigned).unwrap().to_xml();

    let signature = |xml| cut(xml, "dsig:Signature").replace("&#13;", "").replace('\n', "");
    assert_eq!(signature(&ours), signature(theirs));
}
