//! Expands Java's `\p{L}`, `\p{IsLatin}` and `\p{Alnum}`, which the engine does not support, into character ranges.

use std::fmt::Write as _;

use regex_syntax::hir::{Class, HirKind};

/// The most properties in one expression; each may expand to hundreds of ranges.
const MAX_PROPERTIES: usize = 32;
/// The POSIX classes, which are ASCII-only in Java.
const POSIX: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
    "XDigit", "Space",
];

/// Expands the properties of an expression; `None` for an unknown one, or too many.
pub(super) fn expand(text: &str) -> Option<String> {
    let (mut out, mut in_class, mut left) = (String::new(), false, MAX_PROPERTIES);
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            in_class = c == '[' || in_class && c != ']';
            out.push(c);
            continue;
        }
        let escaped = chars.next()?;
        if !matches!(escaped, 'p' | 'P') {
            out.extend([c, escaped]);
            continue;
        }
        left = left.checked_sub(1)?;
        let rest = chars.as_str();
        let (name, rest) =
            rest.strip_prefix('{').map_or_else(|| rest.split_at_checked(1), |rest| rest.split_once('}'))?;
        chars = rest.chars();
        let ranges = ranges(name, escaped == 'P')?;
        out.extend(if in_class { ["", &ranges, ""] } else { ["[", &ranges, "]"] });
    }
    Some(out)
}

fn ranges(name: &str, is_negated: bool) -> Option<String> {
    let class = if POSIX.contains(&name) {
        format!("[[:{}:]]", name.to_lowercase())
    } else {
        format!(r"\p{{{name}}}")
    };
    let HirKind::Class(Class::Unicode(mut class)) = regex_syntax::parse(&class).ok()?.into_kind() else {
        return None;
    };
    if is_negated {
        class.negate();
    }
    let mut text = String::new();
    for range in class.ranges() {
        write!(text, r"\x{{{:x}}}-\x{{{:x}}}", u32::from(range.start()), u32::from(range.end())).ok()?;
    }
    Some(text)
}
