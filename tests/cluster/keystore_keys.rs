//! A key that one node reads from a keystore is used by the nodes that lack the file.

use anyhow::Result;
use http::Method;
use keyraft_harness::folder;
use serde_json::json;

use super::{is_healthy, three};

#[tokio::test(flavor = "multi_thread")]
async fn keystore_key_signs_and_is_retired_on_nodes_without_the_file() -> Result<()> {
    let Some(mut nodes) = three().await? else { return Ok(()) };
    nodes.until(0, "all are healthy", is_healthy).await?;
    let root = nodes.folder(0).join("keystores");
    std::fs::create_dir_all(root.join("master"))?;
    std::fs::copy(folder().join("fixtures/realm-keys/keys.p12"), root.join("master/keys.p12"))?;
    nodes.terminate(0).await?;
    nodes.set(0, "KEYRAFT_KEYSTORES_PATH", &root.to_string_lossy());
    nodes.start_again(0)?;
    nodes.ready(0).await?;
    nodes.until(0, "all are healthy", is_healthy).await?;
    let first = nodes.server(0)?;
    let second = nodes.server(1)?;
    let third = nodes.server(2)?;

    let config = json!({"keystore": ["keys.p12"], "keystorePassword": ["store-secret"], "keyAlias": ["rsa"],
        "keyPassword": ["store-secret"], "priority": ["200"], "kid": ["from-file"]});
    let provider = json!({"id": "file", "name": "file", "providerId": "java-keystore",
        "providerType": "org.keycloak.keys.KeyProvider", "config": config});
    first.admin(Method::POST, "/admin/realms/master/components", Some(provider)).await?;
    assert_eq!(
        jsonwebtoken::decode_header(second.token().await?.as_str())?.kid.as_deref(),
        Some("from-file")
    );

    let path = "/admin/realms/master/components/file";
    let mut stored = third.read(path).await?;
    assert!(third.admin(Method::PUT, path, Some(stored.clone())).await.is_err(), "a reload needs the file");
    stored["config"]["active"] = json!(["false"]);
    third.admin(Method::PUT, path, Some(stored)).await?;
    assert_ne!(second.read("/admin/realms/master/keys").await?["active"]["RS256"], "from-file");
    Ok(())
}
