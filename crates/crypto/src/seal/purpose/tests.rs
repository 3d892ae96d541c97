//! Pins the released labels and formats. Never update a row: stored values and other nodes depend on it.

use serde::Deserialize;

use super::*;
use crate::seal::{DataKey, MasterKeys};

const RELEASED: &[(KeyPurpose, &str, Format)] = &[
    (KeyPurpose::AdminConsole, "admin console", Text(Json)),
    (KeyPurpose::BrokerIdToken, "broker session", Text(Raw)),
    (KeyPurpose::BrokerTokens, "broker token", Text(Json)),
    (KeyPurpose::CibaPing, "ciba ping", Text(Json)),
    (KeyPurpose::CibaTicket, "ciba auth_req_id", Text(Json)),
    (KeyPurpose::DiskCache, "copies", Binary(Json)),
    (KeyPurpose::ForwardAuth, "forward authentication", Text(Json)),
    (KeyPurpose::Login, "login", Binary(Postcard)),
    (KeyPurpose::LogoutConfirmation, "sign-out", Text(Postcard)),
    (KeyPurpose::LogoutRecord, "logout record", Binary(Json)),
    (KeyPurpose::SamlArtifact, "saml artifact", Binary(Postcard)),
    (KeyPurpose::SignInLink, "sign-in-link", Binary(Json)),
    (KeyPurpose::Store, "store", Text(Raw)),
    (KeyPurpose::TestRedirectUri, "test redirect URI", Binary(Raw)),
    (KeyPurpose::TestSignIn, "test sign-in", Binary(Json)),
    (KeyPurpose::UpstreamLogout, "upstream sign-out", Text(Postcard)),
    (KeyPurpose::BackupChecksum, "backup", HashOnly),
    (KeyPurpose::DecoyPassword, "decoy", HashOnly),
    (KeyPurpose::EmailChallenge, "email-challenge", HashOnly),
    (KeyPurpose::KnownDevice, "known-device", HashOnly),
    (KeyPurpose::MigratedUser, "migrated-user", HashOnly),
    (KeyPurpose::RecoveryCodes, "recovery-codes", HashOnly),
    (KeyPurpose::SmsCounter, "sms-counter", HashOnly),
];

const CONTEXT: &str = "realm";
const AAD: &[u8] = b"place";

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Sample {
    name: String,
    count: u16,
}

fn sample() -> Sample {
    Sample { name: "ab".to_owned(), count: 300 }
}

fn root_key() -> DataKey {
    DataKey::from_bytes([7; 32])
}

fn keys(purpose: KeyPurpose) -> PurposeKeys {
    DataKeys::new(vec![root_key()]).unwrap().derive(purpose, CONTEXT)
}

#[test]
fn every_purpose_is_pinned() {
    let pinned: Vec<_> = RELEASED.iter().map(|(purpose, ..)| *purpose).collect();

    assert_eq!(pinned, KeyPurpose::ALL);
}

#[test]
fn derivation_of_subkeys_never_changes() {
    let master = MasterKeys::parse(["07".repeat(32).as_str()]).unwrap();

    assert_eq!(root_key().derive(KeyPurpose::Login, CONTEXT).id(), "HU54A_GA8L3V");
    assert_eq!(
        encoding::hex(&master.cluster_ca_seeds("main")[0]),
        "2e05fefee0e5b6ed77045c1830f3abc6a69c09f54a90eb52df9226d379a27bf3"
    );
}

#[test]
fn each_purpose_keeps_its_released_label_and_format() {
    for &(purpose, label, format) in RELEASED {
        let keys = keys(purpose);
        let released_key = root_key().subkey(label, CONTEXT);
        assert_eq!(keys.keyed_hash(b"data"), released_key.keyed_hash(b"data"), "{purpose:?}");
        assert_eq!(purpose.format(), format, "{purpose:?}");

        let (Text(value_encoding) | Binary(value_encoding)) = format else { continue };
        let plaintext: &[u8] = match value_encoding {
            Json => br#"{"name":"ab","count":300}"#,
            Postcard => b"\x02ab\xac\x02",
            Raw => b"raw",
        };

        // A released node opens what this one seals.
        let sealed =
            if value_encoding == Raw { keys.seal_raw(AAD, plaintext) } else { keys.seal(AAD, &sample()) };
        let opened = match format {
            Text(_) => released_key.open(AAD, &sealed),
            _ => released_key.open_bytes(AAD, &encoding::from_base64url(&sealed).unwrap()),
        };
        assert_eq!(opened.unwrap(), plaintext, "{purpose:?}");

        // This node opens what a released one sealed.
        let released = match format {
            Text(_) => released_key.seal(AAD, plaintext),
            _ => encoding::base64url(&released_key.seal_bytes(AAD, plaintext)),
        };
        assert_eq!(keys.open_raw(AAD, &released).unwrap(), plaintext, "{purpose:?}");
        if value_encoding != Raw {
            assert_eq!(keys.open::<Sample>(AAD, &released).unwrap(), sample(), "{purpose:?}");
        }
    }
}

#[test]
fn binary_form_is_the_string_form_without_base64url() {
    for purpose in [KeyPurpose::LogoutRecord, KeyPurpose::SamlArtifact] {
        let keys = keys(purpose);
        let as_string = encoding::base64url(&keys.seal_binary(AAD, &sample()));
        let as_bytes = encoding::from_base64url(&keys.seal(AAD, &sample())).unwrap();

        assert_eq!(keys.open::<Sample>(AAD, &as_string).unwrap(), sample());
        assert_eq!(keys.open_binary::<Sample>(AAD, &as_bytes).unwrap(), sample());
    }
}

#[test]
fn value_sealed_for_one_purpose_opens_for_no_other() {
    for &sealed_for in KeyPurpose::ALL {
        let text = keys(sealed_for).seal_raw(AAD, b"state");
        let binary = keys(sealed_for).seal_raw_binary(AAD, b"state");

        for &opened_for in KeyPurpose::ALL {
            let keys = keys(opened_for);
            let opens = [keys.open_raw(AAD, &text).is_ok(), keys.open_raw_binary(AAD, &binary).is_ok()];
            assert_eq!(opens, [sealed_for == opened_for; 2], "{sealed_for:?} as {opened_for:?}");
        }
    }
}

#[test]
fn value_of_another_type_is_refused_without_being_quoted() {
    let keys = keys(KeyPurpose::CibaPing);
    let sealed = keys.seal(AAD, &"s3cret");

    let error = keys.open::<Sample>(AAD, &sealed).unwrap_err();

    assert!(matches!(error, Error::SealUndecodable), "{error:?}");
}
