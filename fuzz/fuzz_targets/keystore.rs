//! Fuzzes PKCS #12 and JKS keystores, and encrypted PKCS #8 keys.

#![no_main]

use keyraft_crypto::{
    Secret,
    der::{INTEGER, OCTET_STRING},
    keystore::{KeystoreFile, decrypt_pkcs8},
};
use libfuzzer_sys::{Corpus, fuzz_target};

fuzz_target!(|data: &[u8]| -> Corpus {
    if has_many_iterations(data) {
        return Corpus::Reject;
    }
    let password = Secret::new("password");
    let _ = decrypt_pkcs8(data, &password);
    // Without a password the MAC is not checked, so changed contents are read too.
    for store_password in [None, Some(&password)] {
        let Ok(store) = KeystoreFile::open(data, store_password) else { continue };
        let _ = store.trusted_certificates().count();
        for alias in store.aliases() {
            let _ =
                (store.chain(alias), store.private_key(alias, &password), store.secret_key(alias, &password));
        }
    }
    Corpus::Keep
});

/// Whether something like a salt precedes an iteration count above 127, which would spend the run on hashing.
fn has_many_iterations(data: &[u8]) -> bool {
    (0..data.len()).any(|at| match &data[at..] {
        [OCTET_STRING, length @ 0..=127, rest @ ..] => {
            matches!(rest.get(usize::from(*length)..), Some([INTEGER, 2..=4, ..]))
        }
        _ => false,
    })
}
