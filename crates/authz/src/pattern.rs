//! Regular expressions from realm settings and policies. A pattern matches as Java's `matches()` does, or is refused.

mod classes;
mod dialect;
mod extractor;
mod properties;
#[cfg(test)]
mod tests;

use regex_lite::{Regex, RegexBuilder};

use self::dialect::{Anchors, Branch, Groups};
pub use self::extractor::Extractor;

/// The maximum size in bytes of a compiled pattern, and also of all its look-aheads together. It is enough for
/// `.{1,10000}`.
const MAX_SIZE: usize = 1536 * 1024;
/// The most look-aheads in a pattern; each scans the string again.
const MAX_AHEAD: usize = 64;

/// A compiled pattern. Look-aheads at the start of an alternative (`^(?=.*\d)(?!.*x).{8,}$`), which most password
/// patterns use, are compiled separately. The engine supports them nowhere else.
#[derive(Clone, Debug)]
pub struct Pattern {
    alternatives: Vec<Alternative>,
    anchors: Anchors,
}

#[derive(Clone, Debug)]
struct Alternative {
    /// Each look-ahead, after whether it must match.
    ahead: Vec<(bool, Regex)>,
    whole: Regex,
}

impl Pattern {
    /// Compiles a pattern; `None` if it is invalid or too large, or if Java's meaning of it is not supported.
    pub fn new(text: &str) -> Option<Self> {
        Self::one_of(1, text)
    }

    /// As [`Self::new`], for one of `count` patterns that share one memory limit.
    pub fn one_of(count: usize, text: &str) -> Option<Self> {
        let translation = dialect::translate(text, Groups::Plain)
            .or_else(|| dialect::translate(ungrouped(text)?, Groups::Plain))?;
        let size = translation.size_limit() / count.max(1);
        let branches = translation.branches;
        let look_aheads: usize = branches.iter().map(|branch| branch.ahead.len()).sum();
        if look_aheads > MAX_AHEAD {
            return None;
        }
        let alternative = |branch: &Branch| {
            let ahead = branch.ahead.iter().map(|(wanted, inner)| {
                Some((*wanted, compile(&format!("^(?:{inner})"), size / look_aheads)?))
            });
            let whole = compile(&format!("^(?:{})$", branch.body), size / branches.len())?;
            Some(Alternative { ahead: ahead.collect::<Option<_>>()?, whole })
        };
        Some(Self {
            alternatives: branches.iter().map(alternative).collect::<Option<_>>()?,
            anchors: translation.anchors,
        })
    }

    /// Whether all of `text` matches; `None` for the rare text in which Java places one of the pattern's anchors
    /// differently. A rule under which a mismatch can grant access must refuse then.
    pub fn test(&self, text: &str) -> Option<bool> {
        let holds = |Alternative { ahead, whole }: &Alternative| {
            ahead.iter().all(|(wanted, regex)| regex.is_match(text) == *wanted) && whole.is_match(text)
        };
        self.anchors.agree_on(text).then(|| self.alternatives.iter().any(holds))
    }

    /// Whether all of `text` is known to match, for a rule under which only a match allows something.
    pub fn matches(&self, text: &str) -> bool {
        self.test(text) == Some(true)
    }
}

/// Removes a group around a whole pattern, so that the look-ahead of `((?=.*\d).{8,})` is at the start. If the two
/// parentheses are no pair, the rest is invalid.
fn ungrouped(text: &str) -> Option<&str> {
    let inner = text.trim_start_matches('^').trim_end_matches('$').strip_prefix('(')?.strip_suffix(')')?;
    Some(inner.strip_prefix("?:").unwrap_or(inner))
}

fn compile(text: &str, size: usize) -> Option<Regex> {
    RegexBuilder::new(text).size_limit(size).build().ok()
}

/// Returns the position that closes the group that was opened just before `text`.
pub fn group_end(text: &str) -> Option<usize> {
    let mut depth = 0usize;
    let mut in_class = false;
    let mut escaped = false;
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
