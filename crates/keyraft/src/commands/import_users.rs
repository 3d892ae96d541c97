//! `keyraft import-users`: imports a CSV file as a job of a running server.
//!
//! A dry run comes first, so that a file with an invalid row changes nothing.

mod columns;
mod progress;

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use keyraft_apply::admin_client::AdminClient;
use keyraft_console::spreadsheet::{self, Grants, MAX_BYTES, Sheet, SheetFormat, SheetMapping, report};
use keyraft_management::user_jobs::{ExistingUserPolicy, ImportRow, JobAction, JobState, UserJob};
use keyraft_model::user_attribute::LOCALE;
use keyraft_realm::user_profile::UserProfile;
use serde_json::json;
use tokio::{fs, io::AsyncReadExt as _};

use super::connection;
use crate::cli::{import_users::ImportUsers, print_error, print_line};

/// The error of an import in which some rows failed. It has an exit code of its own.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FailedRows {
    #[error("nothing was changed; correct the invalid rows, or add --skip-invalid-rows")]
    InDryRun,
    #[error("some rows failed")]
    InImport,
}

/// Runs `keyraft import-users`.
pub(super) fn run(options: &ImportUsers) -> anyhow::Result<()> {
    if let Some(errors) = options.errors.as_ref().and_then(|path| path.canonicalize().ok()) {
        ensure!(options.file.canonicalize().ok() != Some(errors), "--errors would overwrite --file");
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let sheet = runtime.block_on(read(options)).with_context(|| options.file.display().to_string())?;
    let mut server = connection::server(&options.connection)?;
    server.select(&options.realm);
    let result = runtime.block_on(Box::pin(import(&mut server, &sheet, options)));
    runtime.block_on(server.sign_out());
    result
}

async fn read(options: &ImportUsers) -> anyhow::Result<Sheet> {
    let mut bytes = Vec::new();
    fs::File::open(&options.file).await?.take(u64::try_from(MAX_BYTES)? + 1).read_to_end(&mut bytes).await?;
    let format = SheetFormat {
        separator: options.separator.clone(),
        encoding: options.encoding.clone(),
        header_row: options.header_row,
    };
    let sheet = Sheet::read(&bytes, &format)?;
    print_error(&sheet.describe());
    for note in &sheet.notes {
        print_error(&format!("warning: {note}"));
    }
    Ok(sheet)
}

async fn import(server: &mut AdminClient, sheet: &Sheet, options: &ImportUsers) -> anyhow::Result<()> {
    let rows = rows(sheet, &profile(server).await?, options)?;
    if options.print {
        for row in &rows {
            print_line(&serde_json::to_string(row)?);
        }
        return Ok(());
    }
    let action = JobAction::Import {
        existing: if options.update { ExistingUserPolicy::Update } else { ExistingUserPolicy::Skip },
        invitation: options.invite.then(|| spreadsheet::invitation(options.invite_lifespan.map(i64::from))),
    };
    let label = options.file.file_name().unwrap_or_default().to_string_lossy();
    let dry_run = options.dry_run || !options.skip_invalid_rows;
    let body = json!({"action": action, "dryRun": dry_run, "label": label, "rows": rows});
    let started: UserJob = server.post("user-jobs", Some(&body)).await?;
    if let Some(counts) = report::passwords(&started) {
        print_line(&counts);
    }
    for warning in report::password_warnings(&started) {
        print_error(&format!("warning: {warning}"));
    }
    let mut job = progress::follow(server, started).await?;
    if job.dry_run && !options.dry_run && job.state == JobState::Finished && job.counts.failed == 0 {
        let started = server.post(&format!("{}/run", progress::path(&job)), None).await?;
        job = progress::follow(server, started).await?;
    }
    conclude(server, &job, options.errors.as_deref()).await
}

/// Reads the realm's user profile. The role `manage-users` is enough for that.
async fn profile(server: &mut AdminClient) -> anyhow::Result<UserProfile> {
    let profile: UserProfile = server.get("users/profile").await?;
    let metadata: serde_json::Value = server.get("users/profile/metadata").await?;
    let mut attributes = metadata["attributes"].as_array().into_iter().flatten();
    Ok(UserProfile { internationalized: attributes.any(|attribute| attribute["name"] == LOCALE), ..profile })
}

fn rows(sheet: &Sheet, profile: &UserProfile, options: &ImportUsers) -> anyhow::Result<Vec<ImportRow>> {
    let targets = columns::targets(sheet, profile, options)?;
    for (column, target) in sheet.columns.iter().zip(&targets) {
        print_error(&format!("Column {column}: {}", target.key()));
    }
    let grants = Grants { groups: options.group.clone(), roles: options.role.clone() };
    Ok(SheetMapping { targets, grants }.rows(sheet, profile)?)
}

/// Prints the results of a job that has ended, and fails unless every row succeeded.
async fn conclude(server: &mut AdminClient, job: &UserJob, error_file: Option<&Path>) -> anyhow::Result<()> {
    let failed = progress::failed_rows(server, job).await?;
    for row in &failed {
        let line = format!("Row {} ({}): {}", row.line, row.username, report::problems(row));
        print_line(&line.replace(char::is_control, " "));
    }
    print_line(&format!("{}{}.", if job.dry_run { "Dry run: " } else { "" }, report::summary(job)));
    if let Some(path) = error_file {
        fs::write(path, report::error_file(&failed))
            .await
            .with_context(|| format!("failed to write {}", path.display()))?;
    }
    match job.state {
        JobState::Finished if job.counts.failed == 0 => Ok(()),
        JobState::Finished if job.dry_run => Err(FailedRows::InDryRun.into()),
        JobState::Finished => Err(FailedRows::InImport.into()),
        _ => bail!("the job did not finish: {}", job.error.as_deref().unwrap_or("it was cancelled")),
    }
}
