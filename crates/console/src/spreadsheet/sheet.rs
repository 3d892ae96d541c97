//! A file whose encoding, header and rows have been checked.

use encoding_rs::Encoding;

use super::{
    MAX_BYTES, MAX_CELL, MAX_COLUMNS, MAX_ROWS, SheetFormat, Unreadable, column_letters, encoding,
    header::{self, Header},
    quoted,
    records::{Record, Records},
};

/// The number of row numbers that a note lists.
const LISTED_ROWS: usize = 5;

/// A column that has a heading or a value.
#[derive(Debug)]
pub struct Column {
    /// Its position in the file, from 0.
    pub index: usize,
    /// Its heading, which may be empty.
    pub heading: String,
}

impl Column {
    /// Its name in a spreadsheet, such as `C`.
    pub fn letters(&self) -> String {
        column_letters(self.index)
    }
}

impl std::fmt::Display for Column {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let heading = if self.heading.is_empty() { "no heading".into() } else { quoted(&self.heading) };
        write!(f, "{} ({heading})", self.letters())
    }
}

/// A table with a header. It keeps the text and splits it again on demand, since cells take many times its memory.
pub struct Sheet {
    text: String,
    encoding: &'static Encoding,
    header: Header,
    /// The columns, without the empty ones.
    pub columns: Vec<Column>,
    /// The number of rows below the header, without the empty ones.
    pub row_count: usize,
    /// One sentence for each thing that was left out or assumed.
    pub notes: Vec<String>,
}

impl Sheet {
    /// Reads a CSV file.
    ///
    /// # Errors
    /// Fails if the file is broken, ambiguous, without rows or beyond a limit.
    pub fn read(bytes: &[u8], format: &SheetFormat) -> Result<Self, Unreadable> {
        if bytes.len() > MAX_BYTES {
            return Err(Unreadable(format!("The file has more than {} MiB. Split it.", MAX_BYTES >> 20)));
        }
        let (mut text, encoding) = encoding::decode(bytes, format.encoding.as_deref())?;
        let declared = header::take_declaration(&mut text);
        let named = format.separator.as_deref().map(header::parse_separator).transpose()?;
        let header = header::find(&text, named.or(declared), format.header_row)?;
        let mut sheet = Self { text, encoding, header, columns: Vec::new(), row_count: 0, notes: Vec::new() };
        if encoding == encoding_rs::WINDOWS_1252 && format.encoding.is_none() {
            sheet.notes.push(
                "The encoding is assumed to be Windows-1252. Check the names that have accents.".into(),
            );
        }
        sheet.check_rows()?;
        sheet.check_columns()?;
        Ok(sheet)
    }

    /// One sentence on how the file was read.
    pub fn describe(&self) -> String {
        let separator = match self.header.separator {
            ',' => "commas".into(),
            ';' => "semicolons".into(),
            '\t' => "tabs".into(),
            other => format!("{other:?}"),
        };
        let encoding = self.encoding.name();
        let row = self.header.record.number;
        format!("Read as {encoding}, separated by {separator}, with the headings in row {row}.")
    }

    /// Returns each row's number, and its cell for each of [`Self::columns`].
    pub fn rows(&self) -> impl Iterator<Item = (u32, Vec<String>)> {
        // `read` has met any error already.
        let records = self.records().map_while(Result::ok).filter(|record| self.is_data(record));
        records.map(|record| {
            (record.number, self.columns.iter().map(|column| record.cell(column.index).to_owned()).collect())
        })
    }

    fn records(&self) -> Records<'_> {
        Records::new(&self.text, self.header.separator)
    }

    fn is_data(&self, record: &Record) -> bool {
        record.number > self.header.record.number && record.cells != self.header.record.cells
    }

    /// Checks every row, and sets the columns, the number of rows and the notes.
    fn check_rows(&mut self) -> Result<(), Unreadable> {
        let header = &self.header.record;
        let mut is_used: Vec<_> = header.cells.iter().map(|heading| !heading.is_empty()).collect();
        let headed = is_used.iter().rposition(|is_used| *is_used).map_or(0, |last| last + 1);
        let mut titles = Vec::new();
        let mut repeats = Vec::new();
        let mut widths = Vec::new();
        for record in self.records() {
            let record = record?;
            self.check_cells(&record)?;
            if record.number < header.number {
                titles.push(record.number);
            } else if !self.is_data(&record) {
                repeats.extend((record.number > header.number).then_some(record.number));
            } else if widths.len() == MAX_ROWS {
                let row = record.number;
                return Err(Unreadable(format!(
                    "The file has more than {MAX_ROWS} users. Split it before row {row}."
                )));
            } else {
                for (index, _) in record.cells.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
                    *is_used
                        .get_mut(index)
                        .ok_or_else(|| self.surplus(record.number, record.cells.len()))? = true;
                }
                widths.push((record.number, record.cells.len()));
            }
        }
        let Some(narrowest) = widths.iter().map(|(_, width)| *width).min() else {
            return Err(Unreadable(format!(
                "The file has no rows below the headings in row {}.",
                header.number
            )));
        };
        // An empty surplus cell also shows that values have moved, unless every row ends with one.
        if let Some((row, width)) =
            widths.iter().find(|(_, width)| *width > narrowest.max(header.cells.len()))
        {
            return Err(self.surplus(*row, *width));
        }
        // A footer, or a row with another separator, would otherwise become a username.
        if let Some((row, _)) = widths.iter().find(|(_, width)| *width == 1 && headed > 1) {
            let separator = self.header.separator;
            return Err(Unreadable(format!(
                "Row {row} has no separator {separator:?}. Complete or delete the row."
            )));
        }
        let short: Vec<_> = widths.iter().filter(|(_, width)| *width < headed).map(|(row, _)| *row).collect();
        self.notes.extend(note("Left out above the headings", &titles));
        self.notes.extend(note("Left out as a repetition of the headings", &repeats));
        self.notes.extend(note("Shorter than the header, so the last columns count as empty", &short));
        let used = header.cells.iter().enumerate().filter(|(index, _)| is_used[*index]);
        self.columns = used.map(|(index, heading)| Column { index, heading: heading.clone() }).collect();
        self.row_count = widths.len();
        Ok(())
    }

    fn check_cells(&self, record: &Record) -> Result<(), Unreadable> {
        for (index, cell) in record.cells.iter().enumerate() {
            let cause = if cell.contains(|c: char| c.is_ascii() && encoding::is_damaged(c)) {
                "the cell has an invisible control character. Type its value again.".to_owned()
            } else if cell.contains(encoding::is_damaged) {
                format!(
                    "this is not {} text. The file mixes encodings or is damaged. Correct the cell and save the file \
                     as \"CSV UTF-8\", or name its encoding.",
                    self.encoding.name()
                )
            } else if cell.chars().count() > MAX_CELL {
                format!("a cell may have {MAX_CELL} characters.")
            } else {
                continue;
            };
            return Err(Unreadable(format!(
                "Row {}, column {}: {cause}",
                record.number,
                column_letters(index)
            )));
        }
        Ok(())
    }

    fn surplus(&self, row: u32, width: usize) -> Unreadable {
        let Header { record, separator, .. } = &self.header;
        Unreadable(format!(
            "Row {row} has {width} cells, but the header in row {} has {}. Put a value that contains {separator:?} in \
             quotes, or add the missing heading.",
            record.number,
            record.cells.len()
        ))
    }

    fn check_columns(&self) -> Result<(), Unreadable> {
        if self.columns.len() > MAX_COLUMNS {
            return Err(Unreadable(format!("The file has more than {MAX_COLUMNS} columns. Delete some.")));
        }
        let mut seen = std::collections::HashMap::new();
        for column in self.columns.iter().filter(|column| !column.heading.is_empty()) {
            if let Some(first) = seen.insert(&column.heading, column) {
                return Err(Unreadable(format!(
                    "Row {}: columns {} and {column} have the same heading. Rename or delete one.",
                    self.header.record.number,
                    first.letters()
                )));
            }
        }
        Ok(())
    }
}

fn note(what: &str, rows: &[u32]) -> Option<String> {
    let listed = rows.iter().take(LISTED_ROWS).map(u32::to_string).collect::<Vec<_>>().join(", ");
    match rows.len() {
        0 => None,
        1 => Some(format!("{what}: row {listed}.")),
        2..=LISTED_ROWS => Some(format!("{what}: rows {listed}.")),
        all => Some(format!("{what}: rows {listed} and {} more.", all - LISTED_ROWS)),
    }
}
