//! `clients/{id}/certificates/{attr}/download` and `…/generate-and-download`: a client's key as a file that Java reads.

use std::time::Duration;

use http::StatusCode;
use keyraft_core::clients::{KEY_LIFETIME, new_key};
use keyraft_crypto::{
    Secret, encoding,
    keys::RsaBits,
    keystore::{Keystore, OwnKey},
};
use serde_json::{Map, Value, json};
use zeroize::Zeroizing;

use crate::{
    client_certificates::keep,
    context::Context,
    error::Error,
    json::{self, Object},
    reply::Reply,
};

/// Keystores that Keycloak writes.
const FORMATS: [&str; 3] = ["JKS", "BCFKS", "PKCS12"];

/// A key pair that goes into a file.
struct Pair {
    pkcs1: Option<Zeroizing<Vec<u8>>>,
    certificate: Vec<u8>,
}

/// `POST …/download`: the key that the server keeps. Whoever has less authority than the client does not get it.
pub(crate) async fn download(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let given = asked(&cx)?;
    let attribute = |end: &str| view.client.attribute(&format!("{}.{end}", cx.parameter("attr")));
    let certificate = attribute("certificate").and_then(encoding::from_base64);
    let certificate = certificate.ok_or_else(|| Error::not_found("keypair not generated for client"))?;
    let pkcs1 = attribute("private.key").and_then(encoding::from_base64).map(Zeroizing::new);
    if pkcs1.is_some() && !cx.core.has_all_permissions_of_client(&cx.realm, &view.client, &cx.actor).await? {
        return Err(Error::forbidden());
    }
    written(&cx, &view.client.client_id, &given, Pair { pkcs1, certificate }, "jks download").await
}

/// `POST …/generate-and-download`: a new key, of which the server keeps the certificate alone.
pub(crate) async fn generate_and_download(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let given = asked(&cx)?;
    let what = "jks generation and download";
    passwords(&given, true, what)?;
    let number = |name: &str| given.get(name).and_then(Value::as_u64).filter(|number| *number > 0);
    let bits = number("keySize").map_or(Ok(RsaBits::B4096), |bits| {
        RsaBits::from_bits(u32::try_from(bits).unwrap_or(0)).map_err(|_| Error::message("Invalid keySize"))
    })?;
    let lifetime =
        number("validity").map_or(KEY_LIFETIME, |years| Duration::from_hours(years.min(100) * 365 * 24));
    let now = cx.core.sessions.view().await?.now();
    let made = new_key(&view.client.client_id, bits, lifetime, now).await?;
    let certificate = made.certificate().unwrap_or_default().to_vec();
    let mut kept = Map::new();
    kept.insert("certificate".to_owned(), json!(encoding::base64(&certificate)));
    keep(&cx, &kept).await?;
    let pkcs1 = made.private_der().map(|der| Zeroizing::new(der.to_vec()));
    written(&cx, &view.client.client_id, &given, Pair { pkcs1, certificate }, what).await
}

/// What a file is to be like.
fn asked(cx: &Context) -> Result<Object, Error> {
    let given = json::object(&cx.body, "KeyStoreConfig")?;
    if json::text(&given, "format").is_some_and(|format| !FORMATS.contains(&format)) {
        let sentence = "Not supported keystore format. Supported keystore formats: [JKS, BCFKS, PKCS12]";
        return Err(Error::Plain(StatusCode::NOT_ACCEPTABLE, sentence.to_owned()));
    }
    Ok(given)
}

/// The passwords of the key and of the file.
fn passwords(given: &Object, has_key: bool, what: &str) -> Result<(Secret, Secret), Error> {
    let named = |which: &str| json::text(given, &format!("{which}Password")).map(Secret::new);
    let missing = |which: &str| {
        let sentence = format!("Need to specify a {which} password for {what}");
        Error::Described(StatusCode::BAD_REQUEST, "password-missing", sentence)
    };
    let key = if has_key { named("key").ok_or_else(|| missing("key"))? } else { Secret::default() };
    Ok((key, named("store").ok_or_else(|| missing("store"))?))
}

async fn written(cx: &Context, client: &str, given: &Object, pair: Pair, what: &str) -> Result<Reply, Error> {
    let (key_password, password) = passwords(given, pair.pkcs1.is_some(), what)?;
    let alias = json::text(given, "keyAlias").unwrap_or(client);
    let own = pair.pkcs1.as_ref().map(|pkcs1| OwnKey {
        alias,
        pkcs1,
        certificate: &pair.certificate,
        password: &key_password,
    });
    let mut trusted: Vec<(&str, &[u8])> = Vec::new();
    if own.is_none() {
        trusted.push((alias, &pair.certificate));
    }
    let realm = &cx.realm;
    if given.get("realmCertificate").and_then(Value::as_bool).unwrap_or(true) {
        let alias = json::text(given, "realmAlias").unwrap_or(&realm.realm.realm);
        let mut keys = realm.keys.iter().filter(|key| key.enabled && key.active && key.algorithm == "RS256");
        trusted
            .extend(keys.find_map(|key| key.material.certificate()).map(|certificate| (alias, certificate)));
    }
    let now_ms = cx.core.sessions.view().await?.now().0;
    let store = Keystore { own, trusted, password: &password, now_ms };
    match json::text(given, "format") {
        Some("PKCS12") => Ok(Reply::File(store.to_pkcs12().map_err(|_| Error::confused())?)),
        Some("BCFKS") => {
            let what =
                "Writing BCFKS keystores is not part of this release: ask for PKCS12 or JKS".to_owned();
            Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what))
        }
        _ => Ok(Reply::File(store.to_jks())),
    }
}
