//! Encryption that is made here, and the errors of decryption.

use keyraft_crypto::encoding::{base64, from_base64};

use super::*;
use crate::saml::{
    encryption::{Encryption, decrypt},
    xml::XENC,
};

const V10: &str = "http://www.w3.org/2001/04/xmlenc#";
const V11: &str = "http://www.w3.org/2009/xmlenc11#";
const CBC: &str = "http://www.w3.org/2001/04/xmlenc#aes128-cbc";
const GCM: &str = "http://www.w3.org/2009/xmlenc11#aes128-gcm";

fn encrypt(cipher: &str, element: &Element) -> Element {
    let encryption = Encryption::from_settings(Some(cipher), None, None, None).unwrap();
    encryption.encrypt(element, "EncryptedAssertion", &certificate()).unwrap()
}

/// A response whose encrypted content was changed.
fn altered(wrapper: &Element, change: impl FnOnce(&mut Vec<u8>)) -> String {
    let path = ["EncryptedData", "CipherData", "CipherValue"];
    let value = path.into_iter().fold(wrapper, |parent, name| parent.required(XENC, name).unwrap()).text();
    let mut bytes = from_base64(&value).unwrap();
    change(&mut bytes);
    edit(&response("r", [wrapper.clone()]).to_xml(), &value, &base64(&bytes))
}

#[test]
fn every_cipher_round_trips() {
    let signed = sign(assertion("a", "alice"));
    for bits in [128, 192, 256] {
        for cipher in [format!("{V11}aes{bits}-gcm"), format!("{V10}aes{bits}-cbc")] {
            let xml = response("r", [encrypt(&cipher, &signed)]).to_xml();

            assert!(xml.contains(&cipher) && !xml.contains("alice"));
            assert_eq!(login(&xml).as_deref(), Ok("alice"), "{cipher}");
        }
    }
}

#[test]
fn key_transport_declares_the_hash_that_it_uses() {
    let oaep = format!("{V11}rsa-oaep");
    let mgf1p = format!("{V10}rsa-oaep-mgf1p");
    let sha512 = format!("{V10}sha512");
    for (transport, mask, declared) in [
        ("", "mgf1sha1", Some("sha256")),
        (&oaep, "mgf1sha512", Some("sha512")),
        (&oaep, "mgf1sha384", Some("sha384")),
        (&oaep, "mgf1sha224", Some("sha256")),
        (&oaep, "mgf1sha1", None),
        (&mgf1p, "mgf1sha512", None),
    ] {
        let settings =
            Encryption::from_settings(None, Some(transport), Some(&sha512), Some(&format!("{V11}{mask}")));
        let name = Element::new(SAML, "NameID").with_text("alice");
        let xml = settings.unwrap().encrypt(&name, "EncryptedID", &certificate()).unwrap().to_xml();

        match declared {
            Some(hash) => assert!(xml.contains(&format!("#{hash}")) && xml.contains(&format!("#mgf1{hash}"))),
            None => assert!(!xml.contains("DigestMethod") && !xml.contains("MGF")),
        }
        let decrypted = decrypt(&parse(&xml).accept_unsigned(), &[&OTHER_KEY, &KEY]).unwrap();
        assert_eq!((decrypted.element().text().as_str(), decrypted.is_signed()), ("alice", false));
    }
}

#[test]
fn weak_algorithms_and_keys_are_refused_by_name() {
    let des = format!("{V10}tripledes-cbc");
    let rsa = format!("{V10}rsa-1_5");
    let xml = response("r", [encrypt(GCM, &assertion("a", "alice"))]).to_xml();

    assert_refused(Encryption::from_settings(Some(&des), None, None, None), "tripledes-cbc");
    assert_refused(Encryption::from_settings(None, Some(&rsa), None, None), "rsa-1_5");
    assert_refused(login(&edit(&xml, GCM, &des)), "cannot be decrypted");
    assert_refused(login(&edit(&xml, &format!("{V11}rsa-oaep"), &rsa)), "rsa-1_5");
    for pem in [include_str!("fixtures/rsa1024.crt"), include_str!("fixtures/p256.crt")] {
        let encryption = Encryption::from_settings(None, None, None, None);
        let recipient = PeerCertificate::parse(pem);
        let encrypted =
            encryption.unwrap().encrypt(&assertion("a", "alice"), "EncryptedID", &recipient.unwrap());
        assert_refused(encrypted, "RSA key of 2048");
    }
}

#[test]
fn encrypted_keys_may_be_siblings_and_are_limited() {
    let xml = response("r", [encrypt(GCM, &sign(assertion("a", "alice")))]).to_xml();
    let declared =
        format!("<xenc:EncryptedKey xmlns:xenc=\"{V10}\" xmlns:ds=\"http://www.w3.org/2000/09/xmldsig#\">");
    let key = edit(cut(&xml, "xenc:EncryptedKey"), "<xenc:EncryptedKey>", &declared);
    let foreign = edit(&key, "<xenc:CipherValue>", "<xenc:CipherValue>AAAA");
    let with_siblings = |keys: &str| {
        let end = "</saml:EncryptedAssertion>";
        edit(&edit(&xml, cut(&xml, "ds:KeyInfo"), ""), end, &format!("{keys}{end}"))
    };
    let four = with_siblings(&(foreign.repeat(3) + &key));

    assert_eq!(login(&four).as_deref(), Ok("alice"));
    assert_refused(login(&with_siblings(&key.repeat(5))), "4 encrypted keys");
    assert_refused(login(&with_siblings("")), "no EncryptedKey");
    let wrapper = parse(&four).accept_unsigned().children().pop().unwrap();
    let keys = [&*OTHER_KEY, &OTHER_KEY, &OTHER_KEY, &OTHER_KEY, &KEY];
    assert!(decrypt(&wrapper, &keys[1..]).is_ok());
    assert_eq!(decrypt(&wrapper, &keys).err(), Some(Error::Decryption));
}

#[test]
fn every_failure_of_an_unauthenticated_ciphertext_is_the_same_error() {
    let signed = sign(assertion("a", "alice"));
    for cipher in [CBC, GCM] {
        let wrapper = encrypt(cipher, &signed);
        let mut responses = vec![
            altered(&wrapper, |bytes| bytes[0] ^= 1),
            altered(&wrapper, |bytes| *bytes.last_mut().unwrap() ^= 1),
            edit(&altered(&wrapper, |_| ()), "aes128", "aes256"),
            response("r", [encrypt(cipher, &sign(response("x", [])))]).to_xml(),
            response("r", [encrypt(cipher, &Element::new(SAML, "Other"))]).to_xml(),
        ];
        responses.extend([0, 11, 16, 17, 32].map(|length| altered(&wrapper, |bytes| bytes.truncate(length))));
        for xml in responses {
            assert_eq!(login(&xml), Err(Error::Decryption), "{xml}");
        }
        assert_eq!(open_with(&altered(&wrapper, |_| ()), |it| it.keys = &[]).err(), Some(Error::Decryption));
    }
    // Well-formed plaintext must not be told apart under CBC.
    let tampered = parse(&edit(&signed.to_xml(), "alice", "admin")).accept_unsigned();
    for element in [tampered.element(), &assertion("a", "admin")] {
        assert_eq!(login(&response("r", [encrypt(CBC, element)]).to_xml()), Err(Error::Decryption));
    }
    assert_refused(
        login(&response("r", [encrypt(GCM, tampered.element())]).to_xml()),
        "digest does not match",
    );
    assert_refused(login(&response("r", [encrypt(GCM, &assertion("a", "admin"))]).to_xml()), "not signed");
}

#[test]
fn an_outer_signature_is_verified_before_decryption() {
    let xml = sign(response("r", [encrypt(CBC, &assertion("a", "alice"))])).to_xml();

    assert_eq!(login(&xml).as_deref(), Ok("alice"));
    assert_refused(
        login(&edit(&xml, "<xenc:CipherValue>", "<xenc:CipherValue>AAAA")),
        "digest does not match",
    );
    assert_refused(open_with(&xml, |it| it.needs_signed_assertion = true), "not signed");
}

#[test]
fn plaintext_is_one_element_and_uses_only_signed_namespaces() {
    let xml = sign(response("r", [Element::new(SAML, "EncryptedID")])).to_xml();
    let document = parse(&edit(&xml, " ID=", " xmlns:added=\"urn:x\" ID="));
    let wrapper = document.verify(&[certificate()]).unwrap().children().pop().unwrap();

    assert!(
        wrapper.parse_plaintext(b"<?xml version='1.0'?>\n<saml:NameID xsi:nil='1'/>").unwrap().is_signed()
    );
    assert!(document.children().pop().unwrap().parse_plaintext(b"<added:a/>").is_ok());
    for plaintext in
        ["<added:a/>", "", "<a/><b/>", "text<a/>", "<a/></fragment><fragment>", "<!DOCTYPE a><a/>"]
    {
        assert_eq!(
            wrapper.parse_plaintext(plaintext.as_bytes()).err(),
            Some(Error::Decryption),
            "{plaintext}"
        );
    }
}
