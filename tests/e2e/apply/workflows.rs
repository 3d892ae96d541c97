//! Workflows in a realm file.

use anyhow::Result;
use serde_json::json;

use super::apply;
use crate::admin::workflow_definitions::{WORKFLOW, components, lose_author, read};

#[tokio::test]
async fn workflows_in_a_file_are_started_replaced_and_pruned() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-workflows", json!({"components": components()})).await?;
    lose_author(&realm).await?;
    let mut file = json!({"realm": realm.name(), "components": components()});

    for (config, succeeds, expected) in [
        (components()[WORKFLOW][0]["config"].clone(), true, "state: "),
        (json!({"name": "leavers"}), true, r#"on: "user-created" -> null"#),
        (json!({"name": "leavers"}), true, "Nothing to change."),
        (json!({"name": "leavers", "on": "rain"}), false, "Could not find provider factory with id: rain"),
        (json!({}), true, "does not have its definition"),
        (json!({"name": "movers"}), true, "- workflow leavers"),
    ] {
        file["components"][WORKFLOW][0]["config"] = config;
        let (said, good) = apply(&keyraft, &file, &["--prune"]).await?;
        assert!(good == succeeds && said.contains(expected), "{expected}: {said}");
    }

    let all = read(&realm, "").await?;
    assert!(all[0]["name"] == "movers" && all[0]["state"].is_null() && all[1].is_null(), "{all}");
    Ok(())
}
