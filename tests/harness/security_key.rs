//! A WebAuthn authenticator and its browser in software. It shares no code with the server's verifier.

use anyhow::{Context as _, Result};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, RSA_PKCS1_SHA256, RsaKeyPair,
};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ciborium::Value as Cbor;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa};
use serde_json::{Value, json};
use url::Url;
use uuid::Uuid;

/// The flag that announces attested credential data.
const ATTESTED: u8 = 0x40;

/// The algorithm of a [`SecurityKey`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyAlgorithm {
    /// ECDSA with P-256.
    Es256,
    /// RSA with 2048 bits.
    Rs256,
    /// Ed25519.
    EdDsa,
}

/// The inputs of one registration or assertion. Change a field to get a response that must be refused.
#[derive(Debug, Clone)]
pub struct Ceremony {
    /// The challenge, in base64url.
    pub challenge: String,
    /// The origin in the client data.
    pub origin: String,
    /// The RP ID, whose hash is in the authenticator data.
    pub rp_id: String,
    /// The flags of the authenticator data.
    pub flags: u8,
    /// The signature counter, in place of the key's next one.
    pub counter: Option<u32>,
    /// The user handle of an assertion: the user's id. A discoverable credential returns one.
    pub user_handle: Option<String>,
}

impl Ceremony {
    /// The UP flag.
    pub const USER_PRESENT: u8 = 0x01;
    /// The UV flag.
    pub const USER_VERIFIED: u8 = 0x04;
    /// The BE flag.
    pub const BACKUP_ELIGIBLE: u8 = 0x08;
    /// The BS flag.
    pub const BACKED_UP: u8 = 0x10;

    /// Creates the ceremony of a present and verified user on the page at `url`.
    ///
    /// # Errors
    /// `url` is not a URL with a host.
    pub fn new(url: &str, challenge: &str) -> Result<Self> {
        let url = Url::parse(url)?;
        Ok(Self {
            challenge: challenge.to_owned(),
            origin: url.origin().ascii_serialization(),
            rp_id: url.host_str().context("the URL has no host")?.to_owned(),
            flags: Self::USER_PRESENT | Self::USER_VERIFIED,
            counter: None,
            user_handle: None,
        })
    }

    fn client_data(&self, kind: &str) -> String {
        json!({"type": kind, "challenge": self.challenge, "origin": self.origin, "crossOrigin": false})
            .to_string()
    }
}

/// An authenticator with one credential.
#[derive(Debug)]
pub struct SecurityKey {
    /// The credential id.
    pub id: Vec<u8>,
    /// The model.
    pub aaguid: Uuid,
    /// The counter of the last response.
    pub counter: u32,
    pair: Pair,
    /// The attestation key and its certificate. Without them, the attestation format is `none`.
    attestation: Option<(Pair, Vec<u8>)>,
}

#[derive(Debug)]
enum Pair {
    Ecdsa(EcdsaKeyPair),
    Rsa(RsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

impl SecurityKey {
    /// Creates an authenticator with a new credential.
    ///
    /// # Errors
    /// No key could be generated.
    pub fn new(algorithm: KeyAlgorithm) -> Result<Self> {
        let pair = match algorithm {
            KeyAlgorithm::Es256 => Pair::Ecdsa(EcdsaKeyPair::generate(&ECDSA_P256_SHA256_ASN1_SIGNING)?),
            KeyAlgorithm::Rs256 => Pair::Rsa(RsaKeyPair::generate(KeySize::Rsa2048)?),
            KeyAlgorithm::EdDsa => Pair::Ed25519(Ed25519KeyPair::generate()?),
        };
        // The first bytes encode differently in base64 and base64url, so confusing the two always fails.
        let id = [&[0xfb, 0xff, 0xfe][..], Uuid::new_v4().as_bytes()].concat();
        Ok(Self { id, aaguid: Uuid::new_v4(), counter: 0, pair, attestation: None })
    }

    /// Makes registrations carry `packed` attestation, and returns the new manufacturer's CA certificate as PEM.
    ///
    /// # Errors
    /// No key could be generated.
    pub fn certify(&mut self) -> Result<String> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(params, rcgen::KeyPair::generate()?)?;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::ExplicitNoCa;
        params.distinguished_name.push(DnType::CountryName, "SE");
        params.distinguished_name.push(DnType::OrganizationName, "Example");
        params.distinguished_name.push(DnType::OrganizationalUnitName, "Authenticator Attestation");
        let key = rcgen::KeyPair::generate()?;
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, key.serialized_der())?;
        self.attestation = Some((Pair::Ecdsa(pair), params.signed_by(&key, &authority)?.der().to_vec()));
        Ok(authority.pem())
    }

    /// Returns the credential id in base64url, as pages and forms have it.
    pub fn credential_id(&self) -> String {
        URL_SAFE_NO_PAD.encode(&self.id)
    }

    /// Registers the credential, and returns the fields of Keycloak's `register` form.
    ///
    /// # Errors
    /// Signing failed.
    pub fn register(&mut self, ceremony: &Ceremony, label: &str) -> Result<Vec<(&'static str, String)>> {
        let client_data = ceremony.client_data("webauthn.create");
        let mut data = self.authenticator_data(ceremony, ATTESTED);
        data.extend(self.aaguid.as_bytes());
        data.extend(u16::try_from(self.id.len())?.to_be_bytes());
        data.extend(&self.id);
        data.extend(self.pair.cose_key()?);
        let (format, statement) = match &self.attestation {
            None => ("none", Vec::new()),
            Some((pair, certificate)) => {
                let signature = pair.sign(&data, &client_data)?;
                let x5c = Cbor::Array(vec![certificate[..].into()]);
                (
                    "packed",
                    vec![("alg".into(), (-7).into()), ("sig".into(), signature.into()), ("x5c".into(), x5c)],
                )
            }
        };
        let object = encode(vec![
            ("fmt".into(), format.into()),
            ("attStmt".into(), Cbor::Map(statement)),
            ("authData".into(), data.into()),
        ])?;
        Ok(vec![
            ("clientDataJSON", URL_SAFE_NO_PAD.encode(client_data)),
            ("attestationObject", URL_SAFE_NO_PAD.encode(object)),
            ("publicKeyCredentialId", self.credential_id()),
            ("authenticatorLabel", label.to_owned()),
            ("transports", "usb".to_owned()),
            ("authenticatorAttachment", "cross-platform".to_owned()),
            ("error", String::new()),
        ])
    }

    /// Signs an assertion, and returns the fields of Keycloak's `webauth` form.
    ///
    /// # Errors
    /// Signing failed.
    pub fn authenticate(&mut self, ceremony: &Ceremony) -> Result<Vec<(&'static str, String)>> {
        let client_data = ceremony.client_data("webauthn.get");
        let data = self.authenticator_data(ceremony, 0);
        let signature = self.pair.sign(&data, &client_data)?;
        Ok(vec![
            ("clientDataJSON", URL_SAFE_NO_PAD.encode(client_data)),
            ("authenticatorData", URL_SAFE_NO_PAD.encode(data)),
            ("signature", URL_SAFE_NO_PAD.encode(signature)),
            ("credentialId", self.credential_id()),
            ("userHandle", URL_SAFE_NO_PAD.encode(ceremony.user_handle.as_deref().unwrap_or_default())),
            ("error", String::new()),
        ])
    }

    /// Returns the credential as Keycloak exports it. `kind` is `webauthn` or `webauthn-passwordless`.
    ///
    /// # Errors
    /// The key could not be encoded.
    pub fn representation(&self, kind: &str, label: &str) -> Result<Value> {
        let data = json!({
            "aaguid": self.aaguid.to_string(),
            "credentialId": STANDARD.encode(&self.id),
            "counter": self.counter,
            "credentialPublicKey": URL_SAFE_NO_PAD.encode(self.pair.cose_key()?),
            "attestationStatementFormat": "none",
            "transports": ["usb"],
        });
        Ok(json!({"type": kind, "userLabel": label, "secretData": "{}", "credentialData": data.to_string()}))
    }

    fn authenticator_data(&mut self, ceremony: &Ceremony, more_flags: u8) -> Vec<u8> {
        if ceremony.counter.is_none() {
            self.counter += 1;
        }
        let counter = ceremony.counter.unwrap_or(self.counter).to_be_bytes();
        [digest(&SHA256, ceremony.rp_id.as_bytes()).as_ref(), &[ceremony.flags | more_flags], &counter]
            .concat()
    }
}

impl Pair {
    fn cose_key(&self) -> Result<Vec<u8>> {
        let values: Vec<Cbor> = match self {
            Self::Ecdsa(pair) => {
                let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
                vec![2.into(), (-7).into(), 1.into(), x.into(), y.into()]
            }
            Self::Rsa(pair) => {
                let n = pair.public_key().modulus();
                let e = pair.public_key().exponent();
                let n = n.big_endian_without_leading_zero();
                let e = e.big_endian_without_leading_zero();
                vec![3.into(), (-257).into(), n.into(), e.into()]
            }
            Self::Ed25519(pair) => {
                vec![1.into(), (-8).into(), 6.into(), Cbor::Bytes(pair.public_key().as_ref().to_vec())]
            }
        };
        encode([1, 3, -1, -2, -3].map(Cbor::from).into_iter().zip(values).collect())
    }

    fn sign(&self, authenticator_data: &[u8], client_data: &str) -> Result<Vec<u8>> {
        let message = [authenticator_data, digest(&SHA256, client_data.as_bytes()).as_ref()].concat();
        Ok(match self {
            Self::Ecdsa(pair) => pair.sign(&SystemRandom::new(), &message)?.as_ref().to_vec(),
            Self::Ed25519(pair) => pair.sign(&message).as_ref().to_vec(),
            Self::Rsa(pair) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), &message, &mut signature)?;
                signature
            }
        })
    }
}

fn encode(entries: Vec<(Cbor, Cbor)>) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    ciborium::into_writer(&Cbor::Map(entries), &mut bytes)?;
    Ok(bytes)
}
