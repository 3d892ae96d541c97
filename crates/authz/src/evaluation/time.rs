//! Evaluates time policies, in UTC.

use jiff::{Span, Timestamp, civil::DateTime, tz::TimeZone};
use keyraft_model::{UnixMs, authorization::TimeRule};

use super::policies::Verdict;
use crate::Requester;

/// The field at fault and the message.
type Fault = (&'static str, String);

/// A [`TimeRule`] with its text parsed.
struct Schedule {
    not_before: Option<DateTime>,
    not_after: Option<DateTime>,
    /// The first and last year, month, day, hour and minute.
    ranges: [Option<(i32, i32)>; 5],
}

impl Schedule {
    fn of(rule: &TimeRule) -> Result<Self, Fault> {
        let date = |field, text: Option<&String>| {
            let fault = |text| (field, format!("Unable not parse a date using format [{text}]"));
            present(text).map(|text| parse(text).ok_or_else(|| fault(text))).transpose()
        };
        Ok(Self {
            not_before: date("notBefore", rule.not_before.as_ref())?,
            not_after: date("notOnOrAfter", rule.not_on_or_after.as_ref())?,
            ranges: [
                range(["year", "yearEnd"], [&rule.year, &rule.year_end])?,
                range(["month", "monthEnd"], [&rule.month, &rule.month_end])?,
                range(["dayMonth", "dayMonthEnd"], [&rule.day_month, &rule.day_month_end])?,
                range(["hour", "hourEnd"], [&rule.hour, &rule.hour_end])?,
                range(["minute", "minuteEnd"], [&rule.minute, &rule.minute_end])?,
            ],
        })
    }
}

fn present(text: Option<&String>) -> Option<&str> {
    text.map(|text| text.trim()).filter(|text| !text.is_empty())
}

/// Parses a start and an end. A start alone is one value; an end alone is every value up to it.
fn range(fields: [&'static str; 2], texts: [&Option<String>; 2]) -> Result<Option<(i32, i32)>, Fault> {
    let number = |at: usize| {
        let fault = |_| (fields[at], format!("{} must be a whole number", fields[at]));
        present(texts[at].as_ref()).map(|text| text.parse::<i32>().map_err(fault)).transpose()
    };
    let start = number(0)?;
    Ok(number(1)?.or(start).map(|end| (start.unwrap_or(i32::MIN), end)))
}

/// Whether a range has a value. One that ends before it starts wraps around, as the hours 22 to 6 do.
fn includes(first: i32, last: i32, value: i32) -> bool {
    if first <= last { (first..=last).contains(&value) } else { value >= first || value <= last }
}

/// Parses `yyyy-MM-dd HH:mm:ss` or `yyyy-MM-dd`. As in Java, a field that is too large carries over, and text after the
/// seconds is ignored.
fn parse(text: &str) -> Option<DateTime> {
    let whole = if text.len() == 10 { format!("{text} 00:00:00") } else { text.to_owned() };
    let mut rest = whole.as_str();
    let mut field = |separator: &str| {
        rest = rest.strip_prefix(separator)?.trim_start();
        let digits;
        (digits, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
        digits.parse::<u32>().ok().map(i64::from)
    };
    let year = field("")?;
    let month = field("-")?;
    let day = field("-")?;
    let seconds = (day - 1) * 86_400 + field(" ")? * 3600 + field(":")? * 60 + field(":")?;
    let new_year = DateTime::new(year.try_into().ok()?, 1, 1, 0, 0, 0, 0).ok()?;
    let first_of_month = new_year.checked_add(Span::new().try_months(month - 1).ok()?).ok()?;
    first_of_month.checked_add(Span::new().try_seconds(seconds).ok()?).ok()
}

pub(super) fn is_readable(rule: &TimeRule) -> bool {
    Schedule::of(rule).is_ok()
}

pub(super) fn check(rule: &TimeRule) -> Result<(), Fault> {
    let schedule = Schedule::of(rule)?;
    if schedule.not_before.zip(schedule.not_after).is_some_and(|(first, last)| last < first) {
        return Err(("notOnOrAfter", "Expire time can't be set to a date before start time".to_owned()));
    }
    Ok(())
}

fn time_of(requester: &Requester) -> Option<DateTime> {
    match requester.context.get(Requester::TIME_ATTRIBUTE).and_then(|values| values.first()) {
        Some(text) => parse(text),
        None if requester.now == UnixMs::default() => None,
        None => Some(TimeZone::UTC.to_datetime(Timestamp::from_second(requester.now.secs()).ok()?)),
    }
}

pub(super) fn verdict(rule: &TimeRule, requester: &Requester) -> Verdict {
    let Ok(schedule) = Schedule::of(rule) else {
        return Verdict::unknown("A date or number of the policy is not valid.");
    };
    let Some(now) = time_of(requester) else {
        return Verdict::unknown("The time of the request is missing or not valid.");
    };
    let values: [i32; 5] =
        [now.year().into(), now.month().into(), now.day().into(), now.hour().into(), now.minute().into()];
    let mut ranges = schedule.ranges.into_iter().zip(values);
    if schedule.not_before.is_some_and(|first| now < first) {
        Verdict::deny("The policy's start time has not come.")
    } else if schedule.not_after.is_some_and(|last| now > last) {
        // Despite the name `notOnOrAfter`, Keycloak still grants in that second.
        Verdict::deny("The policy's expiry time has passed.")
    } else if schedule.ranges[0].is_some_and(|(first, last)| last < first) {
        Verdict::deny("The policy's last year is before its first.")
    } else if ranges.any(|(range, value)| range.is_some_and(|(first, last)| !includes(first, last, value))) {
        Verdict::deny("The year, month, day, hour or minute is outside the policy's range.")
    } else {
        Verdict::grant("The time is within the policy's limits.")
    }
}
