use keyraft_harness::Child;
use proptest::{prelude::*, test_runner::RngSeed};
use serde_json::json;

use super::*;
use crate::kerberos::krb5_conf::kdcs_in;

#[test]
fn keytab_skips_deleted_entries_and_other_encryption_types() {
    let versions = |file: &[u8]| -> Vec<_> {
        let entries = Keytab::parse(file).unwrap().entries;
        entries.iter().map(|entry| (entry.key.kind().number(), entry.version)).collect()
    };
    let file = recorded().remove(0);
    assert_eq!(versions(&file), [(17, 2), (18, 3), (19, 4), (20, 5)]);
    let size = i32::from_be_bytes(file[2..6].try_into().unwrap());
    let mut deleted = file.clone();
    let mut rc4 = file.clone();

    deleted[2..6].copy_from_slice(&(-size).to_be_bytes());
    rc4[file.windows(4).position(|window| window == [0, 17, 0, 16]).unwrap() + 1] = 23;

    assert_eq!(versions(&deleted), versions(&file)[1..]);
    assert_eq!(versions(&rc4), versions(&file)[1..]);
}

#[test]
fn server_principal_selects_the_keys() {
    for (name, is_found) in
        [("*", true), ("HTTP/localhost", true), ("http/LOCALHOST", true), ("HTTP/other", false)]
    {
        assert_eq!(KerberosService::new(REALM, name, &recorded()[0]).is_ok(), is_found, "{name}");
    }
}

#[tokio::test]
async fn every_path_that_is_no_keytab_gets_the_same_error() {
    let folder = Child::folder("keytab").unwrap();
    let keytab = recorded().remove(0);
    let large = [keytab.clone(), vec![0; 1024 * 1024]].concat();
    for (name, content) in
        [("good", keytab), ("large", large), ("text", b"secret".to_vec()), ("empty", vec![])]
    {
        tokio::fs::write(folder.join(name), content).await.unwrap();
    }
    assert!(std::process::Command::new("mkfifo").arg(folder.join("pipe")).status().unwrap().success());
    let load = async |name: &str| {
        let settings =
            json!({ "kerberosRealm": REALM, "serverPrincipal": SERVICE, "keyTab": folder.join(name) });
        KerberosService::load(&provider(&settings)).await
    };

    assert!(load("good").await.is_ok());
    for name in ["large", "text", "empty", "pipe", "missing", "."] {
        let error = load(name).await.unwrap_err();
        assert_eq!(error, Misconfigured("keyTab is not a readable keytab of at most 1 MiB"), "{name}");
    }
    tokio::fs::remove_dir_all(&folder).await.unwrap();
}

#[test]
fn principals_with_reserved_characters_are_refused() {
    let long = "a".repeat(255);
    for text in ["", "@R", "a@", "a@b@R", "a//b", "a\\b", "a\0", " a", &long] {
        assert_eq!(KerberosPrincipal::parse(text, REALM), None, "{text:?}");
    }
    assert_eq!(KerberosPrincipal::new(&["alice/admin"], REALM), None);
    assert!(principal("alice/admin").has_instance() && !principal("alice").has_instance());
}

#[test]
fn krb5_conf_gives_only_the_kdcs_of_the_realm() {
    let file = "[libdefaults]\n A.TEST = {\n kdc = no.test\n }\n[realms]\n B.TEST = {\n kdc = b.test\n }\n\
        A.TEST = {\n # kdc = old.test\n kdc = one.test\n names = {\n kdc = no.test\n }\n kdc=tcp/two.test:750\n\
        kdc = https://proxy.test/kdc\n kdc = bad.test:x\n admin_server = no.test\n kdc = [::1]:89\n}\n";

    let found: Vec<_> = kdcs_in(file, "A.TEST").iter().map(ToString::to_string).collect();

    assert_eq!(found, ["one.test port 88", "two.test port 750", "::1 port 89"]);
    assert_eq!(kdcs_in(file, "C.TEST"), []);
    for end in ["\r\n", "\r"] {
        let saved = format!("\u{feff}[realms]{end}A.TEST = {{{end}kdc = one.test{end}}}");
        assert_eq!(kdcs_in(&saved, "A.TEST")[0].host, "one.test");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn damaged_keytab_gains_no_entries(at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let mut file = recorded().remove(0);
        prop_assert!(Keytab::parse(&file[..at.index(file.len())]).is_none_or(|keytab| keytab.entries.len() < 4));
        *at.get_mut(&mut file) = byte;
        prop_assert!(Keytab::parse(&file).is_none_or(|keytab| keytab.entries.len() <= 4));
    }

    #[test]
    fn any_krb5_conf_gives_at_most_four_hosts(lines in "((kdc = )?[a1é:/\\[\\]{}= ]{0,8}\n){0,20}") {
        let kdcs = kdcs_in(&format!("[realms]\nR = {{\n{lines}"), "R");

        prop_assert!(kdcs.len() <= 4 && kdcs.iter().all(|kdc| !kdc.host.is_empty()));
    }
}
