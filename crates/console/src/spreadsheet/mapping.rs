//! Turns the rows of a sheet into the rows of an import job.

use keyraft_management::user_jobs::ImportRow;
use keyraft_realm::user_profile::UserProfile;

use super::{ColumnTarget, Sheet, Unreadable, quoted, row::RowBuilder, target::MAX_NAME};

/// The maximum number of values in an import. It bounds the memory that many short cells or many grants take.
const MAX_VALUES: usize = 2_000_000;
/// The memory of a value in a row, without its text.
const VALUE_BYTES: usize = 64;

/// The groups and roles for every user of an import.
#[derive(Debug, Default, serde::Deserialize)]
#[serde(default)]
pub struct Grants {
    /// The paths of groups.
    pub groups: Vec<String>,
    /// The names of realm roles, and client roles as `client/role`.
    pub roles: Vec<String>,
}

/// The meaning of a sheet.
#[derive(Debug)]
pub struct SheetMapping {
    /// The target of each of the sheet's columns.
    pub targets: Vec<ColumnTarget>,
    /// The additions to every row.
    pub grants: Grants,
}

impl SheetMapping {
    /// Converts every row. Without a column of usernames, the email address is the username.
    ///
    /// # Errors
    /// Fails if two columns fill one field, if none identifies the user, or if there are too many values.
    pub fn rows(&self, sheet: &Sheet, profile: &UserProfile) -> Result<Vec<ImportRow>, Unreadable> {
        let mut rows = Vec::with_capacity(sheet.row_count);
        self.convert(sheet, profile, |row| rows.push(row))?;
        Ok(rows)
    }

    /// Estimates the bytes that [`Self::rows`] and the start of their job take, without keeping a row.
    ///
    /// The file's size does not tell, because every row repeats the grants and the names of its attributes.
    pub(crate) fn memory(&self, sheet: &Sheet, profile: &UserProfile) -> Result<usize, Unreadable> {
        let mut bytes = 0;
        let values = self.convert(sheet, profile, |row| {
            bytes += size_of::<ImportRow>() + serde_json::to_vec(&row).map_or(0, |json| json.len());
        })?;
        // A job is encoded while its rows still exist.
        Ok(2 * bytes + values * VALUE_BYTES)
    }

    /// Passes each row to `take`, and returns the number of values.
    fn convert(
        &self,
        sheet: &Sheet,
        profile: &UserProfile,
        mut take: impl FnMut(ImportRow),
    ) -> Result<usize, Unreadable> {
        self.check(sheet)?;
        let mut values = 0;
        for (number, cells) in sheet.rows() {
            let mut builder = RowBuilder::new(number, profile);
            for (target, cell) in self.targets.iter().zip(&cells) {
                builder.set(target, cell);
            }
            builder.grant(&self.grants);
            values += builder.values;
            if values > MAX_VALUES {
                return Err(Unreadable(format!(
                    "The import has more than {MAX_VALUES} values. Split the file before row {number}."
                )));
            }
            let mut row = builder.row;
            if !self.targets.contains(&ColumnTarget::Username) {
                row.user.username.clone_from(&row.user.email);
            }
            take(row);
        }
        Ok(values)
    }

    fn check(&self, sheet: &Sheet) -> Result<(), Unreadable> {
        let fields = self
            .targets
            .iter()
            .map(|target| if *target == ColumnTarget::Disabled { &ColumnTarget::Enabled } else { target });
        let single: Vec<_> = fields.zip(&sheet.columns).filter(|(field, _)| !field.is_repeatable()).collect();
        for (index, (field, second)) in single.iter().enumerate() {
            if let Some((_, first)) = single[..index].iter().find(|(other, _)| other == field) {
                let field = field.key();
                return Err(Unreadable(format!(
                    "Columns {first} and {second} both set {field}. Import only one."
                )));
            }
        }
        if !self.targets.iter().any(|target| matches!(target, ColumnTarget::Username | ColumnTarget::Email)) {
            return Err(Unreadable("No column is the username or the email address. Choose one.".into()));
        }
        match self.grants.groups.iter().chain(&self.grants.roles).find(|name| name.chars().count() > MAX_NAME)
        {
            Some(name) => Err(Unreadable(format!("{} has more than {MAX_NAME} characters.", quoted(name)))),
            None => Ok(()),
        }
    }
}
