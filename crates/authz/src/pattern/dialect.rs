//! Translates Java's syntax for the engine, which reads some of the same text differently.
//!
//! Only what is understood here is passed on: every character and class is written as code points, and flags are
//! applied. Anything else refuses the pattern.

use super::{
    MAX_SIZE,
    classes::{self, Reader},
    properties,
};

/// The maximum size of a pattern's source, in bytes.
const MAX_TEXT: usize = 64 * 1024;
/// The most nested groups.
const MAX_DEPTH: usize = 50;
/// The characters that end a line in Java.
const LINE_TERMINATORS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// The treatment of capturing groups, each of which costs a search the size of the expression again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Groups {
    Plain,
    Capturing,
}

/// A pattern in the engine's syntax.
pub(super) struct Translation {
    pub(super) branches: Vec<Branch>,
    pub(super) anchors: Anchors,
    has_properties: bool,
}

impl Translation {
    pub(super) fn size_limit(&self) -> usize {
        // Each repetition has its own copy of the ranges: `\p{L}{1,255}` takes more than a megabyte.
        if self.has_properties { 3 * MAX_SIZE } else { MAX_SIZE }
    }
}

/// An outermost alternative with look-aheads, or a run of those without.
#[derive(Default)]
pub(super) struct Branch {
    /// Each look-ahead, after whether it must match.
    pub(super) ahead: Vec<(bool, String)>,
    pub(super) body: String,
}

/// The anchors of a pattern that the engine places as Java does only in most texts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Anchors {
    /// A `$` after which text may remain. Java's also holds before a final line terminator.
    inner_end: bool,
    /// A `^` or `$` under the flag `m`.
    line: bool,
    /// A `\b` or `\B`. Java counts a combining mark as part of the word before it.
    word: bool,
}

impl Anchors {
    pub(super) fn agree_on(self, text: &str) -> bool {
        let may_differ = (self.inner_end && text.ends_with(LINE_TERMINATORS))
            || (self.line && (text.is_empty() || text.contains(LINE_TERMINATORS)))
            || (self.word && text.contains(properties::is_combining_mark));
        !may_differ
    }
}

/// The letters of the flags that are on.
#[derive(Clone, Default)]
pub(super) struct Flags(String);

impl Flags {
    pub(super) fn has(&self, flag: char) -> bool {
        self.0.contains(flag)
    }

    /// Applies a change such as `i-s`. Unicode's letter case, which `u` adds to `i`, is not supported.
    fn change(&mut self, letters: &str) -> Option<()> {
        const KNOWN: &str = "imsux";
        let (on, off) = letters.split_once('-').unwrap_or((letters, ""));
        self.0 = KNOWN
            .chars()
            .filter(|flag| (self.has(*flag) || on.contains(*flag)) && !off.contains(*flag))
            .collect();
        let is_known = on.chars().chain(off.chars()).all(|flag| KNOWN.contains(flag));
        (is_known && !(self.has('i') && self.has('u'))).then_some(())
    }
}

/// Translates an expression; `None` if it is invalid or not supported.
pub(super) fn translate(text: &str, groups: Groups) -> Option<Translation> {
    if text.len() > MAX_TEXT {
        return None;
    }
    let mut parser = Parser { reader: Reader::new(text), groups, anchors: Anchors::default(), depth: 0 };
    let mut branches = vec![parser.branch()?];
    while parser.reader.eat("|") {
        let branch = parser.branch()?;
        match branches.last_mut() {
            Some(last) if last.ahead.is_empty() && branch.ahead.is_empty() => {
                last.body.extend(["|", &branch.body]);
            }
            _ => branches.push(branch),
        }
    }
    let Parser { reader, anchors, .. } = parser;
    reader.rest.is_empty().then_some(Translation { branches, anchors, has_properties: reader.properties > 0 })
}

struct Parser<'a> {
    reader: Reader<'a>,
    groups: Groups,
    anchors: Anchors,
    depth: usize,
}

impl Parser<'_> {
    /// Reads up to the next `|` or `)`.
    fn branch(&mut self) -> Option<Branch> {
        let mut branch = Branch::default();
        let mut is_at_start = self.depth == 0;
        while !self.is_at_branch_end() {
            let wanted = self.reader.rest.starts_with("(?=");
            if is_at_start && (self.reader.eat("(?=") || self.reader.eat("(?!")) {
                branch.ahead.push((wanted, self.group_contents("")?));
            } else if let Some(letters) = self.flags_before(')') {
                self.reader.flags.change(&letters)?;
            } else {
                let atom = self.atom()?;
                is_at_start &= atom == "^";
                branch.body.extend([atom, self.quantifier()?]);
            }
        }
        Some(branch)
    }

    fn is_at_branch_end(&mut self) -> bool {
        self.skip_comments();
        self.reader.rest.is_empty() || self.reader.rest.starts_with(['|', ')'])
    }

    fn skip_comments(&mut self) {
        while self.reader.flags.has('x') {
            self.reader.take_while(classes::is_space);
            if !self.reader.eat("#") {
                break;
            }
            self.reader.take_while(|c| !LINE_TERMINATORS.contains(&c));
        }
    }

    /// Reads `(?i)` or `(?i:`, and returns the letters.
    fn flags_before(&mut self, end: char) -> Option<String> {
        let inner = self.reader.rest.strip_prefix("(?")?;
        let (letters, rest) = inner.split_at(inner.find(|c: char| !c.is_ascii_alphabetic() && c != '-')?);
        self.reader.rest = rest.strip_prefix(end)?;
        Some(letters.to_owned())
    }

    fn atom(&mut self) -> Option<String> {
        if let Some(letters) = self.flags_before(':') {
            return Some(format!("(?:{})", self.group_contents(&letters)?));
        }
        for (anchor, translated) in [(r"\A", "^"), (r"\z", "$"), (r"\b", r"\b"), (r"\B", r"\B")] {
            if self.reader.eat(anchor) {
                self.anchors.word |= matches!(anchor, r"\b" | r"\B");
                return Some(translated.to_owned());
            }
        }
        let class = match self.reader.next_char()? {
            '(' => return self.capturing_group(),
            anchor @ ('^' | '$') => {
                let ends_whole_match =
                    self.groups == Groups::Plain && self.depth == 0 && self.is_at_branch_end();
                self.anchors.inner_end |= anchor == '$' && !ends_whole_match;
                self.anchors.line |= self.reader.flags.has('m');
                return Some(anchor.to_string());
            }
            // Nothing precedes it that could be repeated. This also refuses possessive quantifiers and other look-arounds.
            '?' | '*' | '+' | '{' => return None,
            '.' if self.reader.flags.has('s') => classes::all_except(&[]),
            '.' => classes::all_except(&LINE_TERMINATORS),
            '[' => self.reader.bracketed()?,
            other => self.reader.single(other)?,
        };
        classes::write(&class)
    }

    fn capturing_group(&mut self) -> Option<String> {
        if self.reader.eat("?<") {
            let name = self.reader.take_while(|c| c.is_ascii_alphanumeric());
            if !name.starts_with(|c: char| c.is_ascii_alphabetic()) || !self.reader.eat(">") {
                return None;
            }
        }
        let mark = if self.groups == Groups::Plain { "?:" } else { "" };
        Some(format!("({mark}{})", self.group_contents("")?))
    }

    /// Reads past the `)` of a group, at which its changes of flags end.
    fn group_contents(&mut self, flags: &str) -> Option<String> {
        if self.depth == MAX_DEPTH {
            return None;
        }
        let outer = self.reader.flags.clone();
        self.reader.flags.change(flags)?;
        self.depth += 1;
        let mut contents = self.branch()?.body;
        while self.reader.eat("|") {
            contents.extend(["|", &self.branch()?.body]);
        }
        self.depth -= 1;
        self.reader.flags = outer;
        self.reader.eat(")").then_some(contents)
    }

    /// Reads a greedy or reluctant quantifier, which may be absent. The engine checks its numbers.
    fn quantifier(&mut self) -> Option<String> {
        self.skip_comments();
        let reader = &mut self.reader;
        let start = reader.rest;
        if reader.eat("{") {
            reader.take_while(|c| c.is_ascii_digit() || c == ',');
            reader.eat("}").then_some(())?;
        } else if !(reader.eat("?") || reader.eat("*") || reader.eat("+")) {
            return Some(String::new());
        }
        reader.eat("?");
        Some(start[..start.len() - reader.rest.len()].to_owned())
    }
}
