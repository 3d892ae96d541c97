//! Checks that Mallory's attempts cover every write that is classified as granting permissions.

use anyhow::Result;
use keyraft_harness::Realm;
use reqwest::header::CONTENT_TYPE;
use serde_json::json;

use super::Scene;
use crate::support::forge::Forge;

/// Routes that take a file, which are tested below.
const UPLOADS: [&str; 2] = ["upload", "upload-certificate"];

/// Whether a request matches a route whose path has variables in braces.
fn fits(row: &str, method: &str, path: &str) -> bool {
    let Some((its_method, pattern)) = row.split_once(" ~") else { return false };
    let pattern: Vec<_> = pattern.split('/').collect();
    let path: Vec<_> = path.split('/').collect();
    let same = |(wanted, given): (&&str, &&str)| wanted.starts_with('{') || wanted == given;
    its_method == method && pattern.len() == path.len() && pattern.iter().zip(&path).all(same)
}

#[tokio::test]
async fn every_write_that_can_grant_permissions_is_attempted() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let mut tried = scene.attempts();
    tried.extend(scene.smuggled());
    tried.extend(
        super::jobs::PATHS
            .into_iter()
            .chain(super::end_dates::PATHS)
            .map(|path| (http::Method::POST, path.to_owned(), json!({}))),
    );
    for upload in UPLOADS {
        tried.push((http::Method::POST, format!("/clients/x/certificates/x/{upload}"), json!({})));
    }

    let rows: Vec<_> =
        keyraft_admin::granting_operations().map(|(method, path)| format!("{method} {path}")).collect();
    let is_tried = |row: &str| tried.iter().any(|(method, path, _)| fits(row, method.as_str(), path));
    let forgotten: Vec<_> = rows.iter().filter(|row| !is_tried(row)).collect();

    assert!(rows.len() > 30, "{rows:?}");
    assert!(forgotten.is_empty(), "{forgotten:#?}");
    Ok(())
}

/// Uploads a key with which the service account's client would authenticate.
async fn upload(realm: &Realm<'_>, client: &str, how: &str, token: &str, keys: &str) -> Result<u16> {
    let field = |name: &str, value: &str| {
        format!("--end\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
    };
    let form = format!("{}{}--end--\r\n", field("keystoreFormat", "JSON Web Key Set"), field("file", keys));
    let path = realm.path(&format!("/clients/{client}/certificates/jwt.credential/{how}"));
    let keyraft = realm.keyraft();
    let request = keyraft.http().post(format!("{}{path}", keyraft.url())).bearer_auth(token).body(form);
    Ok(request.header(CONTENT_TYPE, "multipart/form-data; boundary=end").send().await?.status().as_u16())
}

#[crate::ci_test]
async fn less_privileged_caller_cannot_upload_a_client_key() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak allows every caller with `manage-clients`
    }
    let scene = Scene::set(&keyraft).await?;
    let keys = json!({ "keys": [Forge::new()?.jwk("mine")] }).to_string();
    let administrator = keyraft.token().await?;

    for how in UPLOADS {
        assert_eq!(upload(&scene.realm, &scene.robot, how, &scene.token, &keys).await?, 403, "{how}");
        assert_eq!(upload(&scene.realm, &scene.shop, how, &scene.token, &keys).await?, 200, "{how}");
        assert_eq!(upload(&scene.realm, &scene.robot, how, &administrator, &keys).await?, 200, "{how}");
    }
    Ok(())
}
