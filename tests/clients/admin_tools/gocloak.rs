//! gocloak, the admin client for Go. `gocloak/go.mod` pins its version.

use std::process::Command;

use anyhow::Result;
use keyraft_harness::{Keyraft, find_program, folder, skip};

use super::{PASSWORD, check_claims, run, sign_in, tool_folder};
use crate::{CALLBACK, KEYRAFT, SECRET};

#[tokio::test]
async fn gocloak_builds_a_realm_in_which_a_user_signs_in() -> Result<()> {
    if find_program("go").is_none() {
        skip("go is not installed");
        return Ok(());
    }
    let program = tool_folder("gocloak")?.join("scenario");
    let source = folder().join("clients/admin_tools/gocloak");
    run(Command::new("go").args(["build", "-buildvcs=false", "-o"]).arg(&program).current_dir(source))?;
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm_to_be("gocloak");

    let claims = run(Command::new(program).args([keyraft.url(), realm.name(), SECRET, CALLBACK, PASSWORD]))?;

    check_claims(&serde_json::from_str(&claims)?);
    check_claims(&sign_in(&realm).await?);
    Ok(())
}
