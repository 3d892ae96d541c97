//! What `import` and `export` make of files and folders.

use anyhow::Result;
use serde_json::Value;

use super::site::{Site, sign_in};
use crate::leaves::differences;

#[tokio::test]
async fn a_realm_that_the_original_exported_comes_in_signs_in_and_goes_out_the_same() -> Result<()> {
    let site = Site::new()?;
    let given: Value = serde_json::from_str(include_str!("../../fixtures/rich-realm.json"))?;

    site.import(&given)?;
    let server = site.start(&[]).await?;

    assert_eq!(sign_in(&server, "rich", "alice", "alice-pass").await?, 200, "{}", server.child.log());
    assert_eq!(sign_in(&server, "rich", "alice", "not hers").await?, 400);
    drop(server);
    let found = differences(&given, &site.export("rich")?, &|_, _, _| false);
    assert!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}
