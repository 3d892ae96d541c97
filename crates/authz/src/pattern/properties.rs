//! Looks up Java's `\p{L}`, `\p{IsLatin}` and `\p{Alnum}`, which the engine does not support.

use std::sync::LazyLock;

use regex_syntax::hir::{Class, ClassUnicode, HirKind};

/// The POSIX classes, which are ASCII-only in Java.
const POSIX: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
    "XDigit", "Space",
];

/// The names after `Is` that mean in Java what they mean in Unicode, besides categories and scripts.
const BINARY: [&str; 8] =
    ["Alphabetic", "Assigned", "Control", "Digit", "Ideographic", "Letter", "Punctuation", "White_Space"];

/// Returns the characters of a property; `None` for an unknown one.
pub(super) fn class(name: &str, ignores_case: bool) -> Option<ClassUnicode> {
    if POSIX.contains(&name) {
        let name = if ignores_case && matches!(name, "Lower" | "Upper") { "Alpha" } else { name };
        return parse(&format!("[[:{}:]]", name.to_lowercase()));
    }
    let script = |name: &str| parse(&format!(r"\p{{sc={name}}}"));
    match (name.split_once('='), name.strip_prefix("Is")) {
        (Some(("gc" | "general_category", name)), _) => category(name, ignores_case),
        (Some(("sc" | "script", name)), _) => script(name),
        (_, Some(name))
            if BINARY.contains(&name) || (!ignores_case && matches!(name, "Lowercase" | "Uppercase")) =>
        {
            parse(&format!(r"\p{{{name}}}"))
        }
        (_, Some(name)) => category(name, ignores_case).or_else(|| script(name)),
        _ => category(name, ignores_case),
    }
}

/// Java knows only the short names of categories.
fn category(name: &str, ignores_case: bool) -> Option<ClassUnicode> {
    let name = if ignores_case && matches!(name, "Ll" | "Lt" | "Lu") { "LC" } else { name };
    let is_short = matches!(name.as_bytes(), b"LC" | [b'A'..=b'Z'] | [b'A'..=b'Z', b'a'..=b'z']);
    parse(&format!(r"\p{{gc={name}}}")).filter(|_| is_short)
}

fn parse(class: &str) -> Option<ClassUnicode> {
    match regex_syntax::parse(class).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => Some(class),
        _ => None,
    }
}

pub(super) fn is_combining_mark(c: char) -> bool {
    static MARKS: LazyLock<ClassUnicode> =
        LazyLock::new(|| category("Mn", false).expect("the general categories are compiled in"));
    let ranges = MARKS.ranges();
    ranges.get(ranges.partition_point(|range| range.end() < c)).is_some_and(|range| range.start() <= c)
}
