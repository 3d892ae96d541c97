use proptest::prelude::*;

use super::{EncryptionType as E, *};
use crate::encoding::{from_hex, hex};

fn key(kind: E, text: &str) -> KerberosKey {
    KerberosKey::new(kind, &from_hex(text).unwrap()).unwrap()
}

fn of_password(kind: E, password: &str, salt: &[u8], iterations: u32) -> String {
    hex(&KerberosKey::from_password(kind, &password.into(), salt, iterations).unwrap().bytes)
}

#[test]
fn n_fold_matches_rfc_3961_appendix_a() {
    for (input, folded) in [
        ("012345", "be072631276b1955"),
        ("password", "78a07b6caf85fa"),
        ("Rough Consensus, and Running Code", "bb6ed30870b7f0e0"),
        ("password", "59e4a8ca7c0385c3c37b3f6d2000247cb6e6bd5b3e"),
        ("MASSACHVSETTS INSTITVTE OF TECHNOLOGY", "db3b0d8f0b061e603282b308a50841229ad798fab9540c1b"),
        ("Q", "518a54a215a8452a518a54a215a8452a518a54a215"),
        ("ba", "fb25d531ae8974499f52fd92ea9857c4ba24cf297e"),
        ("kerberos", "6b65726265726f73"),
        ("kerberos", "6b65726265726f737b9b5b2b93132b93"),
        ("kerberos", "6b65726265726f737b9b5b2b93132b935c9bdcdad95c9899c4cae4dee6d6cae4"),
    ] {
        assert_eq!(hex(&n_fold(input.as_bytes(), folded.len() / 2)), folded, "{input}");
    }
}

#[test]
fn ciphertext_stealing_matches_rfc_3962_appendix_b() {
    let key = b"chicken teriyaki";
    let text = b"I would like the General Gau's Chicken, please, and wonton soup.";
    for expected in [
        "c6353568f2bf8cb4d8a580362da7ff7f97",
        "fc00783e0efdb2c1d445d4c8eff7ed2297687268d6ecccc0c07b25e25ecfe5",
        "39312523a78662d5be7fcbcc98ebf5a897687268d6ecccc0c07b25e25ecfe584",
        "97687268d6ecccc0c07b25e25ecfe584b3fffd940c16a18c1b5549d2f838029e39312523a78662d5be7fcbcc98ebf5",
        "97687268d6ecccc0c07b25e25ecfe5849dad8bbb96c4cdc03bc103e1a194bbd839312523a78662d5be7fcbcc98ebf5a8",
        "97687268d6ecccc0c07b25e25ecfe58439312523a78662d5be7fcbcc98ebf5a8\
         4807efe836ee89a526730dbc2f7bc8409dad8bbb96c4cdc03bc103e1a194bbd8",
    ] {
        let plaintext = &text[..expected.len() / 2];

        assert_eq!(hex(&cts::encrypt(key, plaintext).unwrap()), expected);
        assert_eq!(*cts::decrypt(key, &from_hex(expected).unwrap()).unwrap(), plaintext);
    }
}

#[test]
fn password_keys_match_rfc_3962_appendix_b() {
    let long = "X".repeat(65);
    for (password, salt, iterations, aes128, aes256) in [
        (
            "password",
            "ATHENA.MIT.EDUraeburn",
            1,
            "42263c6e89f4fc28b8df68ee09799f15",
            "fe697b52bc0d3ce14432ba036a92e65bbb52280990a2fa27883998d72af30161",
        ),
        (
            "password",
            "ATHENA.MIT.EDUraeburn",
            1200,
            "4c01cd46d632d01e6dbe230a01ed642a",
            "55a6ac740ad17b4846941051e1e8b0a7548d93b0ab30a8bc3ff16280382b8c2a",
        ),
        (
            long.as_str(),
            "pass phrase exceeds block size",
            1200,
            "cb8005dc5f90179a7f02104c0018751d",
            "d78c5c9cb872a8c9dad4697f0bb5b2d21496c82beb2caeda2112fceea057401b",
        ),
        (
            "\u{1d11e}",
            "EXAMPLE.COMpianist",
            50,
            "f149c1f2e154a73452d43e7fe62a56e5",
            "4b6d9839f84406df1f09cc166db4b83c571848b784a3d6bdc346589a3e393f9e",
        ),
    ] {
        assert_eq!(of_password(E::Aes128Sha1, password, salt.as_bytes(), iterations), aes128);
        assert_eq!(of_password(E::Aes256Sha1, password, salt.as_bytes(), iterations), aes256);
    }
}

#[test]
fn password_keys_match_rfc_8009_appendix_a() {
    let mut salt = from_hex("10df9dd783e5bc8acea1730e74355f61").unwrap();
    salt.extend(b"ATHENA.MIT.EDUraeburn");

    assert_eq!(of_password(E::Aes128Sha256, "password", &salt, 32_768), "089bca48b105ea6ea77ca5d2f39dc5e7");
    assert_eq!(
        of_password(E::Aes256Sha384, "password", &salt, 32_768),
        "45bd806dbf6a833a9cffc1c94589a222367a79bc21c413718906e9f578a78467"
    );
}

#[test]
fn encryption_matches_rfc_8009_appendix_a() {
    let aes128 = key(E::Aes128Sha256, "3705d96080c17728a0e800eab6e0d23c");
    let aes256 = key(E::Aes256Sha384, "6d404d37faf79f9df0d33568d320669800eb4836472ea8a026d16b7182460c52");
    for (key, length, confounder, expected) in [
        (
            &aes128,
            0,
            "7e5895eaf2672435bad817f545a37148",
            "ef85fb890bb8472f4dab20394dca781dad877eda39d50c870c0d5a0a8e48c718",
        ),
        (
            &aes128,
            6,
            "7bca285e2fd4130fb55b1a5c83bc5b24",
            "84d7f30754ed987bab0bf3506beb09cfb55402cef7e6877ce99e247e52d16ed4421dfdf8976c",
        ),
        (
            &aes128,
            21,
            "a7a4e29a4728ce10664fb64e49ad3fac",
            "720f73b18d9859cd6ccb4346115cd336c70f58edc0c4437c5573544c31c813bce1e6d072c186b39a413c2f92ca9b8334a287ffcbfc",
        ),
        (
            &aes256,
            0,
            "f764e9fa15c276478b2c7d0c4e5f58e4",
            "41f53fa5bfe7026d91faf9be959195a058707273a96a40f0a01960621ac612748b9bbfbe7eb4ce3c",
        ),
        (
            &aes256,
            6,
            "b80d3251c1f6471494256ffe712d0b9a",
            "4ed7b37c2bcac8f74f23c1cf07e62bc7b75fb3f637b9f559c7f664f69eab7b6092237526ea0d1f61cb20d69d10f2",
        ),
        (
            &aes256,
            16,
            "53bf8a0d105265d4e276428624ce5e63",
            "bc47ffec7998eb91e8115cf8d19dac4bbbe2e163e87dd37f49beca92027764f6\
             8cf51f14d798c2273f35df574d1f932e40c4ff255b36a266",
        ),
    ] {
        let plaintext: Vec<u8> = (0..length).collect();
        let confounder = from_hex(confounder).unwrap().try_into().unwrap();

        assert_eq!(hex(&key.encrypt_with(2, confounder, &plaintext).unwrap()), expected);
        assert_eq!(*key.decrypt(2, &from_hex(expected).unwrap()).unwrap(), plaintext);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn only_an_unchanged_message_decrypts_for_its_usage(
        kind in prop::sample::select(E::ALL.to_vec()),
        plaintext in prop::collection::vec(any::<u8>(), 0..80),
        at in any::<prop::sample::Index>(),
    ) {
        let key = KerberosKey::new(kind, &[7; 32][..kind.key_len()]).unwrap();
        let mut message = key.encrypt(11, &plaintext).unwrap();
        let at = at.index(message.len());

        prop_assert_eq!(&*key.decrypt(11, &message).unwrap(), &plaintext);
        prop_assert!(key.decrypt(12, &message).is_none());
        prop_assert!(key.decrypt(11, &message[..at]).is_none());
        message[at] ^= 1;
        prop_assert!(key.decrypt(11, &message).is_none());
    }
}
