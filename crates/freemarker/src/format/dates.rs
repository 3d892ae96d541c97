//! Formats dates with the patterns of Java's `SimpleDateFormat`, its named styles, and ISO 8601.

use jiff::{civil::DateTime, tz::Offset};

use crate::{
    Date, ErrorKind,
    error::{Fallible, invalid},
    value::DateKind,
};

#[rustfmt::skip]
pub(super) const MONTHS: [&str; 12] = [
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November",
    "December",
];
pub(super) const WEEKDAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// A part of a pattern. A field is a run of one letter, such as `yyyy`, whose length is its width.
pub(super) enum Part {
    Literal(char),
    Field { letter: char, width: usize },
}

pub(crate) fn require_utc(zone: &str) -> Fallible<()> {
    if matches!(zone, "UTC" | "GMT" | "Etc/UTC" | "Etc/GMT") {
        return Ok(());
    }
    Err(ErrorKind::Unsupported.error("UTC is the only supported time zone"))
}

/// Formats a date with a pattern, a style such as `short` or `long_short`, or `iso` or `xs` with their options.
pub(crate) fn date(date: Date, format: &str) -> Fallible<String> {
    let time = Offset::UTC.to_datetime(date.instant);
    let pattern = match standard_options(format) {
        Some(options) => standard_pattern(date.kind, time, options, format.starts_with("xs"))?,
        None => expand_style(date.kind, format),
    };

    let mut text = String::new();
    for part in parts(&pattern)? {
        match part {
            Part::Literal(character) => text.push(character),
            Part::Field { letter, width } => text.push_str(&field(time, letter, width)?),
        }
    }
    Ok(text)
}

/// Returns what follows `iso` or `xs`.
pub(super) fn standard_options(format: &str) -> Option<&str> {
    format.strip_prefix("iso").or_else(|| format.strip_prefix("xs"))
}

/// Returns the pattern for the format `iso` or `xs` with its options.
fn standard_pattern(kind: DateKind, time: DateTime, options: &str, is_xml_schema: bool) -> Fallible<String> {
    // By default the milliseconds appear without trailing zeros, and not at all if they are zero. No letter
    // of a pattern does that, so they are written into the pattern as literal digits.
    let milliseconds = format!(".{:03}", time.millisecond());
    let mut clock = format!("HH:mm:ss{}", milliseconds.trim_end_matches('0').trim_end_matches('.'));
    let mut has_zone = true;
    for option in options.split([' ', '_']) {
        // `h`, `m`, `s` and `ms` set the accuracy, and `nz` means "no zone".
        match option {
            "h" => "HH".clone_into(&mut clock),
            "m" => "HH:mm".clone_into(&mut clock),
            "s" => "HH:mm:ss".clone_into(&mut clock),
            "ms" => "HH:mm:ss.SSS".clone_into(&mut clock),
            "nz" => has_zone = false,
            // These force the zone or UTC, which is already the case.
            "" | "fz" | "u" | "fu" => {}
            _ => return Err(invalid("malformed date format")),
        }
    }

    let zone = if has_zone { "X" } else { "" };
    Ok(match kind {
        // A date without a time has a zone in XML Schema, but not in ISO 8601.
        DateKind::Date => format!("yyyy-MM-dd{}", if is_xml_schema { zone } else { "" }),
        DateKind::Time => format!("{clock}{zone}"),
        DateKind::DateTime => format!("yyyy-MM-dd'T'{clock}{zone}"),
    })
}

/// The patterns of a named style, such as `short`, as in Java 21 and later, but with a plain space before AM and PM.
struct Style {
    day: &'static str,
    clock: &'static str,
}

impl Style {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "short" => Self { day: "M/d/yy", clock: "h:mm a" },
            "medium" | "" => Self { day: "MMM d, y", clock: "h:mm:ss a" },
            "long" => Self { day: "MMMM d, y", clock: "h:mm:ss a z" },
            "full" => Self { day: "EEEE, MMMM d, y", clock: "h:mm:ss a zzzz" },
            _ => return None,
        })
    }
}

/// Returns the pattern of a style, and any other format as it is.
pub(super) fn expand_style(kind: DateKind, format: &str) -> String {
    // `long_short` has one style for the day and another for the time.
    let (first, second) = format.split_once('_').unwrap_or((format, format));
    match (Style::named(first), Style::named(second), kind) {
        (Some(style), _, DateKind::Date) => style.day.to_owned(),
        (Some(style), _, DateKind::Time) => style.clock.to_owned(),
        (Some(for_day), Some(for_clock), DateKind::DateTime) => {
            format!("{}, {}", for_day.day, for_clock.clock)
        }
        _ => format.to_owned(),
    }
}

/// Splits a pattern into fields and literal characters. Text between apostrophes is literal.
pub(super) fn parts(pattern: &str) -> Fallible<Vec<Part>> {
    let mut parts = Vec::new();
    let mut is_quoted = false;
    let mut characters = pattern.chars().peekable();
    while let Some(character) = characters.next() {
        if character == '\'' {
            // Two apostrophes stand for a literal one. A single one starts or ends a quotation.
            if characters.next_if_eq(&'\'').is_some() {
                parts.push(Part::Literal('\''));
            } else {
                is_quoted = !is_quoted;
            }
        } else if character.is_ascii_alphabetic() && !is_quoted {
            let width = 1 + std::iter::from_fn(|| characters.next_if_eq(&character)).count();
            parts.push(Part::Field { letter: character, width });
        } else {
            parts.push(Part::Literal(character));
        }
    }
    if is_quoted { Err(invalid("malformed date format")) } else { Ok(parts) }
}

/// Returns the name of a month or weekday by its number, which starts at 1. A width below 4 cuts the name to
/// three letters.
fn name(names: &[&str], number: i8, width: usize) -> String {
    let name = names[usize::from(number.unsigned_abs() - 1)];
    if width >= 4 { name } else { &name[..3] }.to_owned()
}

/// Returns the year that a date's week belongs to.
///
/// In the US, the first week of a year is the one from Sunday to Saturday that has January 1.
fn week_year(time: DateTime) -> i16 {
    // `% 7` turns Sunday from 7 into 0.
    let days_until_saturday = 6 - time.weekday().to_monday_one_offset() % 7;
    let week_has_new_year = time.month() == 12 && time.day() + days_until_saturday > 31;
    if week_has_new_year { time.year() + 1 } else { time.year() }
}

/// Formats one field. The letters are those of `SimpleDateFormat`.
fn field(time: DateTime, letter: char, width: usize) -> Fallible<String> {
    let weekday = time.weekday().to_monday_one_offset();
    let number: i16 = match letter {
        'y' => time.year(),
        'Y' => week_year(time),
        'M' | 'L' if width >= 3 => return Ok(name(&MONTHS, time.month(), width)),
        'M' | 'L' => time.month().into(),
        'd' => time.day().into(),
        'D' => time.day_of_year(),
        'E' => return Ok(name(&WEEKDAYS, weekday, width)),
        'u' => weekday.into(),
        // The hour runs from 0 to 23 for `H`, 1 to 24 for `k`, 0 to 11 for `K`, and 1 to 12 for `h`.
        'H' => time.hour().into(),
        'k' => ((time.hour() + 23) % 24 + 1).into(),
        'K' => (time.hour() % 12).into(),
        'h' => ((time.hour() + 11) % 12 + 1).into(),
        'm' => time.minute().into(),
        's' => time.second().into(),
        'S' => time.millisecond(),
        'a' => return Ok(if time.hour() < 12 { "AM" } else { "PM" }.to_owned()),
        'G' => return Ok("AD".to_owned()),
        'z' => return Ok(if width >= 4 { "Coordinated Universal Time" } else { "UTC" }.to_owned()),
        'Z' => return Ok("+0000".to_owned()),
        'X' => return Ok("Z".to_owned()),
        _ => return Err(ErrorKind::Unsupported.error("unsupported letter in a date format")),
    };

    // `yy` is the last two digits of the year. Every number is padded with zeros to the field's width.
    let digits = if width == 2 && matches!(letter, 'y' | 'Y') { number % 100 } else { number }.to_string();
    Ok("0".repeat(width.saturating_sub(digits.len())) + &digits)
}
