//! The list of realms, with more of them than the server reads and sends at a time.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

#[crate::ci_test]
async fn a_streamed_realm_list_shows_each_realm_as_it_reads_alone() -> Result<()> {
    let folder = std::env::temp_dir().join(format!("keyraft-realm-list-{}", std::process::id()));
    std::fs::create_dir_all(folder.join("import"))?;
    let mut names: Vec<_> = (0..52).map(|number| format!("r{number:02}")).collect();
    for (number, name) in names.iter().enumerate() {
        // One cheap key each, in place of the default RSA keys.
        let key = json!({ "name": "hmac", "providerId": "hmac-generated", "config": {} });
        let mut realm = json!({ "realm": name, "enabled": number % 2 == 0, "components": { "org.keycloak.keys.KeyProvider": [key] } });
        if number == 51 {
            realm["groups"] = json!([{ "name": "staff", "subGroups": [{ "name": "night" }] }]);
            realm["defaultGroups"] = json!(["/staff/night"]);
        }
        std::fs::write(folder.join(format!("import/{name}-realm.json")), realm.to_string())?;
    }
    let settings = [("KEYRAFT_DATA_DIR", folder.to_str().context("a path of text")?)];
    let keyraft =
        Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev", "--import-realm"], &settings)
            .await?;
    let renamed = json!({ "name": "everyone" });
    keyraft.admin(Method::PUT, "/admin/realms/r01/roles/default-roles-r01", Some(renamed)).await?;
    names.insert(0, "master".to_owned());

    let answer = keyraft.admin(Method::GET, "/admin/realms", None).await?;
    assert_eq!(answer.content_length(), None, "it is streamed");
    let whole: Vec<Value> = answer.json().await?;
    let brief = keyraft.read("/admin/realms?briefRepresentation=true").await?;

    assert_eq!((whole.len(), brief.as_array().map(Vec::len)), (names.len(), Some(names.len())));
    for (index, name) in names.iter().enumerate() {
        let alone = keyraft.read(&format!("/admin/realms/{name}")).await?;
        assert_eq!(whole[index], alone);
        for field in ["id", "realm", "displayName", "enabled"] {
            assert_eq!(brief[index][field], alone[field]);
        }
    }
    assert_eq!(whole[2]["defaultRole"]["name"], "everyone");
    assert_eq!(whole[52]["defaultGroups"], json!(["/staff/night"]));
    drop(keyraft);
    Ok(std::fs::remove_dir_all(folder)?)
}
