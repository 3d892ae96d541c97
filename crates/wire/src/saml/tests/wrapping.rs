//! Signature wrapping (Somorovsky et al., 2012), comment truncation and signatures outside the profile.

use keyraft_crypto::encoding::base64;

use super::*;
use crate::saml::xml::{DSIG, Scope, canonical::Method, limits};

const END: &str = "</dsig:Signature>";
const ISSUER: &str = "<saml:Issuer>idp</saml:Issuer>";
const NOT_REFERENCED: &str = "Reference is not to the ID";
const ALTERED: &str = "digest does not match";

/// An assertion for `admin` with `inside` after its issuer.
fn forged(id: &str, inside: &str) -> String {
    edit(&assertion(id, "admin").to_xml(), ISSUER, &format!("{ISSUER}{inside}"))
}

fn in_response(id: &str, inside: &str) -> String {
    edit(&response(id, []).to_xml(), ISSUER, &format!("{ISSUER}{inside}"))
}

/// A response with a signed assertion for `alice`.
fn genuine() -> String {
    response("r", [sign(assertion("a", "alice"))]).to_xml()
}

/// Makes `SignatureValue` valid for a changed `SignedInfo`, as the key's owner could.
fn signed_again(xml: &str) -> String {
    let signature = parse(cut(xml, "dsig:Signature")).accept_unsigned();
    let signed_info = signature.element().required(DSIG, "SignedInfo").unwrap();
    let bytes =
        Method::EXCLUSIVE.apply(signed_info, &Scope::default(), limits::MESSAGE.canonical_bytes).unwrap();
    let value = signer_with(&KEY, SignatureMethod::default()).sign_bytes(bytes.as_bytes()).unwrap();
    let value = format!("<dsig:SignatureValue>{}</dsig:SignatureValue>", base64(&value));
    edit(xml, cut(xml, "dsig:SignatureValue"), &value)
}

#[test]
fn a_wrapped_response_is_refused() {
    let xml = sign(response("r", [assertion("a", "alice")])).to_xml();
    let signature = cut(&xml, "dsig:Signature");
    let original = edit(&xml, signature, "");
    for (id, reason) in [("forged", NOT_REFERENCED), ("r", ALTERED)] {
        for (inside, reason) in [
            // XSW1 and XSW2.
            (edit(signature, END, &format!("{original}{END}")), "Signature must consist of"),
            (format!("{original}{signature}"), reason),
            (edit(signature, "</dsig:KeyInfo>", &format!("{original}</dsig:KeyInfo>")), reason),
            (format!("<samlp:Extensions>{xml}</samlp:Extensions>"), "not signed"),
            (format!("<samlp:Extensions>{signature}</samlp:Extensions>"), "not signed"),
            (format!("{signature}{signature}"), "more than one Signature"),
        ] {
            assert_refused(login(&in_response(id, &(inside + &forged("a", "")))), reason);
        }
    }
}

#[test]
fn a_wrapped_assertion_is_refused() {
    let signed = sign(assertion("a", "alice")).to_xml();
    let signature = cut(&signed, "dsig:Signature");
    let original = edit(&signed, signature, "");
    let in_signature = |inside: &str| edit(signature, END, &format!("{inside}{END}"));
    for (id, reason) in [("forged", NOT_REFERENCED), ("a", ALTERED)] {
        for (inside, reason) in [
            // XSW3 to XSW8, in order.
            (forged(id, "") + &signed, "more than one assertion"),
            (forged(id, &signed), "not signed"),
            (forged(id, signature) + &original, "more than one assertion"),
            (forged(id, &in_signature(&original)), "Signature must consist of"),
            (format!("<samlp:Extensions>{signed}</samlp:Extensions>{}", forged(id, "")), "not signed"),
            (forged(id, &in_signature(&format!("<dsig:Object>{original}</dsig:Object>"))), "must consist of"),
            (format!("{signed}{}", forged(id, "")), "more than one assertion"),
            (format!("{signed}<saml:EncryptedAssertion/>"), "more than one assertion"),
            (forged(id, &format!("<saml:Advice>{signed}</saml:Advice>")), "not signed"),
            (forged(id, &format!("{signature}<saml:Advice>{original}</saml:Advice>")), reason),
            (format!("<samlp:Extensions>{original}</samlp:Extensions>{}", forged(id, signature)), reason),
            (format!("{signature}{original}"), NOT_REFERENCED),
        ] {
            assert_refused(login(&in_response("r", &inside)), reason);
        }
    }
}

#[test]
fn content_that_is_not_signed_is_never_read() {
    let hidden = format!("{}</dsig:KeyInfo>", forged("a", ""));
    let extensions = format!("{ISSUER}<samlp:Extensions>{}</samlp:Extensions>", forged("a", ""));
    let outer = sign(response("r", [assertion("a", "alice")])).to_xml();
    for xml in [
        edit(&genuine(), "</dsig:KeyInfo>", &hidden),
        edit(&outer, "</dsig:KeyInfo>", &hidden),
        edit(&genuine(), ISSUER, &extensions),
        edit(&genuine(), ">alice<", ">al<!-- admin -->ice<"),
        edit(&genuine(), ">alice<", "><![CDATA[al]]>&#105;ce<"),
        edit(&genuine(), "<dsig:DigestValue>", "<dsig:DigestValue><!--AAAA-->"),
        edit(&genuine(), "<dsig:SignatureValue>", "<dsig:SignatureValue><!--AAAA-->"),
    ] {
        let assertion = open_with(&xml, |_| ()).unwrap().assertion.unwrap();

        assert_eq!(assertion.element().to_xml(), super::assertion("a", "alice").to_xml());
    }
    assert_refused(login(&edit(&genuine(), ">alice<", ">al<?ice?><")), ALTERED);
}

#[test]
fn a_digest_in_a_comment_or_a_second_signed_info_is_not_used() {
    let xml = genuine();
    let other = sign(assertion("a", "admin")).to_xml();
    let altered = edit(&xml, "alice", "admin");
    let digest =
        cut(&other, "dsig:DigestValue").replace("<dsig:DigestValue>", "").replace("</dsig:DigestValue>", "");
    let signed_info = cut(&xml, "dsig:SignedInfo");
    let second = cut(&other, "dsig:SignedInfo");

    assert_refused(
        login(&edit(&altered, "<dsig:DigestValue>", &format!("<dsig:DigestValue><!--{digest}-->"))),
        ALTERED,
    );
    assert_refused(login(&edit(&altered, signed_info, second)), "does not verify");
    for both in [format!("{signed_info}{second}"), format!("{second}{signed_info}")] {
        assert_refused(login(&edit(&altered, signed_info, &both)), "Signature must consist of");
    }
}

#[test]
fn namespaces_and_prefixes_cannot_disguise_a_name() {
    let xml = genuine();
    for (old, new, reason) in [
        (" ID=\"a\"", " xmlns:x=\"urn:x\" x:ID=\"a\" ID=\"b\"", NOT_REFERENCED),
        (" ID=\"a\"", " saml:ID=\"a\"", NOT_REFERENCED),
        (" ID=\"a\"", " xml:ID=\"b\" ID=\"a\"", ALTERED),
        (" ID=\"a\"", " :ID=\"a\"", "invalid name"),
        (" ID=\"a\"", " ID=\"a\" ID=\"b\"", "not well-formed"),
        (" ID=\"a\"", " ID=\"a\" saml:xmlns=\"urn:x\"", "reserved name"),
        (" ID=\"a\"", " ID=\"a\" xmlns:xml=\"urn:x\"", "not well-formed"),
        ("<saml:Subject>", "<saml:Subject xmlns:saml=\"urn:x\">", ALTERED),
        ("xmlns:dsig=\"http://www.w3.org/2000/09/xmldsig#\"", "xmlns:dsig=\"urn:x\"", "not signed"),
        ("<dsig:Reference ", "<dsig:Reference xmlns:dsig=\"urn:x\" ", "SignedInfo must consist of"),
    ] {
        assert_refused(login(&edit(&xml, old, new)), reason);
    }
}

#[test]
fn a_valid_signature_outside_the_profile_is_refused() {
    let xml = genuine();
    let reference = cut(&xml, "dsig:Reference");
    let transform = |uri: &str| format!("<dsig:Transform Algorithm=\"{uri}\"/>");
    let enveloped = transform("http://www.w3.org/2000/09/xmldsig#enveloped-signature");
    let exclusive = transform("http://www.w3.org/2001/10/xml-exc-c14n#");
    let xpath = transform("http://www.w3.org/TR/1999/REC-xpath-19991116");
    let with_prefixes = |count| {
        let list = "xmlns=\"http://www.w3.org/2001/10/xml-exc-c14n#\" PrefixList";
        edit(
            &exclusive,
            "/>",
            &format!("><InclusiveNamespaces {list}=\"{}\"/></dsig:Transform>", "p ".repeat(count)),
        )
    };
    assert_eq!(login(&signed_again(&edit(&xml, &exclusive, &with_prefixes(64)))).as_deref(), Ok("alice"));
    for (old, new, reason) in [
        (reference, reference.repeat(2), "SignedInfo must consist of"),
        (reference, String::new(), "SignedInfo must consist of"),
        ("URI=\"#a\"", "URI=\"\"".to_owned(), NOT_REFERENCED),
        ("URI=\"#a\"", String::new(), NOT_REFERENCED),
        ("URI=\"#a\"", "URI=\"a\"".to_owned(), NOT_REFERENCED),
        ("URI=\"#a\"", "URI=\"#xpointer(id('a'))\"".to_owned(), NOT_REFERENCED),
        ("URI=\"#a\"", format!("URI=\"#a\" Id=\"{}\"", "x".repeat(16_384)), "16 KiB"),
        (&enveloped, String::new(), "transforms must be"),
        (&enveloped, xpath.clone(), "transforms must be"),
        (&exclusive, String::new(), ALTERED),
        (&exclusive, xpath.clone(), "REC-xpath"),
        (&exclusive, format!("{exclusive}{xpath}"), "transforms must be"),
        (&exclusive, transform("http://www.w3.org/TR/2001/REC-xml-c14n-20010315"), ALTERED),
        (&exclusive, with_prefixes(65), "64 inclusive namespace prefixes"),
        ("xmldsig-more#rsa-sha256", "xmldsig-more#hmac-sha256".to_owned(), "hmac-sha256"),
        ("xmldsig-more#rsa-sha256", "xmldsig-more#ecdsa-sha256".to_owned(), "does not verify"),
        ("xmlenc#sha256", "xmldsig-more#md5".to_owned(), "md5"),
        (cut(&xml, "dsig:DigestValue"), "<dsig:DigestValue/>".to_owned(), ALTERED),
    ] {
        assert_refused(login(&signed_again(&edit(&xml, old, &new))), reason);
    }
}

#[test]
fn the_key_in_key_info_is_not_trusted() {
    let forged = signer_with(&OTHER_KEY, SignatureMethod::default()).sign(assertion("a", "admin")).unwrap();
    let own = PeerCertificate::from_der(OTHER_KEY.certificate().unwrap()).unwrap();

    assert!(parse(&forged.to_xml()).verify(&[certificate(), own]).is_ok());
    assert_refused(login(&response("r", [forged]).to_xml()), "does not verify");
}
