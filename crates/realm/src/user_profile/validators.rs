//! Implements Keycloak's attribute validators.

use keyraft_authz::pattern::Pattern;
use keyraft_model::{JsonObject, ProviderDescriptor, Setting, setting::validator_config, user_attribute};
use serde_json::Value;

use super::{Attribute, ProfileFault, email};
use crate::settings::validators::{INTERNAL, VALIDATORS};

/// Whether a validator of this id runs for this attribute.
pub(super) fn exists(id: &str, attribute: &str) -> bool {
    ProviderDescriptor::find(VALIDATORS, id).is_some()
        || INTERNAL.iter().any(|(known, only)| *known == id && only.is_none_or(|only| only == attribute))
}

/// The validators that report each invalid value. The others stop at the first.
const REPORT_EVERY_VALUE: [&str; 3] = ["email", "uri", "iso-date"];

/// The further characters that usernames have in Entra ID, Active Directory and WordPress, as in `ann#EXT#@example.com`.
const IN_IMPORTED_USERNAMES: [char; 8] = ['#', '\'', '!', '^', '~', '$', '\\', ' '];

/// The origin of a username, which decides how far the rules for choosing one apply.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UsernameOrigin {
    /// All rules apply. This also stands for any other attribute.
    Chosen,
    /// It may have all characters of an email address.
    Email,
    /// It may also be short, and have [`IN_IMPORTED_USERNAMES`].
    Imported,
}

impl UsernameOrigin {
    /// Whether a username passes a validator that would refuse it as a chosen one.
    fn exempts(self, validator: &str, rules: &JsonObject, value: &str) -> bool {
        let is_imported = self == Self::Imported && value.trim() == value;
        match validator {
            "username-prohibited-characters" if self != Self::Chosen => {
                email::is_email_within(value, usize::MAX)
                    || (is_imported && is_username(&value.replace(IN_IMPORTED_USERNAMES, "")))
            }
            "length" if is_imported => {
                let length = u32::try_from(value.encode_utf16().count()).unwrap_or(u32::MAX);
                within((None, number(rules, validator_config::MAX)), length.into())
            }
            _ => false,
        }
    }
}

/// Returns the violations in an attribute's values.
pub(super) fn faults(
    attribute: &Attribute,
    required: bool,
    values: &[String],
    username: UsernameOrigin,
) -> Vec<ProfileFault> {
    let mut faults: Vec<ProfileFault> = count(attribute, required, values).into_iter().collect();
    for (name, rules) in &attribute.validations {
        let wrong = values.iter().filter(|value| !value.is_empty() && !username.exempts(name, rules, value));
        let wrong = wrong.filter_map(|value| broken(name, rules, value));
        let most = if REPORT_EVERY_VALUE.contains(&name.as_str()) { usize::MAX } else { 1 };
        faults.extend(wrong.take(most).chain(missing(name, values)).map(|(message, params)| {
            let configured =
                rules.get("error-message").and_then(Value::as_str).filter(|text| !text.is_empty());
            ProfileFault {
                field: attribute.name.clone(),
                message: configured.map_or(message, str::to_owned),
                params,
            }
        }));
    }
    faults
}

fn count(attribute: &Attribute, required: bool, values: &[String]) -> Option<ProfileFault> {
    let rules = attribute.validations.get("multivalued");
    let bound = |setting| number(rules?, setting);
    let (least, most) = if attribute.multivalued {
        (bound(validator_config::MIN).unwrap_or(0.0), bound(validator_config::MAX).unwrap_or(f64::MAX))
    } else {
        (
            bound(validator_config::MIN)
                .unwrap_or(if required && attribute.name != user_attribute::USERNAME { 1.0 } else { 0.0 }),
            1.0,
        )
    };
    let count = u32::try_from(values.len()).unwrap_or(u32::MAX);
    let fits = (least..=most).contains(&f64::from(count));
    (!fits).then(|| {
        ProfileFault::new(&attribute.name, "error-invalid-multivalued-size", vec![plain(least), plain(most)])
    })
}

type Broken = (String, Vec<Value>);

fn broken(validator: &str, rules: &JsonObject, value: &str) -> Option<Broken> {
    let say = |fits: bool, message: &str| (!fits).then(|| (message.to_owned(), vec![]));
    match validator {
        "length" => length(rules, value),
        "integer" => integer(rules, value),
        "double" => double(rules, value),
        "email" => {
            let max = number(rules, validator_config::MAX_LOCAL_LENGTH).map_or(email::MAX_LOCAL, as_size);
            (!email::is_email_within(value, max))
                .then(|| ("error-invalid-email".to_owned(), vec![value.into()]))
        }
        "uri" => uri(rules, value),
        "pattern" => {
            let pattern = rules.get("pattern").and_then(Value::as_str).unwrap_or_default();
            let fits = Pattern::new(pattern).is_some_and(|pattern| pattern.matches(value));
            (!fits).then(|| ("error-pattern-no-match".to_owned(), vec![pattern.into()]))
        }
        "options" => {
            let options = rules.get("options").and_then(Value::as_array);
            say(
                options.is_some_and(|options| options.iter().any(|option| option == value)),
                "error-invalid-value",
            )
        }
        "local-date" => say(is_local_date(value), "error-invalid-date"),
        "iso-date" => (!is_iso_date(value)).then(|| ("error-invalid-date".to_owned(), vec![value.into()])),
        "person-name-prohibited-characters" => {
            say(is_person_name(value), "error-person-name-invalid-character")
        }
        "username-prohibited-characters" => say(is_username(value), "error-username-invalid-character"),
        // Some devices send an accented letter as a plain one and a combining mark.
        "up-username-not-idn-homograph" => {
            say(is_latin(&keyraft_model::name_forms::composed(value)), "error-username-invalid-character")
        }
        _ => None,
    }
}

/// Returns the violation of a validator that requires a value.
fn missing(validator: &str, values: &[String]) -> Option<Broken> {
    let none = values.is_empty().then(|| Value::Array(vec![]));
    match validator {
        "not-empty" => none.map(|none| ("error-empty".to_owned(), vec![none])),
        "not-blank" => {
            let blank =
                || values.iter().find(|value| value.trim().is_empty()).map(|value| value.as_str().into());
            none.or_else(blank).map(|blank| ("error-invalid-blank".to_owned(), vec![blank]))
        }
        _ => None,
    }
}

/// Reads a configured number, which may be a string.
pub(super) fn number(rules: &JsonObject, setting: Setting<Option<f64>>) -> Option<f64> {
    match rules.get(setting.key)? {
        Value::Number(number) => number.as_f64(),
        Value::String(text) => setting.parse(Some(text)),
        _ => None,
    }
}

/// Whether a configured boolean, which may be a string, is true.
fn is_on(rules: &JsonObject, setting: Setting<bool>) -> bool {
    let value = rules.get(setting.key);
    value
        .and_then(Value::as_bool)
        .unwrap_or_else(|| setting.parse(value.map(|value| value.as_str().unwrap_or_default())))
}

/// Formats a number as Keycloak does in message parameters: an integer has no decimal point.
#[expect(clippy::cast_possible_truncation, reason = "only whole numbers of a range that i64 holds are cast")]
fn plain(number: f64) -> Value {
    if number.fract() == 0.0 && number.abs() < 9.0e15 {
        Value::from(number as i64)
    } else {
        Value::from(number)
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a saturating cast of a configured bound is what is wanted"
)]
fn as_size(number: f64) -> usize {
    number as usize
}

/// Returns the violation of a range. The configured bounds select one of the three messages.
fn out_of_range(
    (least, most): (Option<f64>, Option<f64>),
    messages: [&str; 3],
    print: fn(f64) -> Value,
) -> Broken {
    let message = match (least, most) {
        (Some(_), Some(_)) => messages[0],
        (Some(_), None) => messages[1],
        _ => messages[2],
    };
    let bound = |bound: Option<f64>| bound.map_or(Value::Null, print);
    (message.to_owned(), vec![bound(least), bound(most)])
}

fn within((least, most): (Option<f64>, Option<f64>), number: f64) -> bool {
    least.is_none_or(|least| number >= least) && most.is_none_or(|most| number <= most)
}

fn length(rules: &JsonObject, value: &str) -> Option<Broken> {
    let bounds = (number(rules, validator_config::MIN), number(rules, validator_config::MAX));
    let text = if is_on(rules, validator_config::TRIM_DISABLED) { value } else { value.trim() };
    let length = u32::try_from(text.encode_utf16().count()).unwrap_or(u32::MAX);
    let messages =
        ["error-invalid-length", "error-invalid-length-too-short", "error-invalid-length-too-long"];
    (!within(bounds, f64::from(length))).then(|| out_of_range(bounds, messages, plain))
}

const RANGE: [&str; 3] =
    ["error-number-out-of-range", "error-number-out-of-range-too-small", "error-number-out-of-range-too-big"];

fn integer(rules: &JsonObject, value: &str) -> Option<Broken> {
    let Ok(whole) = value.parse::<i64>() else { return Some(("error-invalid-number".to_owned(), vec![])) };
    let bounds = (number(rules, validator_config::MIN), number(rules, validator_config::MAX));
    #[expect(clippy::cast_precision_loss, reason = "bounds are compared as the numbers that JSON has")]
    let whole = whole as f64;
    (!within(bounds, whole)).then(|| out_of_range(bounds, RANGE, plain))
}

fn double(rules: &JsonObject, value: &str) -> Option<Broken> {
    let Some(parsed) = value.parse::<f64>().ok().filter(|number| number.is_finite()) else {
        return Some(("error-invalid-number".to_owned(), vec![]));
    };
    let bounds = (number(rules, validator_config::MIN), number(rules, validator_config::MAX));
    (!within(bounds, parsed)).then(|| out_of_range(bounds, RANGE, Value::from))
}

fn uri(rules: &JsonObject, value: &str) -> Option<Broken> {
    let wrong = |why: &str| Some(("error-invalid-uri".to_owned(), vec![value.into(), why.into()]));
    if let Some(at) = value.find(|c: char| c.is_whitespace() || c.is_control() || "\"<>\\^`{|}".contains(c)) {
        let at = value[..at].encode_utf16().count();
        return wrong(&format!("Illegal character in path at index {at}: {value}"));
    }
    let needs_url = is_on(rules, validator_config::REQUIRE_VALID_URL);
    let scheme = match url::Url::parse(value) {
        Err(url::ParseError::RelativeUrlWithoutBase) if needs_url => return wrong("URI is not absolute"),
        Err(url::ParseError::RelativeUrlWithoutBase) => None,
        Err(error) => return wrong(&error.to_string()),
        Ok(url) => Some(url.scheme().to_owned()),
    };
    let is_allowed = |scheme: &str| match rules.get("allowedSchemes").and_then(Value::as_array) {
        Some(schemes) => schemes.iter().any(|allowed| allowed == scheme),
        None => scheme == "http" || scheme == "https",
    };
    if let Some(scheme) = scheme.as_deref().filter(|scheme| !is_allowed(scheme)) {
        return Some(("error-invalid-uri-scheme".to_owned(), vec![value.into(), scheme.into()]));
    }
    if let Some((_, fragment)) =
        value.split_once('#').filter(|_| !is_on(rules, validator_config::ALLOW_FRAGMENT))
    {
        return Some(("error-invalid-uri-fragment".to_owned(), vec![value.into(), fragment.into()]));
    }
    let unknown = scheme.filter(|scheme| needs_url && !URL_SCHEMES.contains(&scheme.as_str()))?;
    wrong(&format!("unknown protocol: {unknown}"))
}

/// The schemes that `requireValidUrl` accepts: those for which Java can build a `URL`.
pub const URL_SCHEMES: [&str; 6] = ["http", "https", "ftp", "file", "jar", "mailto"];

/// Month, day and year with slashes, as Keycloak reads dates in English.
fn is_local_date(value: &str) -> bool {
    let mut parts = value.split('/').map(str::parse::<u16>);
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some(Ok(month)), Some(Ok(day)), Some(Ok(year)), None) => is_date(year, month, day),
        _ => false,
    }
}

fn is_iso_date(value: &str) -> bool {
    let mut parts = value.split('-');
    let part =
        |part: Option<&str>, width: usize| part.filter(|text| text.len() == width)?.parse::<u16>().ok();
    let year = part(parts.next(), 4);
    let month = part(parts.next(), 2);
    let day = part(parts.next(), 2);
    matches!((year, month, day), (Some(y), Some(m), Some(d)) if is_date(y, m, d)) && parts.next().is_none()
}

fn is_date(year: u16, month: u16, day: u16) -> bool {
    // The calendar repeats every 400 years, and jiff's years end at 9999.
    let (Ok(month), Ok(day)) = (month.try_into(), day.try_into()) else { return false };
    jiff::civil::Date::new((year % 400).cast_signed(), month, day).is_ok()
}

/// Characters that are prohibited in usernames and personal names, because they have a meaning in HTML, LDAP, paths or
/// SQL.
const PROHIBITED: &str = "<>&\"$%!#?§;*~/\\|^=[]{}()";

fn is_person_name(value: &str) -> bool {
    let vertical =
        |c: char| matches!(c, '\n' | '\u{b}' | '\u{c}' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}');
    !value.chars().any(|c| PROHIBITED.contains(c) || c.is_ascii_control() || vertical(c))
}

fn is_username(value: &str) -> bool {
    // A bidirectional override would make one username look like another.
    let reorders = |c: char| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    !value.chars().any(|c| {
        PROHIBITED.contains(c) || "',:`".contains(c) || c.is_whitespace() || c.is_control() || reorders(c)
    })
}

/// Whether all letters are Latin. This prevents homograph attacks with look-alikes from other scripts.
fn is_latin(value: &str) -> bool {
    value.chars().all(|c| match c {
        '\0'..='\u{2af}'
        | '\u{1e00}'..='\u{1eff}'
        | '\u{2c60}'..='\u{2c7f}'
        | '\u{a720}'..='\u{a7ff}'
        | '\u{ff21}'..='\u{ff3a}'
        | '\u{ff41}'..='\u{ff5a}' => true,
        '\u{300}'..='\u{36f}'
        | '\u{1ab0}'..='\u{1aff}'
        | '\u{1dc0}'..='\u{1dff}'
        | '\u{20d0}'..='\u{20ff}' => false,
        _ => !c.is_alphanumeric(),
    })
}
