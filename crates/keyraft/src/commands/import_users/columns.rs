//! Decides the meaning of each column, by `--map` and by its heading.

use anyhow::{Context as _, ensure};
use keyraft_console::spreadsheet::{ColumnTarget, Sheet};
use keyraft_realm::user_profile::UserProfile;

use crate::cli::import_users::ImportUsers;

/// Returns the target of each column. An unknown column is an error, so that a mistyped heading loses no data.
pub(super) fn targets(
    sheet: &Sheet,
    profile: &UserProfile,
    options: &ImportUsers,
) -> anyhow::Result<Vec<ColumnTarget>> {
    let fields =
        || ColumnTarget::offered("", profile).iter().map(ColumnTarget::key).collect::<Vec<_>>().join(", ");
    let mut targets: Vec<_> =
        sheet.columns.iter().map(|column| ColumnTarget::of_heading(&column.heading, profile)).collect();
    for (name, key) in &options.map {
        let index =
            position(sheet, name).with_context(|| format!("--map: the file has no column {name:?}"))?;
        let target = ColumnTarget::from_key(key, profile);
        targets[index] = Some(target.with_context(|| format!("--map: {key:?} is not one of {}", fields()))?);
    }
    let unknown = sheet.columns.iter().zip(&targets).filter(|(_, target)| target.is_none());
    let unknown: Vec<_> = unknown.map(|(column, _)| column.to_string()).collect();
    ensure!(
        unknown.is_empty() || options.skip_unknown_columns,
        "no field is known for column {}. Add --map COLUMN=FIELD or --skip-unknown-columns. The fields are {}",
        unknown.join(", "),
        fields()
    );
    Ok(targets.into_iter().map(|target| target.unwrap_or(ColumnTarget::Skip)).collect())
}

/// Finds a column by its heading, by that in another letter case, or by its letters.
fn position(sheet: &Sheet, name: &str) -> Option<usize> {
    let columns = || sheet.columns.iter();
    columns()
        .position(|column| column.heading == name)
        .or_else(|| columns().position(|column| column.heading.to_lowercase() == name.to_lowercase()))
        .or_else(|| columns().position(|column| column.letters() == name))
}
