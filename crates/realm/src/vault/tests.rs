#![expect(clippy::disallowed_methods, reason = "the tests serve no requests")]

use std::{fs, os::unix::fs::symlink, path::PathBuf};

use super::{
    KeyResolver::{KeyOnly, RealmFileSeparatorKey, RealmUnderscoreKey},
    *,
};

const ALL: [KeyResolver; 3] = [RealmUnderscoreKey, RealmFileSeparatorKey, KeyOnly];

struct Folder(PathBuf);

impl Folder {
    fn with(files: &[(&str, &str)]) -> Self {
        let folder =
            Self(std::env::temp_dir().join(format!("keyraft-vault-{}", keyraft_crypto::random::uuid())));
        for (name, text) in files {
            let path = folder.0.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        folder
    }

    fn open(&self, resolvers: &[KeyResolver]) -> Vault {
        open(VaultSource::Folder(self.0.clone()), resolvers).unwrap()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn open(source: VaultSource, resolvers: &[KeyResolver]) -> Result<Vault, String> {
    let vault = Vault::default();
    vault.open(VaultSettings { source, resolvers: resolvers.to_vec() }).map(|()| vault)
}

/// The file that `keytool -importpass -alias Shop_Web__App -storepass vault-password` made of `from-keytool`.
fn keystore(password: &str, realms: &[&str]) -> VaultSource {
    let realms = realms.iter().map(|&name| name.to_owned()).collect();
    VaultSource::Keystore { file: "../../tests/fixtures/vault.p12".into(), password: password.into(), realms }
}

fn get(vault: &Vault, realm: &str, key: &str) -> Option<String> {
    vault.resolve(realm, &format!("${{vault.{key}}}")).ok().map(|secret| secret.expose().to_owned())
}

#[test]
fn vault_keys_reach_only_the_entries_of_their_realm() {
    let folder = Folder::with(&[
        ("a_b", "1\n"),
        ("a___b", "2"),
        ("a__x_b__c", "3"),
        ("bank/b_c", "4"),
        ("for__all", "5"),
    ]);
    let vault = folder.open(&ALL);
    for (realm, key, expected) in [
        ("a", "b", Some("1\n")),
        ("a_", "b", Some("2")),
        ("a_x", "b_c", Some("3")),
        ("bank", "b_c", Some("4")),
        ("a", "for_all", Some("5")),
        ("A", "b", None),
        ("a", "_b", None),
        ("x", "a_b", None),
        ("a", "bank/b_c", None),
        ("a", "../bank/b_c", None),
        ("bank", "..", None),
        (".", "a_b", None),
    ] {
        assert_eq!(get(&vault, realm, key).as_deref(), expected, "{realm} {key}");
    }
    assert_eq!(get(&folder.open(&[RealmUnderscoreKey]), "a", "for_all"), None);
}

#[test]
fn no_two_realms_share_the_name_of_a_vault_entry() {
    let mut words = vec![String::new()];
    for index in 0..85 {
        words.extend(['a', 'A', '_', '/'].map(|letter| format!("{}{letter}", words[index])));
    }
    for source in [VaultSource::Folder(PathBuf::new()), keystore("", &["Aa"])] {
        let mut owners = HashMap::new();
        for (realm, key) in
            words[1..].iter().flat_map(|realm| words[1..85].iter().map(move |key| (realm, key)))
        {
            for resolver in ALL {
                let Ok(name) = resolver.name(&source, realm, key) else { continue };
                let owner = (resolver != KeyOnly).then_some(realm);
                assert_eq!(*owners.entry(name).or_insert(owner), owner, "{key}");
            }
        }
    }
}

#[test]
fn unusable_vault_expressions_and_entries_say_why() {
    let folder =
        Folder::with(&[("a_empty", "\n"), ("a_large", &"x".repeat(16_385)), ("a_loop", "${vault.loop}")]);
    fs::write(folder.0.join("a_binary"), [0xff]).unwrap();
    symlink("nothing", folder.0.join("a_link")).unwrap();
    let vault = folder.open(&[RealmUnderscoreKey]);
    for (stored, cause) in [
        ("${vault.x_y}", "${vault.x_y} cannot be resolved: the vault has no such entry (a_x__y)"),
        ("${vault.empty}", "is empty"),
        ("${vault.large}", "16 KiB"),
        ("${vault.loop}", "expression itself"),
        ("${vault.binary}", "UTF-8"),
        ("${vault.link}", "not a file"),
        ("${vault.}", "whole value"),
        (" ${vault.x}", "whole value"),
        ("${vault.x}\n", "whole value"),
    ] {
        let error = vault.resolve("a", stored).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    assert!(Vault::default().resolve("a", "${vault.x}").unwrap_err().reason().contains("no vault"));
    assert!(Vault::default().resolve("a", "${plain}").unwrap().matches("${plain}"));
}

#[test]
fn vault_follows_a_kubernetes_mount_and_forgets_what_is_gone() {
    let folder = Folder::with(&[("..1/a_b", "old"), ("..2/a_b", "new"), ("..2/bank/b", "nested")]);
    let link = |target, name| symlink(target, folder.0.join(name)).unwrap();
    link("..1", "..data");
    link("..data/a_b", "a_b");
    let vault = folder.open(&ALL);
    vault.refresh().unwrap();
    assert_eq!(get(&vault, "a", "b").as_deref(), Some("old"));
    assert_eq!(get(&vault, "..data", "a_b"), None);

    link("..2", "..data_tmp");
    fs::rename(folder.0.join("..data_tmp"), folder.0.join("..data")).unwrap();
    link("..data/bank", "bank");
    vault.refresh().unwrap();
    assert_eq!(["a", "bank"].map(|realm| get(&vault, realm, "b").unwrap()), ["new", "nested"]);

    drop(folder);
    assert!(vault.refresh().is_err());
    assert_eq!(get(&vault, "a", "b"), None);
}

#[test]
fn keystore_vault_belongs_to_one_spelling_of_a_realm() {
    for (listed, owner) in [(&[][..], "shop"), (&["Shop"][..], "Shop")] {
        let vault = open(keystore("vault-password", listed), &[RealmUnderscoreKey]).unwrap();
        for realm in ["shop", "Shop", "SHOP", "bank"] {
            assert_eq!(get(&vault, realm, "WEB_app").as_deref(), (realm == owner).then_some("from-keytool"));
        }
    }
    assert!(open(keystore("wrong", &[]), &ALL).unwrap_err().contains("password"));
}
