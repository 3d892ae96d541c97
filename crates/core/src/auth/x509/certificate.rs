//! Reads the fields of a certificate that identify a user or lead to its revocation status.

use keyraft_crypto::digest;
use tokio_rustls::rustls::pki_types::SubjectPublicKeyInfoDer;
use webpki::{ALL_VERIFICATION_ALGS, RawPublicKeyEntity};
use x509_parser::{
    certificate::{X509Certificate, X509CertificateParser},
    nom::Parser as _,
    num_bigint::BigInt,
};

use super::{
    der::{BIT_STRING, CONSTRUCTED, Element, PRIMITIVE, Reader, SEQUENCE, Signed, UTF8_STRING},
    name::Name,
};

const KEY_USAGE: &str = "2.5.29.15";
const ALTERNATIVE_NAMES: &str = "2.5.29.17";
const DISTRIBUTION_POINTS: &str = "2.5.29.31";
const POLICIES: &str = "2.5.29.32";
const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
const AUTHORITY_ACCESS: &str = "1.3.6.1.5.5.7.1.1";
const OCSP_ACCESS: &str = "1.3.6.1.5.5.7.48.1";
const USER_PRINCIPAL_NAME: &str = "1.3.6.1.4.1.311.20.2.3";

/// The tags of general names (RFC 5280 §4.2.1.6).
const EMAIL: u8 = PRIMITIVE + 1;
const URI: u8 = PRIMITIVE + 6;

/// A parsed certificate. A malformed extension reads as one without items, which no check accepts.
#[derive(Debug)]
pub(super) struct Certificate<'a> {
    pub(super) der: &'a [u8],
    fields: X509Certificate<'a>,
}

impl<'a> Certificate<'a> {
    pub(super) fn read(der: &'a [u8]) -> Option<Self> {
        let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
        let (_, fields) = parser.parse(der).ok()?;
        Some(Self { der, fields })
    }

    pub(super) fn subject_der(&self) -> &[u8] {
        self.fields.subject().as_raw()
    }

    pub(super) fn issuer_der(&self) -> &[u8] {
        self.fields.issuer().as_raw()
    }

    pub(super) fn subject(&self) -> Option<Name<'_>> {
        Name::read(self.subject_der())
    }

    pub(super) fn issuer(&self) -> Option<Name<'_>> {
        Name::read(self.issuer_der())
    }

    /// Returns the serial number in two's complement.
    pub(super) fn serial(&self) -> &[u8] {
        self.fields.raw_serial()
    }

    pub(super) fn decimal_serial(&self) -> String {
        BigInt::from_signed_bytes_be(self.serial()).to_string()
    }

    pub(super) fn is_valid_at(&self, now_secs: i64) -> bool {
        let validity = self.fields.validity();
        (validity.not_before.timestamp()..=validity.not_after.timestamp()).contains(&now_secs)
    }

    /// Returns the `SubjectPublicKeyInfo`.
    pub(super) fn key(&self) -> &[u8] {
        self.fields.public_key().raw
    }

    /// Returns the hash by which OCSP names the key (RFC 6960 §4.1.1).
    pub(super) fn key_hash(&self) -> [u8; 20] {
        digest::sha1(&self.fields.public_key().subject_public_key.data)
    }

    /// Whether this certificate's key made a signature, with an algorithm that TLS accepts in a chain.
    pub(super) fn has_signed(&self, signed: &Signed<'_>) -> bool {
        let info = SubjectPublicKeyInfoDer::from(self.key());
        let Ok(key) = RawPublicKeyEntity::try_from(&info) else { return false };
        ALL_VERIFICATION_ALGS.iter().any(|algorithm| {
            *algorithm.signature_alg_id() == *signed.algorithm
                && key.verify_signature(*algorithm, signed.data.encoded, signed.signature).is_ok()
        })
    }

    /// Whether the key usage with this number is allowed; `None` without the extension.
    pub(super) fn has_key_usage(&self, bit: usize) -> Option<bool> {
        let bits = Reader(self.extension(KEY_USAGE)?).take(BIT_STRING).unwrap_or_default();
        Some(bits.get(1 + bit / 8).is_some_and(|byte| byte & (0x80_u8 >> (bit % 8)) != 0))
    }

    pub(super) fn extended_key_usages(&self) -> Vec<String> {
        self.items(EXTENDED_KEY_USAGE).iter().filter_map(|item| Reader(item.encoded).oid()).collect()
    }

    pub(super) fn policies(&self) -> Vec<String> {
        self.items(POLICIES).iter().filter_map(|item| Reader(item.content).oid()).collect()
    }

    /// Returns the first email address among the alternative names.
    pub(super) fn alternative_email(&self) -> Option<String> {
        self.items(ALTERNATIVE_NAMES).iter().find_map(|name| text_of(name, EMAIL))
    }

    /// Returns the user principal name or, as in Keycloak, the last `otherName` with text if there is none.
    pub(super) fn other_name(&self) -> Option<String> {
        let mut found = None;
        for name in self.items(ALTERNATIVE_NAMES).iter().filter(|name| name.tag == CONSTRUCTED) {
            let mut fields = Reader(name.content);
            let oid = fields.oid()?;
            let value = Reader(fields.take(CONSTRUCTED)?).any()?;
            if oid == USER_PRINCIPAL_NAME {
                return text_of(&value, UTF8_STRING);
            }
            found = text_of(&value, UTF8_STRING).or(found);
        }
        found
    }

    /// Returns the general names of all CRL distribution points.
    pub(super) fn distribution_points(&self) -> Vec<Element<'_>> {
        let points = self.items(DISTRIBUTION_POINTS);
        points
            .iter()
            .filter_map(|point| full_names(Reader(point.content).take(CONSTRUCTED)?))
            .flatten()
            .collect()
    }

    pub(super) fn crl_urls(&self) -> Vec<String> {
        self.distribution_points().iter().filter_map(|name| text_of(name, URI)).collect()
    }

    pub(super) fn ocsp_urls(&self) -> Vec<String> {
        let url = |access: &Element<'_>| {
            let mut fields = Reader(access.content);
            fields.oid().filter(|method| method == OCSP_ACCESS)?;
            text_of(&fields.any()?, URI)
        };
        self.items(AUTHORITY_ACCESS).iter().filter_map(url).collect()
    }

    fn extension(&self, oid: &str) -> Option<&[u8]> {
        let mut extensions = self.fields.extensions().iter();
        extensions.find(|extension| extension.oid.to_id_string() == oid).map(|extension| extension.value)
    }

    fn items(&self, oid: &str) -> Vec<Element<'_>> {
        let list = self.extension(oid).and_then(|value| Reader(value).take(SEQUENCE));
        list.and_then(|list| Reader(list).remaining()).unwrap_or_default()
    }
}

/// Returns the general names in a `DistributionPointName` (RFC 5280 §4.2.1.13).
pub(super) fn full_names(name: &[u8]) -> Option<Vec<Element<'_>>> {
    Reader(Reader(name).take(CONSTRUCTED)?).remaining()
}

fn text_of(element: &Element<'_>, tag: u8) -> Option<String> {
    String::from_utf8(element.content.to_vec()).ok().filter(|_| element.tag == tag)
}
