//! A stand-in for a KDC and its client: a keytab, and tokens with the current time.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use jiff::{SignedDuration, Timestamp};
use keyraft_crypto::{
    der::{element, unsigned},
    encoding,
    kerberos::{EncryptionType, KerberosKey},
    random,
};
use keyraft_harness::{
    Child,
    kerberos::{REALM, SERVICE},
};
use serde_json::{Value, json};

const KIND: EncryptionType = EncryptionType::Aes256Sha1;
const SERVICE_NAME: &str = "HTTP/localhost";

pub(super) struct Tickets {
    folder: PathBuf,
    key: [u8; 32],
}

impl Tickets {
    pub(super) fn new() -> Result<Self> {
        let tickets = Self { folder: Child::folder("keytab")?, key: random::bytes() };
        // Two components; then the name type, a timestamp, the key version and the key.
        let names = b"\0\x02\0\x0cEXAMPLE.TEST\0\x04HTTP\0\x09localhost";
        let entry =
            [&names[..], &[0, 0, 0, 1, 0, 0, 0, 0, 1, 0, KIND.number(), 0, 32], &tickets.key].concat();
        let size = u32::try_from(entry.len())?.to_be_bytes();
        std::fs::write(tickets.folder.join("keytab"), [&[5, 2][..], &size, &entry].concat())?;
        Ok(tickets)
    }

    /// The settings of a provider that accepts these tickets.
    pub(super) fn settings(&self) -> Value {
        json!({ "kerberosRealm": REALM, "serverPrincipal": SERVICE, "keyTab": self.folder.join("keytab") })
    }

    /// Returns an `Authorization` header with a new authenticator of `client`.
    pub(super) fn header(&self, client: &str) -> Result<String> {
        self.padded_header(client, 0)
    }

    /// Like [`Tickets::header`], with this many bytes of authorization data in the ticket, as Active Directory adds.
    pub(super) fn padded_header(&self, client: &str, padding: usize) -> Result<String> {
        let (client, realm) = client.split_once('@').unwrap_or((client, REALM));
        let session_key = random::bytes::<32>();
        let flags = element(3, &[&[0; 5]]);
        let part = [
            (0, flags.clone()),
            (1, typed(KIND.number(), &session_key)),
            (2, string(realm)),
            (3, name(client)),
            (4, typed(1, b"")),
            (5, time(0)),
            (7, time(3600)),
            (10, element(0x30, &[&typed(1, &vec![0; padding])])),
        ];
        let part = encrypted(&self.key, 2, &message(3, &part))?;
        let ticket = message(1, &[(0, number(5)), (1, string(REALM)), (2, name(SERVICE_NAME)), (3, part)]);
        let authenticator =
            [(0, number(5)), (1, string(realm)), (2, name(client)), (4, number(0)), (5, time(0))];
        let authenticator = encrypted(&session_key, 11, &message(2, &authenticator))?;
        let request =
            message(14, &[(0, number(5)), (1, number(14)), (2, flags), (3, ticket), (4, authenticator)]);
        let mechanism = element(6, &[&[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 0x01, 0x02, 0x02]]);
        Ok(format!("Negotiate {}", encoding::base64(&element(0x60, &[&mechanism, &[1, 0], &request]))))
    }
}

impl Drop for Tickets {
    fn drop(&mut self) {
        // A folder that stays behind harms nothing.
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

fn sequence(fields: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let fields: Vec<_> = fields.iter().flat_map(|(tag, field)| element(0xa0 + tag, &[field])).collect();
    element(0x30, &[&fields])
}

fn message(tag: u8, fields: &[(u8, Vec<u8>)]) -> Vec<u8> {
    element(0x60 + tag, &[&sequence(fields)])
}

fn number(value: u8) -> Vec<u8> {
    unsigned(&[value])
}

fn string(text: &str) -> Vec<u8> {
    element(0x1b, &[text.as_bytes()])
}

fn typed(kind: u8, bytes: &[u8]) -> Vec<u8> {
    sequence(&[(0, number(kind)), (1, element(4, &[bytes]))])
}

fn name(text: &str) -> Vec<u8> {
    let components: Vec<_> = text.split('/').flat_map(string).collect();
    sequence(&[(0, number(1)), (1, element(0x30, &[&components]))])
}

fn time(secs_from_now: i64) -> Vec<u8> {
    let at = Timestamp::now() + SignedDuration::from_secs(secs_from_now);
    element(0x18, &[at.strftime("%Y%m%d%H%M%SZ").to_string().as_bytes()])
}

fn encrypted(key: &[u8], usage: u32, plaintext: &[u8]) -> Result<Vec<u8>> {
    let cipher = KerberosKey::new(KIND, key).context("a key has 32 bytes")?.encrypt(usage, plaintext)?;
    Ok(sequence(&[(0, number(KIND.number())), (2, element(4, &[&cipher]))]))
}
