//! The realm's login hook in a realm file.

use anyhow::Result;
use serde_json::json;

use super::Tool;

const KEY: &str = "keyraft.login.hook";

#[tokio::test]
async fn login_hook_in_a_file_is_set_and_replaced_and_must_exist() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-login-hook", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;

    for name in ["risk", "fraud"] {
        let mut attributes = json!({KEY: name});
        attributes[format!("keyraft.hook.{name}.kind")] = "login".into();
        attributes[format!("keyraft.hook.{name}.url")] = keyraft.url().into();
        tool.settle(&json!({"realm": realm.name(), "attributes": attributes}), &["--prune"]).await?;

        let hooks = keyraft.read(&realm.path("/hooks")).await?;
        assert!(hooks[0]["name"] == name && hooks[1].is_null(), "{hooks}");
        assert_eq!(keyraft.read(&realm.path("")).await?["attributes"][KEY], name);
    }
    tool.settle(&json!({"realm": realm.name(), "displayName": "Shop"}), &[]).await?;

    let file = json!({"realm": realm.name(), "attributes": {KEY: "manual"}});
    let run = tool.apply(&file, &[]).await?;
    assert!(!run.succeeded && run.output.contains("the login hook manual is neither"), "{}", run.output);
    assert!(run.writes.is_empty(), "{:?}", run.writes);
    realm.create("/hooks", json!({"name": "manual", "kind": "login", "url": keyraft.url()})).await?;
    let run = tool.apply(&file, &[]).await?;
    assert!(run.succeeded, "{}", run.output);
    Ok(())
}
