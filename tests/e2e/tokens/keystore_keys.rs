//! Realm keys from keystores that Java's `keytool` wrote.

mod uploads;

use std::{fs, os::unix::fs::symlink, path::Path};

use anyhow::{Context as _, Result};
use http::Method;
use jsonwebtoken::{DecodingKey, Validation, decode, decode_header, jwk::Jwk};
use keyraft_harness::{Child, Keyraft, Realm, folder};
use serde_json::{Value, json};

use crate::{
    console::{Console, administrator},
    in_process,
    support::shop::{Reply, Shop, reply},
};

const PKCS12: &[u8] = include_bytes!("../../fixtures/realm-keys/keys.p12");
const JKS: &[u8] = include_bytes!("../../fixtures/realm-keys/keys.jks");
/// The key ID that `make.sh` printed.
const RSA_KID: &str = "J64mVm_uucfglK5ebSe2ewHQQOhgZEUdOvh_MBDGDGI";
const KEY_PROVIDER: &str = "org.keycloak.keys.KeyProvider";
/// The realm whose folder in `fixtures` has the keystores.
const REALM: &str = "realm-keys";

async fn server(keystores: &Path) -> Result<Keyraft> {
    in_process(&[&format!("--keystores-path={}", keystores.display())]).await
}

fn provider(settings: &[(&str, &str)]) -> Value {
    let mut config = json!({"keystore": ["keys.p12"], "keystorePassword": ["store-secret"], "keyAlias": ["rsa"],
        "keyPassword": ["store-secret"], "priority": ["200"]});
    for (name, value) in settings {
        config[*name] = json!([value]);
    }
    json!({"name": "file", "providerId": "java-keystore", "config": config})
}

async fn add(realm: &Realm<'_>, settings: &[(&str, &str)]) -> Result<String> {
    let mut body = provider(settings);
    body["providerType"] = json!(KEY_PROVIDER);
    realm.create("/components", body).await
}

/// The status and body with which a provider is refused.
async fn refusal(realm: &Realm<'_>, settings: &[(&str, &str)]) -> Result<String> {
    let error = add(realm, settings).await.err().with_context(|| format!("{settings:?} was accepted"))?;
    let answer = error.to_string().lines().next().unwrap_or_default().to_owned();
    assert!(answer.contains("400 Bad Request"), "{answer}");
    Ok(answer)
}

fn find(set: &Value, field: &str, value: &str) -> Value {
    set["keys"].as_array().into_iter().flatten().find(|key| key[field] == value).cloned().unwrap_or_default()
}

async fn keys(realm: &Realm<'_>) -> Result<Value> {
    realm.keyraft().read(&realm.path("/keys")).await
}

async fn published(realm: &Realm<'_>, kid: &str) -> Result<Value> {
    let Reply { body, .. } = reply(realm.keyraft().http().get(realm.endpoint("certs"))).await?;
    Ok(find(&body, "kid", kid))
}

#[crate::ci_test]
async fn keystore_keys_of_every_algorithm_are_listed_and_sign() -> Result<()> {
    let keyraft = server(&folder().join("fixtures")).await?;
    let realm = keyraft.realm(REALM, json!({})).await?;
    for (alias, used, certificates, algorithms) in [
        ("rsa", "SIG", 2, "RS256 RS384 RS512 PS256 PS384 PS512"),
        ("RSA", "ENC", 2, "RSA1_5 RSA-OAEP RSA-OAEP-256"),
        ("p256", "SIG", 1, "ES256"),
        ("p384", "SIG", 1, "ES384"),
        ("p521", "SIG", 1, "ES512"),
        ("p256", "ENC", 1, "ECDH-ES ECDH-ES+A128KW ECDH-ES+A192KW ECDH-ES+A256KW"),
        ("ed25519", "SIG", 0, "EdDSA"),
        ("hmac", "SIG", 0, "HS256 HS384 HS512"),
        ("aes", "ENC", 0, "AES"),
    ] {
        for name in algorithms.split(' ') {
            add(&realm, &[("keyAlias", alias), ("algorithm", name), ("kid", name)]).await?;
            let key = find(&keys(&realm).await?, "kid", name);
            let jwk = published(&realm, name).await?;
            assert!(key["algorithm"] == name && key["use"] == used, "{name}: {key}");
            assert_eq!([jwk.is_null(), key["certificate"].is_null()], [key["type"] == "OCT"; 2], "{name}");
            assert_eq!(jwk["x5c"].as_array().map_or(0, Vec::len), certificates, "{name}");
        }
    }
    let shop = Shop::open_with(&realm, "shop", json!({"serviceAccountsEnabled": true})).await?;
    for name in ["RS256", "PS384", "ES256", "EdDSA"] {
        realm.change(json!({"defaultSignatureAlgorithm": name})).await?;
        let tokens = shop.token(&[("grant_type", "client_credentials")]).await?;
        let token = tokens.text("access_token")?;
        assert_eq!(decode_header(token)?.kid.as_deref(), Some(name));
        let jwk: Jwk = serde_json::from_value(published(&realm, name).await?)?;
        let mut validation = Validation::new(name.parse()?);
        validation.validate_aud = false;
        decode::<Value>(token, &DecodingKey::from_jwk(&jwk)?, &validation)?;
    }
    Ok(())
}

#[crate::ci_test]
async fn keystore_settings_that_do_not_fit_the_file_are_refused() -> Result<()> {
    let keyraft = server(&folder().join("fixtures")).await?;
    let realm = keyraft.realm(REALM, json!({})).await?;
    for (setting, expected) in [
        (("keyPassword", ""), "'Key Password' is required"),
        (("keyPassword", "wrong"), "The key password is wrong"),
        (("keystorePassword", "wrong"), "The keystore password is wrong"),
        (("keystorePassword", "${vault.absent}"), "vault"),
        (("keystoreType", "BCFKS"), "Only JKS and PKCS12"),
        (("keyAlias", "absent"), "Alias absent does not exists in the keystore."),
        (("keyAlias", "hmac"), "Invalid RS256 key for alias hmac."),
        (("keyAlias", "p256"), "Invalid RS256 key for alias p256."),
        (("keyAlias", "expired"), "Certificate error on server."),
        (("algorithm", "HS256"), "Invalid HS256 key for alias rsa."),
        (("algorithm", "ECDH-ES"), "Invalid ECDH-ES key for alias rsa."),
        (("algorithm", "none"), "Keys for algorithm none are not supported."),
        (("keyUse", "other"), "Invalid use other for algorithm RS256."),
    ] {
        let answer = refusal(&realm, &[setting]).await?;
        assert!(answer.contains(expected), "{setting:?}: {answer}");
    }
    let without_folder = in_process(&[]).await?;
    let realm = without_folder.realm(REALM, json!({})).await?;
    assert!(refusal(&realm, &[]).await?.contains("KEYRAFT_KEYSTORES_PATH"));
    Ok(())
}

#[crate::ci_test]
async fn keystore_import_keeps_key_ids_and_reports_what_does_not_sign() -> Result<()> {
    let keyraft = server(&folder().join("fixtures")).await?;
    let providers = [
        provider(&[]),
        provider(&[
            ("keystore", "keys.jks"),
            ("keyPassword", "key-secret"),
            ("keyUse", "enc"),
            ("kid", "kept"),
        ]),
        provider(&[("keyAlias", "expired"), ("kid", "old"), ("priority", "300")]),
        provider(&[("keystore", "absent.p12")]),
    ];
    let realm = keyraft.realm(REALM, json!({"components": {KEY_PROVIDER: providers}})).await?;

    let keys = keys(&realm).await?;
    assert!(keys["active"]["RS256"] == RSA_KID && keys["active"]["RSA-OAEP"] == "kept", "{keys}");
    assert_eq!(find(&keys, "kid", "old")["status"], "PASSIVE");
    let old = find(&keys, "kid", "old");
    let path = realm.path(&format!("/components/{}", old["providerId"].as_str().context("no id")?));
    let mut activated = keyraft.read(&path).await?;
    activated["config"]["active"] = json!(["true"]);
    let answer = keyraft.admin(Method::PUT, &path, Some(activated)).await;
    assert!(answer.is_err_and(|error| error.to_string().contains("Certificate error on server")));
    let log = keyraft.whole_log();
    assert!(log.contains("File not found on server") && log.contains("the key is passive"), "{log}");
    let export = keyraft.admin(Method::POST, &realm.path("/partial-export"), None).await?.text().await?;
    for shown in [export, keyraft.read(&realm.path("/components")).await?.to_string(), log] {
        assert!(!shown.contains("store-secret") && !shown.contains("privateKey"), "{shown}");
    }
    Ok(())
}

#[crate::ci_test]
async fn keystore_paths_stay_in_the_realms_folder_and_reveal_no_other_file() -> Result<()> {
    // The layout of a Kubernetes Secret whose items have the paths `shop/keys.p12` and `bank/keys.p12`.
    let root = Child::folder("keystores")?;
    symlink("..2026", root.join("..data"))?;
    for name in ["shop", "bank"] {
        fs::create_dir_all(root.join("..2026").join(name))?;
        symlink(format!("..data/{name}"), root.join(name))?;
        fs::write(root.join(name).join("keys.p12"), PKCS12)?;
    }
    symlink("keys.p12", root.join("shop/own"))?;
    symlink("../bank/keys.p12", root.join("shop/foreign"))?;
    symlink("../bank", root.join("shop/linked"))?;
    symlink("bank", root.join("alias"))?;
    fs::write(root.join("shop/notes"), "text")?;
    let keyraft = server(&root).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let absolute = |path: &str| root.join(path).display().to_string();

    for path in ["keys.p12", "own", "x/../keys.p12", &absolute("shop/keys.p12")] {
        add(&realm, &[("keystore", path)]).await?;
    }
    for path in ["../bank/keys.p12", "../bank/absent", "../shop2/keys.p12", &absolute("bank/keys.p12")] {
        assert!(refusal(&realm, &[("keystore", path)]).await?.contains("is not under the realm directory"));
    }
    let missing = refusal(&realm, &[("keystore", "absent")]).await?;
    for path in ["foreign", "linked", "linked/keys.p12", "linked/absent", "notes"] {
        assert_eq!(refusal(&realm, &[("keystore", path)]).await?, missing.replace("absent", path));
    }
    for (name, path) in [("alias", "keys.p12"), ("..2026", "bank/keys.p12")] {
        refusal(&keyraft.realm(name, json!({})).await?, &[("keystore", path)]).await?;
    }
    Ok(fs::remove_dir_all(&root)?)
}

#[crate::ci_test]
async fn keystore_key_is_added_retired_and_reloaded_in_the_console() -> Result<()> {
    let root = Child::folder("keystores")?;
    let file = root.join("shop/keys");
    let vault = root.join("vault");
    fs::create_dir(root.join("shop"))?;
    fs::create_dir(&vault)?;
    fs::write(&file, PKCS12)?;
    fs::write(vault.join("shop_store"), "store-secret")?;
    let folders =
        [format!("--keystores-path={}", root.display()), format!("--vault-dir={}", vault.display())];
    let keyraft = in_process(&["--vault=file", &folders[0], &folders[1]]).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let fields = [
        ("config/keystore", "keys"),
        ("config/keystorePassword", "${vault.store}"),
        ("config/keyAlias", "rsa"),
        ("config/keyPassword", "store-secret"),
    ];
    let id = console.submit("settings/keys/providers/new/java-keystore", &fields).await?.last_segment();
    let page = format!("settings/keys/providers/{id}");
    let reload = format!("{page}/rotate");
    console.submit(&reload, &[]).await?;

    fs::write(&file, JKS)?;
    console.submit(&page, &[("config/priority", "-1")]).await?;
    assert!(console.try_submit(&reload, &[]).await?.text().contains("The key password is wrong"));
    assert_eq!(find(&keys(&realm).await?, "providerId", &id)["kid"], RSA_KID);

    console.submit(&page, &[("config/keyPassword", "key-secret")]).await?;
    let replaced = find(&keys(&realm).await?, "providerId", &id);
    assert!(replaced["kid"].is_string() && replaced["kid"] != RSA_KID, "{replaced}");
    Ok(fs::remove_dir_all(&root)?)
}

#[tokio::test]
async fn keystore_folder_cannot_be_taken_by_renaming_a_realm() -> Result<()> {
    let keyraft = server(&folder().join("fixtures")).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let manager = administrator(&realm, "manager", &["manage-realm"]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens = shop.sign_in(&manager).await?;
    for (name, status) in [(REALM, 403), ("no-folder", 204)] {
        let request = keyraft.http().put(format!("{}{}", keyraft.url(), realm.path("")));
        let request = request.bearer_auth(tokens.text("access_token")?).json(&json!({"realm": name}));
        assert_eq!(reply(request).await?.status, status, "{name}");
    }
    Ok(())
}
