//! Checks attestation certificates and their path to a trust anchor.

use std::time::Duration;

use ciborium::Value;
use rustls_pki_types::{CertificateDer, UnixTime};
use webpki::{EndEntityCert, KeyUsage};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::BasicConstraints;
use x509_parser::oid_registry::OID_X509_EXT_BASIC_CONSTRAINTS;
use x509_parser::prelude::FromDer as _;
use x509_parser::time::ASN1Time;
use x509_parser::x509::X509Version;

use super::Error;
use crate::der;
use crate::keys::PublicKey;

/// The most certificates in `x5c`.
const MAX_CERTIFICATES: usize = 6;
/// `id-fido-gen-ce-aaguid`, 1.3.6.1.4.1.45724.1.1.4.
const AAGUID_EXTENSION: &[u8] = &[0x2b, 0x06, 0x01, 0x04, 0x01, 0x82, 0xe5, 0x1c, 0x01, 0x01, 0x04];
/// `tcg-kp-AIKCertificate`, 2.23.133.8.3: the only extended key usage that WebAuthn defines for attestation.
const ATTESTATION_USAGE: &[u8] = &[0x67, 0x81, 0x05, 0x08, 0x03];

/// An attestation certificate with the intermediates that the authenticator sent.
pub(super) struct Chain<'a> {
    der: CertificateDer<'a>,
    leaf: Box<X509Certificate<'a>>,
    intermediates: Vec<CertificateDer<'a>>,
}

impl<'a> Chain<'a> {
    pub(super) fn from_x5c(x5c: &'a Value) -> Result<Self, Error> {
        const INVALID: Error = Error::AttestationInvalid("x5c is not a list of certificates");
        let items = x5c.as_array().ok_or(INVALID)?;
        if items.len() > MAX_CERTIFICATES {
            return Err(Error::TooLarge("x5c"));
        }
        let all: Option<Vec<&[u8]>> = items.iter().map(|item| item.as_bytes().map(Vec::as_slice)).collect();
        let (&first, rest) = all.as_deref().and_then(<[_]>::split_first).ok_or(INVALID)?;
        Ok(Self {
            der: first.into(),
            leaf: Box::new(der::certificate(first).map_err(|_| INVALID)?),
            intermediates: rest.iter().copied().map(CertificateDer::from).collect(),
        })
    }

    pub(super) fn has_intermediates(&self) -> bool {
        !self.intermediates.is_empty()
    }

    pub(super) fn public_key(&self) -> Result<PublicKey, Error> {
        PublicKey::from_spki(self.leaf.public_key().raw)
            .map_err(|_| Error::AttestationInvalid("certificate has an unsupported key"))
    }

    /// Checks the requirements of WebAuthn §8.2.1.
    pub(super) fn check_packed_requirements(&self, aaguid: &[u8; 16]) -> Result<(), Error> {
        let require = |holds: bool, rule| if holds { Ok(()) } else { Err(Error::AttestationInvalid(rule)) };
        require(self.leaf.version() == X509Version::V3, "certificate is not of version 3")?;
        let subject = self.leaf.subject();
        require(
            subject.iter_country().next().is_some()
                && subject.iter_organization().next().is_some()
                && subject.iter_common_name().next().is_some()
                && subject.iter_organizational_unit().any(|it| it.as_slice() == b"Authenticator Attestation"),
            "certificate has the wrong subject",
        )?;
        for extension in self.leaf.extensions() {
            if extension.oid == OID_X509_EXT_BASIC_CONSTRAINTS {
                let constraints = BasicConstraints::from_der(extension.value);
                require(constraints.is_ok_and(|(_, it)| !it.ca), "certificate is a CA")?;
            } else if extension.oid.as_bytes() == AAGUID_EXTENSION {
                require(!extension.critical, "certificate's AAGUID extension is critical")?;
                let expected = der::element(der::OCTET_STRING, &[aaguid]);
                require(extension.value == expected, "certificate is for another AAGUID")?;
            }
        }
        Ok(())
    }

    /// Whether the certificate is valid at `now` and is, or has a path to, one of `anchors`. Revocation is not checked.
    pub(super) fn is_trusted(&self, anchors: &[CertificateDer<'_>], now: i64) -> bool {
        if anchors.iter().any(|anchor| anchor[..] == self.der[..]) {
            return ASN1Time::from_timestamp(now).is_ok_and(|now| self.leaf.validity().is_valid_at(now));
        }
        let (Ok(leaf), Ok(now)) = (EndEntityCert::try_from(&self.der), u64::try_from(now)) else {
            return false;
        };
        let anchors: Vec<_> =
            anchors.iter().filter_map(|it| webpki::anchor_from_trusted_cert(it).ok()).collect();
        // The truststore also holds CAs for TLS. Their server and client certificates must not attest.
        let usage = KeyUsage::required_if_present(ATTESTATION_USAGE);
        let now = UnixTime::since_unix_epoch(Duration::from_secs(now));
        leaf.verify_for_usage(
            webpki::ALL_VERIFICATION_ALGS,
            &anchors,
            &self.intermediates,
            now,
            usage,
            None,
            None,
        )
        .is_ok()
    }
}
