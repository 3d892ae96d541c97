//! Password hashes from Keycloak keep working, and are rehashed by the realm's policy at the next login.

use anyhow::{Context as _, Result};
use keyraft_harness::{Keyraft, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    operations::start_and_stop::{Folder, Server, binary, ended},
    support::shop::reply,
};

/// Keycloak's credentials for `<name> likes long walks`: username, credential data, hash and salt.
const PEOPLE: [(&str, &str, &str, &str); 4] = [
    (
        "dora",
        r#"{"hashIterations":5,"algorithm":"argon2","additionalParameters":{"hashLength":["32"],"memory":["7168"],"type":["id"],"version":["1.3"],"parallelism":["1"]}}"#,
        "RV4Yx2wsjMaYJF71eN99LVOYM2uPb+YFlDGxgo+h5gw=",
        "WsYllFNFFZc82qCgFBI4zQ==",
    ),
    (
        "d-pbkdf2-sha512",
        r#"{"hashIterations":1000,"algorithm":"pbkdf2-sha512","additionalParameters":{}}"#,
        "ZHts7FC91KopXL4BBY0JJd2vRPUjPI7sLOS0u7U2V/kBYSfNEbgzPF6PX9HUa5RGvSpOF5FQGSdKIB0kc/KU4A==",
        "u4sWUFCis6vVcligUYc6xA==",
    ),
    (
        "d-pbkdf2-sha256",
        r#"{"hashIterations":1000,"algorithm":"pbkdf2-sha256","additionalParameters":{}}"#,
        "QxVjvkQ4v8bFGvzXST0Xc0dAJwp5XbU3zD3l/K+DQCQ=",
        "eqSb5Kwj4QzamMKCRnFkSg==",
    ),
    (
        "d-pbkdf2",
        r#"{"hashIterations":1000,"algorithm":"pbkdf2","additionalParameters":{}}"#,
        "YD903r05v5cH+Fo8U27OD3rmreTAdHNwAKnfvW2401MIOJTqBdzCXfYPjL8DiU+LTsOK3D+0rtaEDz/KYwxXGQ==",
        "8UM6xunaZFjjTJJUdhH6aQ==",
    ),
];

fn realm() -> Value {
    let users = PEOPLE.map(|(name, data, hash, salt)| {
        let secret = json!({ "value": hash, "salt": salt, "additionalParameters": {} });
        json!({
            "username": name, "enabled": true, "emailVerified": true, "email": format!("{name}@example.com"),
            "firstName": "Some", "lastName": "Body",
            "credentials": [{ "type": "password", "credentialData": data, "secretData": secret.to_string() }],
        })
    });
    json!({ "realm": "old", "enabled": true, "sslRequired": "none", "users": users })
}

/// Signs a user in by direct grant and returns the result.
async fn sign_in(keyraft: &Keyraft, name: &str) -> Result<u16> {
    let endpoint = format!("{}/realms/old/protocol/openid-connect/token", keyraft.url());
    let password = format!("{name} likes long walks");
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", name), ("password", &password)];
    Ok(reply(keyraft.http().post(endpoint).form(&form)).await?.status)
}

/// Reads a user's hash parameters from the admin API.
async fn algorithm(keyraft: &Keyraft, name: &str) -> Result<String> {
    let found = keyraft.read(&format!("/admin/realms/old/users?exact=true&username={name}")).await?;
    let id = found[0]["id"].as_str().context("nobody")?;
    let credentials = keyraft.read(&format!("/admin/realms/old/users/{id}/credentials")).await?;
    let data: Value = serde_json::from_str(credentials[0]["credentialData"].as_str().context("no data")?)?;
    Ok(data["algorithm"].as_str().unwrap_or_default().to_owned())
}

#[tokio::test]
async fn keycloak_password_hash_signs_in_and_is_rehashed() -> Result<()> {
    let folder = Folder::new()?;
    let import = folder.path().join("data/import");
    std::fs::create_dir_all(&import)?;
    std::fs::write(import.join("old-realm.json"), realm().to_string())?;
    let admin = [("KC_BOOTSTRAP_ADMIN_USERNAME", "admin"), ("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin")];
    let server = Server::start_with(&folder, &["--import-realm"], &admin).await?;
    let keyraft = Keyraft::at(&server.base, "admin", "admin")?;

    for (name, ..) in PEOPLE {
        assert_eq!(sign_in(&keyraft, name).await?, 200, "{name}: {}", server.child.log());
        eventually(async || {
            ready_if!(algorithm(&keyraft, name).await? == "argon2", "{name} keeps the old hash")
        })
        .await?;
        assert_eq!(sign_in(&keyraft, name).await?, 200, "{name} by the new hash");
    }

    drop(server);
    let file = folder.path().join("export.json");
    let mut command = binary();
    command.args(["export", "--realm", "old", "--file"]).arg(&file);
    let (code, said) = ended(command.env("KEYRAFT_DATA_DIR", folder.path().join("data")))?;
    assert_eq!(code, Some(0), "{said}");
    let export: Value = serde_json::from_str(&std::fs::read_to_string(file)?)?;
    let users = export["users"].as_array().context("no users")?;
    let hashes = users.iter().filter_map(|user| user["credentials"][0]["credentialData"].as_str());
    assert_eq!(hashes.filter(|data| data.contains(r#""algorithm":"argon2""#)).count(), PEOPLE.len());
    Ok(())
}
