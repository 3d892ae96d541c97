//! Keystores in the uploads of the admin API and the console.

use anyhow::Result;
use http::header;
use keyraft_harness::Realm;
use reqwest::RequestBuilder;
use serde_json::json;

use super::{JKS, PKCS12};
use crate::{
    console::Console,
    keyraft,
    support::shop::{Reply, reply},
};

const FIELDS: [&str; 4] = ["keystoreFormat", "keyAlias", "storePassword", "keyPassword"];

async fn send(request: RequestBuilder, fields: &[(&str, &str)], file: &[u8]) -> Result<Reply> {
    let head = "--boundary\r\nContent-Disposition: form-data; name=";
    let mut parts: Vec<_> =
        fields.iter().map(|(name, value)| format!("{head}{name:?}\r\n\r\n{value}\r\n")).collect();
    parts.push(format!("{head}\"file\"; filename=\"file\"\r\n\r\n"));
    let body = [parts.concat().as_bytes(), file, b"\r\n--boundary--\r\n"].concat();
    reply(request.header(header::CONTENT_TYPE, "multipart/form-data; boundary=boundary").body(body)).await
}

/// Uploads a file. `values` are those of the first [`FIELDS`], separated by spaces.
async fn upload(realm: &Realm<'_>, path: &str, values: &str, file: &[u8]) -> Result<Reply> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path(path)));
    let fields: Vec<_> = FIELDS.into_iter().zip(values.split(' ')).collect();
    send(request.bearer_auth(keyraft.token().await?), &fields, file).await
}

#[crate::ci_test]
async fn keystore_upload_replaces_the_keys_of_a_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("keystore-upload", json!({})).await?;
    let attributes = json!({"use.jwks.string": "true", "jwks.string": r#"{"keys":[]}"#});
    let client = format!("/clients/{}", realm.client("shop", json!({"attributes": attributes})).await?);
    let keys = format!("{client}/certificates/jwt.credential");
    for (action, values, file, has_key) in [
        ("upload", "JKS rsa store-secret key-secret", JKS, true),
        ("upload", "JKS rsa store-secret wrong", JKS, false),
        ("upload", "PKCS12 RSA store-secret", PKCS12, true),
        ("upload-certificate", "JKS rsa", JKS, false),
        ("upload-certificate", "PKCS12 p256 store-secret", PKCS12, false),
    ] {
        let Reply { body, .. } = upload(&realm, &format!("{keys}/{action}"), values, file).await?;
        assert!(
            body["certificate"].is_string() && body["privateKey"].is_string() == has_key,
            "{values}: {body}"
        );
        assert_eq!(keyraft.read(&realm.path(&keys)).await?, body);
    }
    assert!(keyraft.read(&realm.path(&client)).await?["attributes"]["jwks.string"].is_null());

    let provider = "/identity-provider/upload-certificate";
    let Reply { body, .. } = upload(&realm, provider, "PKCS12 rsa store-secret", PKCS12).await?;
    assert!(body["certificate"].is_string() && body["publicKey"].is_string(), "{body}");
    for (values, file, error) in [
        ("JKS rsa wrong", JKS, "Password verification failed"),
        ("PKCS12 rsa wrong", PKCS12, "error loading keystore"),
        ("PKCS12 rsa store-secret", &PKCS12[..100], "error loading keystore"),
        ("JKS absent store-secret", JKS, "certificate-not-found"),
        ("JKS rsa", &JKS[..0], "file cannot be empty"),
    ] {
        for path in [provider, &format!("{keys}/upload")] {
            assert_eq!(upload(&realm, path, values, file).await?.refusal(), (400, error), "{values}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn keystore_is_uploaded_in_the_console() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("keystore-console", json!({})).await?;
    let client = format!("clients/{}", realm.client("shop", json!({})).await?);
    let mut console = Console::of(&realm).await?;
    let form = console.open(&format!("{client}/keys/jwt.credential/upload")).await?.form()?;
    let mut fields: Vec<_> =
        form.fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    fields.retain(|(name, _)| *name != "file" && !FIELDS.contains(name));
    fields.extend(FIELDS.into_iter().zip(["JKS", "rsa", "store-secret", "key-secret"]));
    let cookies: Vec<_> =
        console.agent.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();

    send(keyraft.http().post(form.action.clone()).header(header::COOKIE, cookies.join("; ")), &fields, JKS)
        .await?;

    let stored = keyraft.read(&realm.path(&format!("/{client}/certificates/jwt.credential"))).await?;
    assert!(stored["certificate"].is_string() && stored["privateKey"].is_string(), "{stored}");
    Ok(())
}
