use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{
    OaepHash::{Sha1, Sha224, Sha256, Sha384, Sha512},
    decrypt,
};

fn vector(name: &str) -> Vec<u8> {
    let mut lines = include_str!("vectors.txt").lines().filter_map(|line| line.split_once(' '));
    STANDARD.decode(lines.find(|(key, _)| *key == name).unwrap().1).unwrap()
}

#[test]
fn ciphertexts_of_openssl_open_only_with_their_hashes_and_label() {
    let key = vector("rsa");
    for (name, digest, mask, label) in [
        ("sha256-sha1-", Sha256, Sha1, ""),
        ("sha1-sha256-", Sha1, Sha256, ""),
        ("sha512-sha224-", Sha512, Sha224, ""),
        ("sha384-sha512-label", Sha384, Sha512, "label"),
    ] {
        let open = |digest, mask, label: &str| decrypt(&key, digest, mask, label.as_bytes(), &vector(name));

        assert_eq!(open(digest, mask, label).unwrap().as_slice(), b"content key", "{name}");
        assert_eq!(open(digest, digest, label), None, "{name}");
        assert_eq!(open(mask, mask, label), None, "{name}");
        assert_eq!(open(digest, mask, "other"), None, "{name}");
    }
}

#[test]
fn other_keys_and_damaged_ciphertexts_are_refused() {
    let key = vector("rsa");
    let good = vector("sha256-sha1-");
    let mut changed = good.clone();
    changed[100] ^= 1;
    for bad in [&[][..], &good[..1], &good[..255], &[&good[..], &[0]].concat(), &[0xff; 256], &changed] {
        assert_eq!(decrypt(&key, Sha256, Sha1, &[], bad), None);
    }
    for bad in [&[][..], &key[..600], &vector("ec")] {
        assert_eq!(decrypt(bad, Sha256, Sha1, &[], &good), None);
    }
}
