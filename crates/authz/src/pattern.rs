//! Regular expressions from realm settings and policies. They must match the whole string, like Java's `matches()`.

mod dialect;
mod extractor;
mod properties;

use regex_lite::{Regex, RegexBuilder};

pub use self::extractor::Extractor;

/// The maximum size of a pattern's source, in bytes.
const MAX_TEXT: usize = 64 * 1024;
/// The maximum size in bytes of a compiled pattern, and also of all its look-aheads together. It is enough for
/// `.{1,10000}`.
const MAX_SIZE: usize = 1024 * 1024;
/// The most look-aheads in a pattern; each scans the string again.
const MAX_AHEAD: usize = 64;
/// The number of capturing groups up to which an expression may have its full size.
const USUAL_GROUPS: usize = 32;

/// A compiled pattern. Leading look-aheads (`^(?=.*\d)(?!.*x).{8,}$`), which most password patterns use, are compiled
/// separately. The engine supports them nowhere else.
#[derive(Clone, Debug)]
pub struct Pattern {
    ahead: Vec<(bool, Regex)>,
    whole: Regex,
}

impl Pattern {
    /// Compiles a pattern; `None` if it is invalid, too large, or cannot run in linear time.
    pub fn new(text: &str) -> Option<Self> {
        Self::one_of(1, text)
    }

    /// Compiles a pattern only if it has the meaning that it has in Java. A policy needs that, because a failure to match
    /// can grant access too.
    pub(crate) fn exact(text: &str) -> Option<Self> {
        Self::new(&dialect::translate(text)?)
    }

    /// Compiles one of `count` patterns that share one memory limit.
    pub fn one_of(count: usize, text: &str) -> Option<Self> {
        if text.len() > MAX_TEXT {
            return None;
        }
        let mut rest = text.strip_prefix('^').unwrap_or(text);
        let mut ahead = Vec::new();
        while let Some(inner) = rest.strip_prefix("(?=").or_else(|| rest.strip_prefix("(?!")) {
            let end = group_end(inner)?;
            ahead.push((rest.starts_with("(?="), &inner[..end]));
            rest = &inner[end + 1..];
        }
        if ahead.len() > MAX_AHEAD {
            return None;
        }
        let size = MAX_SIZE / count.max(1);
        let ahead = ahead
            .iter()
            .map(|(wanted, inner)| Some((*wanted, compile(&format!("^(?:{inner})"), size / ahead.len())?)))
            .collect::<Option<_>>()?;
        Some(Self { ahead, whole: compile(&format!("^(?:{rest})$"), size)? })
    }

    /// Whether all of `text` matches.
    pub fn matches(&self, text: &str) -> bool {
        self.ahead.iter().all(|(wanted, regex)| regex.is_match(text) == *wanted) && self.whole.is_match(text)
    }
}

/// A search takes the expression's size again for each capturing group, which the engine's limit does not count.
fn compile(text: &str, size: usize) -> Option<Regex> {
    let spelt = properties::expand(text)?;
    // Each repetition has its own copy of the ranges: `\p{L}{1,255}` takes more than a megabyte.
    let size = if spelt == text { size } else { 4 * size };
    let within = |size| RegexBuilder::new(&spelt).size_limit(size).build().ok();
    let regex = within(size)?;
    let groups = regex.captures_len();
    if groups <= USUAL_GROUPS { Some(regex) } else { within(size * USUAL_GROUPS / groups) }
}

/// Returns the position that closes the group that was opened just before `text`.
pub fn group_end(text: &str) -> Option<usize> {
    let (mut depth, mut in_class, mut escaped) = (0usize, false, false);
    for (at, c) in text.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '[' if !in_class => in_class = true,
            ']' if in_class => in_class = false,
            '(' if !in_class => depth += 1,
            ')' if !in_class && depth == 0 => return Some(at),
            ')' if !in_class => depth -= 1,
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leading_look_aheads_must_all_match() {
        let pattern = Pattern::new(r"^(?=.*[a-z])(?=.*[)\d])(?!.*zz).{3,}$").expect("it compiles");

        assert!(pattern.matches("abc1"));
        assert!(!pattern.matches("abcd"));
        assert!(!pattern.matches("1234"));
        assert!(!pattern.matches("a1zz"));
    }

    #[test]
    fn the_whole_text_must_match() {
        let pattern = Pattern::new("a|b").expect("it compiles");

        assert!(pattern.matches("b"));
        assert!(!pattern.matches("bc"));
        assert!(!pattern.matches("b\n"));
        assert!(Pattern::new("[").is_none());
    }

    #[test]
    fn unicode_properties_match_as_in_java() {
        for (text, good, bad) in [
            (r"^[\p{L}\p{M} .'-]{1,255}$", "Żaneta d'李", "R2"),
            (r"(?=.*\p{Lu})\pL+\P{L}", "éÉ1", "éé1"),
            (r"[\p{Alnum}-]+", "a-1", "ä-1"),
            (r"\p{IsCyrillic}+", "да", "da"),
            (r"\\p", r"\p", "p"),
        ] {
            let pattern = Pattern::new(text).expect(text);

            assert!(pattern.matches(good) && !pattern.matches(bad), "{text}");
        }
        assert!(Pattern::new(r"\p{Nothing}").is_none());
    }

    #[test]
    fn pattern_that_needs_too_much_memory_is_rejected() {
        for (part, times) in [("(?=a)", 65), ("(?=a{20000})", 2), ("a{200000}", 1), ("(a)", 5_000)] {
            assert!(Pattern::new(&part.repeat(times)).is_none(), "{part}");
        }
    }

    #[test]
    fn large_realistic_patterns_are_accepted() {
        let many_ahead = "(?=.{2,255}$)".repeat(20) + ".*";
        let many_groups = "([0-9a-f]{1,4}:?){0,7}".repeat(40);

        for text in
            [r"^[\wÀ-ž .'-]{1,255}$", ".{1,10000}", r"([a-z0-9-]{1,63}\.?){1,127}", &many_ahead, &many_groups]
        {
            assert!(Pattern::new(text).is_some_and(|pattern| pattern.matches("abc")), "{text}");
        }
    }
}
