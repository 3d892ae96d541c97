//! Reads and writes a credential's public key as a `COSE_Key` (RFC 9052 §7).

use aws_lc_rs::signature::ParsedPublicKey;
use ciborium::Value;

use super::cbor::Map;
use super::{CoseAlgorithm, Error};
use crate::keys::{Curve, PublicKey};

const KEY_TYPE: i64 = 1;
const ALGORITHM: i64 = 3;

const OKP: i64 = 1;
const EC2: i64 = 2;
const RSA: i64 = 3;

const ED25519: i64 = 6;

/// A valid public key with the one algorithm that it is used with.
pub(super) struct CoseKey {
    pub(super) algorithm: CoseAlgorithm,
    pub(super) public: PublicKey,
    parsed: ParsedPublicKey,
}

impl CoseKey {
    /// Reads a key. The labels -1, -2 and -3 are `crv`, `x` and `y`; in an RSA key, -1 and -2 are `n` and `e`.
    pub(super) fn from_map(map: &Map) -> Result<Self, Error> {
        const INCOMPLETE: Error = Error::KeyUnusable("missing or invalid parameter");
        let algorithm = CoseAlgorithm::from_cose_id(map.integer(ALGORITHM).ok_or(INCOMPLETE)?)?;
        let bytes = |label: i64| map.bytes(label).ok_or(INCOMPLETE);
        let public = match (map.integer(KEY_TYPE), map.integer(-1)) {
            (Some(OKP), Some(ED25519)) => PublicKey::from_ed25519(bytes(-2)?).map_err(|_| INCOMPLETE)?,
            (Some(EC2), Some(id)) => {
                let curve = Curve::ALL.into_iter().find(|curve| curve_id(*curve) == id).ok_or(INCOMPLETE)?;
                let x = bytes(-2)?.to_vec();
                let y = bytes(-3)?.to_vec();
                if x.len() != curve.coordinate_len() || y.len() != curve.coordinate_len() {
                    return Err(INCOMPLETE);
                }
                PublicKey::Ec { curve, x, y }
            }
            (Some(RSA), _) => PublicKey::rsa(bytes(-1)?, bytes(-2)?),
            _ => return Err(Error::KeyUnusable("unknown key type or curve")),
        };
        Ok(Self { algorithm, parsed: algorithm.parse_key(&public)?, public })
    }

    /// Reads a stored key. A general-purpose CBOR writer may have turned its labels into strings, such as `"-1"`.
    pub(super) fn from_stored(bytes: &[u8]) -> Result<Self, Error> {
        let mut map = Map::parse(bytes)?;
        for (label, _) in &mut map.0 {
            if let Some(number) = label.as_text().and_then(|text| text.parse::<i64>().ok()) {
                *label = number.into();
            }
        }
        Self::from_map(&map)
    }

    /// Encodes the key byte for byte as Keycloak does, without any optional parameter that the authenticator added.
    pub(super) fn to_bytes(&self) -> Result<Vec<u8>, Error> {
        let number = |label: i64, value: i64| (Value::from(label), Value::from(value));
        let string = |label: i64, value: &[u8]| (Value::from(label), Value::from(value));
        let algorithm = number(ALGORITHM, self.algorithm.cose_id());
        let entries = match &self.public {
            PublicKey::Ed25519 { x } => {
                vec![number(KEY_TYPE, OKP), algorithm, number(-1, ED25519), string(-2, x)]
            }
            PublicKey::Ec { curve, x, y } => {
                vec![
                    number(KEY_TYPE, EC2),
                    algorithm,
                    number(-1, curve_id(*curve)),
                    string(-2, x),
                    string(-3, y),
                ]
            }
            PublicKey::Rsa { n, e } => vec![string(-2, e), string(-1, n), number(KEY_TYPE, RSA), algorithm],
        };
        let mut bytes = Vec::new();
        ciborium::into_writer(&Value::Map(entries), &mut bytes)
            .map_err(|_| Error::KeyUnusable("cannot be encoded"))?;
        Ok(bytes)
    }

    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        self.parsed.verify_sig(message, signature).is_ok()
    }
}

fn curve_id(curve: Curve) -> i64 {
    match curve {
        Curve::P256 => 1,
        Curve::P384 => 2,
        Curve::P521 => 3,
    }
}
