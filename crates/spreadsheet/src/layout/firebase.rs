//! Reads the CSV of `firebase auth:export`, which has no headings, and the hashes of both of its formats.

use keyraft_crypto::password::PasswordHash;

use super::{Row, values::UNVERIFIABLE};
use crate::{
    Unreadable, encoding,
    records::{Record, Records},
    source::push_row,
    status::boolean,
};

/// The name of the layout.
pub(crate) const PRODUCT: &str = "Firebase";
/// The first columns, with their names in the JSON export. Four columns for each of four providers follow.
const HEADINGS: [&str; 6] = ["localId", "email", "emailVerified", "passwordHash", "salt", "displayName"];
/// The position after those of the providers. Before version 6 of firebase-tools, `disabled` is there and the time of creation follows.
const CREATED: usize = 23;
/// The position of `disabled` from version 8 on.
const DISABLED: usize = 26;
/// The base64 of `REDACTED`, which stands for a hash that the caller may not read.
const REDACTED: &str = "UkVEQUNURUQ=";
/// The maximum length of the parameters' text, in bytes.
const MAX_PARAMETERS: usize = 4_096;

/// The parameters with which a Firebase project hashes passwords. Its signer key is a secret.
pub struct FirebaseHashing {
    costs: String,
    salt_separator: String,
    signer_key: String,
}

keyraft_model::redacted_debug!(FirebaseHashing: costs);

impl FirebaseHashing {
    /// The place where an administrator finds the parameters.
    pub const SOURCE: &str =
        "In the Firebase console, they are under Authentication, Users, Password hash parameters.";

    /// Reads the parameters as the Firebase console shows them, or as JSON from its API.
    ///
    /// # Errors
    /// Fails if one is missing or invalid.
    pub fn parse(text: &str) -> Result<Self, Unreadable> {
        let start = &text[..text.floor_char_boundary(MAX_PARAMETERS)];
        let words: Vec<_> = start
            .split(|c: char| c.is_whitespace() || ":,\"{}".contains(c))
            .filter(|word| !word.is_empty())
            .collect();
        let value = |names: [&str; 2]| {
            let found = words.windows(2).find(|pair| names.contains(&pair[0])).map(|pair| pair[1]);
            found
                .ok_or_else(|| Unreadable(format!("The hash parameters lack {}. {}", names[0], Self::SOURCE)))
        };
        let hashing = Self {
            signer_key: value(["base64_signer_key", "signerKey"])?.to_owned(),
            salt_separator: value(["base64_salt_separator", "saltSeparator"])?.to_owned(),
            costs: format!(
                "ln={},r={},p=1",
                value(["mem_cost", "memoryCost"])?,
                value(["rounds", "rounds"])?
            ),
        };
        // A hash is as long as the signer key, which can therefore stand in for one.
        match PasswordHash::from_text(&hashing.text("c2FsdA==", &hashing.signer_key)) {
            Some(_) => Ok(hashing),
            None => {
                Err(Unreadable(format!("The hash parameters are damaged or too costly. {}", Self::SOURCE)))
            }
        }
    }

    /// Like [`Self::parse`], for the contents of a file in any encoding.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn from_file(bytes: &[u8]) -> Result<Self, Unreadable> {
        Self::parse(&encoding::decode(bytes, None)?.0)
    }

    fn text(&self, salt: &str, hash: &str) -> String {
        format!("$firescrypt${}${salt}${hash}${}${}", self.costs, self.salt_separator, self.signer_key)
    }
}

#[expect(clippy::unnecessary_wraps, reason = "it has the type of `Read`")]
pub(super) fn hash(cell: &str, row: &Row<'_>) -> Result<String, String> {
    Ok(match row.firebase.zip(row.get("salt")) {
        _ if cell == REDACTED => "redacted".to_owned(),
        Some((hashing, salt)) => hashing.text(salt, cell),
        None => UNVERIFIABLE.to_owned(),
    })
}

/// Returns the text with headings, and only the columns that are read; `None` if it is not Firebase's.
pub(super) fn with_headings(text: &str, separator: Option<char>) -> Result<Option<String>, Unreadable> {
    let fits = |separator: &char| {
        let first = Records::new(without_claims(text.lines().next().unwrap_or_default()), *separator).next();
        first.is_some_and(|record| record.is_ok_and(|record| disabled_of(&record).is_some()))
    };
    let separators = if separator.is_some() { separator.as_slice() } else { &[',', ';', '\t'] };
    let Some(&separator) = separators.iter().find(|separator| fits(separator)) else { return Ok(None) };
    let text = text.lines().map(without_claims).collect::<Vec<_>>().join("\n");
    let has_status = Records::new(&text, separator)
        .map_while(Result::ok)
        .any(|record| disabled_of(&record).is_some_and(|cell| !cell.is_empty()));
    let mut table = String::new();
    push_row(&mut table, HEADINGS.into_iter().chain(has_status.then_some("disabled")))?;
    let mut line = 0;
    for record in Records::new(&text, separator) {
        let record = record?;
        let disabled = disabled_of(&record).ok_or_else(|| {
            Unreadable(format!(
                "Row {} does not have the columns of Firebase's other rows. Export as JSON instead.",
                record.number
            ))
        })?;
        table.extend(std::iter::repeat_n('\n', (record.number - line) as usize));
        line = record.number;
        let cells = (0..HEADINGS.len()).map(|index| record.cell(index));
        push_row(&mut table, cells.chain(has_status.then_some(disabled)))?;
    }
    Ok(Some(table))
}

/// Versions 8 and 9 write the custom claims, which come last, as JSON without quotes around it.
fn without_claims(line: &str) -> &str {
    line.split_once(",{\"").map_or(line, |(start, _)| start)
}

/// Returns the cell `disabled`, which may be empty; `None` if the row is not Firebase's, or if its cells have moved.
fn disabled_of(record: &Record) -> Option<&str> {
    // A spreadsheet writes 1704067200000 as 1.70407E+12.
    let is_time = |index| {
        let cell = record.cell(index).replace(',', ".");
        cell.parse::<f64>().is_ok_and(|millis| (1e12..1e13).contains(&millis))
    };
    let is_flag = |index| record.cell(index).is_empty() || boolean(record.cell(index)).is_ok();
    let index = if is_time(CREATED) {
        DISABLED
    } else if is_time(CREATED + 1)
        && (!record.cell(CREATED).is_empty() || record.cell(DISABLED + 1).is_empty())
    {
        CREATED
    } else {
        return None;
    };
    (is_flag(2) && is_flag(index)).then(|| record.cell(index))
}
