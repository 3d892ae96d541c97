use std::sync::Arc;

use proptest::prelude::*;
use rcgen::{
    CertificateParams, CertificateRevocationListParams, CrlDistributionPoint, CrlIssuingDistributionPoint,
    CrlScope, DnType, ExtendedKeyUsagePurpose, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose,
    RevokedCertParams, SanType, SigningKey as _, date_time_ymd,
};

use super::{
    certificate::Certificate,
    crl::{self, Crl},
    der::{BIT_STRING, CONSTRUCTED, ENUMERATED, INTEGER, OCTET_STRING, OID, PRIMITIVE, SEQUENCE, Signed},
    ocsp::{OcspQuery, OcspStatus},
};
use crate::{der::element, digest};

/// 2030-01-01.
const NOW: i64 = 1_893_456_000;
const POINT: &str = "http://ca.example/users.crl";
const SERIAL: u8 = 77;
const GOOD: &[u8] = &[PRIMITIVE, 0];

/// A CA and the certificate of one user. Every CA has the same name.
struct Pki {
    ca: Vec<u8>,
    user: Vec<u8>,
    issuer: Issuer<'static, KeyPair>,
}

impl Pki {
    fn new() -> Self {
        let params = CertificateParams::default();
        let key = KeyPair::generate().unwrap();
        let ca = params.self_signed(&key).unwrap().der().to_vec();
        let issuer = Issuer::new(params, key);
        let mut user = CertificateParams::default();
        user.distinguished_name.push(DnType::CommonName, "Lovelace, Ada");
        user.distinguished_name.push(DnType::CustomDnType(vec![2, 5, 4, 12]), "Dr");
        user.serial_number = Some(vec![SERIAL].into());
        user.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::DecipherOnly];
        user.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        user.crl_distribution_points = vec![CrlDistributionPoint { uris: vec![POINT.into()] }];
        user.subject_alt_names = vec![
            SanType::Rfc822Name("ada@example.com".try_into().unwrap()),
            SanType::OtherName((vec![1, 3, 6, 1, 4, 1, 311, 20, 2, 3], "ada@corp".into())),
            SanType::OtherName((vec![1, 2, 3], "other".into())),
        ];
        let user = user.signed_by(&KeyPair::generate().unwrap(), &issuer).unwrap().der().to_vec();
        Self { ca, user, issuer }
    }

    fn path(&self) -> [Certificate<'_>; 2] {
        [&self.user, &self.ca].map(|der| Certificate::read(der).unwrap())
    }

    fn crl(&self, revoked: u8, point: &str, scope: CrlScope) -> Vec<u8> {
        let this_update = date_time_ymd(2029, 12, 31);
        let params = CertificateRevocationListParams {
            this_update,
            next_update: date_time_ymd(2030, 1, 2),
            crl_number: 1.into(),
            issuing_distribution_point: Some(CrlIssuingDistributionPoint {
                distribution_point: CrlDistributionPoint { uris: vec![point.into()] },
                scope: Some(scope),
            }),
            revoked_certs: vec![RevokedCertParams {
                serial_number: vec![revoked].into(),
                revocation_time: this_update,
                reason_code: Some(rcgen::RevocationReason::KeyCompromise),
                invalidity_date: None,
            }],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        params.signed_by(&self.issuer).unwrap().der().to_vec()
    }

    fn check(&self, list: Vec<u8>, now: i64) -> Result<(), String> {
        crl::check(&self.path(), &[Arc::new(Crl::parse(list)?)], true, now)
    }

    fn response(&self, signer: &Self, serial: u8, status: &[u8], nonce: u8) -> Vec<u8> {
        let sequence = |parts: &[&[u8]]| element(SEQUENCE, parts);
        let octets = |bytes: &[u8]| element(OCTET_STRING, &[bytes]);
        let ocsp = |last: u8| element(OID, &[&[0x2b, 6, 1, 5, 5, 7, 0x30, 1, last]]);
        let [user, ca] = self.path();
        let time = element(0x18, &[b"20300101000000Z"]);
        let hashes = [octets(&digest::sha1(user.issuer_der())), octets(&ca.key_hash())].concat();
        let answer = sequence(&[&sequence(&[&sequence(&[]), &hashes, &[INTEGER, 1, serial]]), status, &time]);
        let extensions = sequence(&[&sequence(&[&ocsp(2), &octets(&octets(&[nonce; 16]))])]);
        let responder = element(CONSTRUCTED + 1, &[user.issuer_der()]);
        let data =
            sequence(&[&responder, &time, &sequence(&[&answer]), &element(CONSTRUCTED + 1, &[&extensions])]);
        let signature = element(BIT_STRING, &[&[0], &signer.issuer.key().sign(&data).unwrap()]);
        let basic = sequence(&[&data, &sequence(&[Signed::read(&self.ca).unwrap().algorithm]), &signature]);
        sequence(&[&[ENUMERATED, 1, 0], &element(CONSTRUCTED, &[&sequence(&[&ocsp(1), &octets(&basic)])])])
    }

    fn status(&self, response: &[u8], now_secs: i64) -> Result<OcspStatus, &'static str> {
        let [user, ca] = self.path();
        OcspQuery { certificate: &user, issuer: &ca, responder: None, nonce: [1; 16], now_secs }
            .status(response)
    }
}

#[test]
fn certificate_yields_its_names_usages_and_distribution_points() {
    let pki = Pki::new();
    let [user, ca] = pki.path();

    assert_eq!(user.subject().text(), r#"T=Dr, CN="Lovelace, Ada""#);
    assert_eq!(user.subject().canonical(), r"2.5.4.12=#0c024472,cn=lovelace\, ada");
    assert_eq!(
        [user.alternative_email().unwrap(), user.other_name().unwrap(), user.decimal_serial()],
        ["ada@example.com", "ada@corp", "77"]
    );
    assert_eq!([0, 1, 7, 8].map(|bit| user.has_key_usage(bit).unwrap()), [true, false, false, true]);
    assert_eq!(ca.has_key_usage(0), None);
    assert_eq!([user.extended_key_usages(), user.crl_urls()], [["1.3.6.1.5.5.7.3.2"], [POINT]]);
}

#[test]
fn crl_admits_only_a_certificate_that_it_covers_and_does_not_list() {
    let pki = Pki::new();
    let users = CrlScope::UserCertsOnly;
    assert_eq!(pki.check(pki.crl(1, POINT, users), NOW), Ok(()));
    for (list, now, reason) in [
        (pki.crl(SERIAL, POINT, users), NOW, "revoked"),
        (pki.crl(1, POINT, users), NOW + 200_000, "outdated"),
        (pki.crl(1, "http://ca.example/others.crl", users), NOW, "covers"),
        (pki.crl(1, POINT, CrlScope::CaCertsOnly), NOW, "covers"),
        (Pki::new().crl(1, POINT, users), NOW, "covers"),
    ] {
        assert!(pki.check(list, now).unwrap_err().contains(reason), "{reason}");
    }
}

#[test]
fn ocsp_response_is_good_only_if_it_is_signed_current_and_for_this_request() {
    let pki = Pki::new();
    assert_eq!(pki.status(&pki.response(&pki, SERIAL, GOOD, 1), NOW), Ok(OcspStatus::Good));
    assert_eq!(
        pki.status(&pki.response(&pki, SERIAL, &[CONSTRUCTED + 1, 0], 2), NOW + 9_000),
        Ok(OcspStatus::Revoked)
    );
    for (response, now, reason) in [
        (pki.response(&Pki::new(), SERIAL, GOOD, 1), NOW, "not signed"),
        (pki.response(&pki, 1, GOOD, 1), NOW, "another certificate"),
        (pki.response(&pki, SERIAL, GOOD, 2), NOW, "another nonce"),
        (pki.response(&pki, SERIAL, GOOD, 1), NOW + 901, "outdated"),
        (pki.response(&pki, SERIAL, &[PRIMITIVE + 2, 0], 1), NOW, "does not know"),
    ] {
        assert!(pki.status(&response, now).unwrap_err().contains(reason), "{reason}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_damage_undoes_a_revocation(edits in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..4)) {
        let pki = Pki::new();
        let damaged = |mut bytes: Vec<u8>| {
            for (at, byte) in &edits {
                *at.get_mut(&mut bytes) = *byte;
            }
            bytes
        };
        let response = damaged(pki.response(&pki, SERIAL, &[CONSTRUCTED + 1, 0], 1));

        prop_assert!(pki.check(damaged(pki.crl(SERIAL, POINT, CrlScope::UserCertsOnly)), NOW).is_err());
        prop_assert_ne!(pki.status(&response, NOW), Ok(OcspStatus::Good));
        // Reading a damaged certificate must not panic.
        if let Some(user) = Certificate::read(&damaged(pki.user.clone())) {
            drop((user.subject().canonical(), user.issuer().text(), user.other_name(), user.crl_urls()));
        }
    }
}
