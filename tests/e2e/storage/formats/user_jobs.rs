//! Runs the recorded dry runs, which reads their authors and their sealed rows.

use anyhow::{Result, ensure};
use http::Method;

use super::fixture::Fixture;
use crate::admin::user_jobs::Jobs;

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let realm = fixture.keyraft.realm_to_be("staff");
    for (path, expected) in &fixture.manifest.dry_runs {
        let jobs = Jobs::of(&realm).await?;
        let status = jobs.status(Method::POST, &format!("{path}/run")).await?;
        let outcomes = jobs.outcomes(path).await?;
        ensure!(status == 200 && outcomes == *expected, "{path}: {status} {outcomes:?}");
    }
    Ok(())
}
