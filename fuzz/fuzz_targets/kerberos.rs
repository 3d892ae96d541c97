//! Fuzzes SPNEGO tokens, tickets, authenticators, keytabs, principals and `krb5.conf`.

#![no_main]

#[path = "../../crates/federation/src/kerberos/keytab.rs"]
mod keytab;
#[path = "../../crates/federation/src/kerberos/krb5_conf.rs"]
mod krb5_conf;
#[path = "../../crates/federation/src/kerberos/principal.rs"]
mod principal;

use std::{path::Path, sync::LazyLock};

use keyraft_crypto::{
    der::{self, INTEGER, OCTET_STRING, SEQUENCE, element},
    kerberos::KerberosKey,
};
use keyraft_federation::kerberos::{KerberosError, KerberosService, SpnegoToken};
use keyraft_model::{Component, UnixMs};
use libfuzzer_sys::fuzz_target;

use self::{keytab::Keytab, principal::KerberosPrincipal};

const REALM: &str = "EXAMPLE.TEST";
const KEYTAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/seeds/kerberos/keytab");
/// The time at which the seeds were recorded.
const NOW: UnixMs = UnixMs::from_secs(1_798_345_904);

static SERVICE: LazyLock<KerberosService> = LazyLock::new(|| {
    let mut provider = Component::default();
    for (name, value) in [("kerberosRealm", REALM), ("serverPrincipal", "*"), ("keyTab", KEYTAB)] {
        provider.config.insert(name.to_owned(), vec![value.to_owned()]);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(KerberosService::load(&provider)).unwrap()
});
/// The service's first key, which the seed `plaintexts` also names as the session key.
static KEY: LazyLock<KerberosKey> =
    LazyLock::new(|| Keytab::parse(&std::fs::read(KEYTAB).unwrap()).unwrap().entries.remove(0).key);

fuzz_target!(|data: &[u8]| {
    accept(data);
    // A ticket and an authenticator are read only behind a valid checksum, so their plaintexts get encrypted.
    if let Some((0x63, _, authenticator)) = der::split(data) {
        accept(&request(&data[..data.len() - authenticator.len()], authenticator));
    }
    let _ = Keytab::parse(data);
    let text = String::from_utf8_lossy(data);
    let _ = krb5_conf::kdcs_in(&text, REALM);
    if let Some(principal) = KerberosPrincipal::parse(&text, REALM) {
        assert_eq!(KerberosPrincipal::parse(&principal.to_string(), "OTHER"), Some(principal));
    }
});

fn accept(token: &[u8]) {
    if let Ok(token) = SpnegoToken::parse(token) {
        let _ = SERVICE.accept(&token, NOW);
    }
}

/// Builds an `AP-REQ` for `HTTP/localhost` that asks for mutual authentication.
fn request(ticket: &[u8], authenticator: &[u8]) -> Vec<u8> {
    let integer = |value: u8| vec![INTEGER, 1, value];
    let string = |text: &str| element(0x1b, &[text.as_bytes()]);
    let encrypted = |usage: u32, plaintext: &[u8]| {
        let cipher = element(OCTET_STRING, &[&KEY.encrypt(usage, plaintext).unwrap()]);
        fields(&[(0, integer(KEY.kind().number())), (2, cipher)])
    };
    let name = fields(&[(0, integer(1)), (1, element(SEQUENCE, &[&string("HTTP"), &string("localhost")]))]);
    let ticket = fields(&[(0, integer(5)), (1, string(REALM)), (2, name), (3, encrypted(2, ticket))]);
    let request = fields(&[
        (0, integer(5)),
        (1, integer(14)),
        (2, vec![der::BIT_STRING, 5, 0, 0x20, 0, 0, 0]),
        (3, element(0x61, &[&ticket])),
        (4, encrypted(11, authenticator)),
    ]);
    element(0x6e, &[&request])
}

fn fields(numbered: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let content: Vec<u8> =
        numbered.iter().flat_map(|(number, field)| element(0xa0 + *number, &[field.as_slice()])).collect();
    element(SEQUENCE, &[&content])
}

/// Stands in for the function that `krb5_conf` imports.
async fn read_file(_: &Path) -> Option<Vec<u8>> {
    None
}
