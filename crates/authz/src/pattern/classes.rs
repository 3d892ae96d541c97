//! Reads Java's characters, escapes and character classes as sets of code points.

use std::fmt::Write as _;

use regex_syntax::hir::{ClassUnicode, ClassUnicodeRange};

use super::{dialect::Flags, properties};

/// The most properties in one pattern; each may expand to hundreds of ranges.
const MAX_PROPERTIES: usize = 64;
/// The most parts of one class. Each is merged into all those before it.
const MAX_ITEMS: usize = 1_024;

/// A position in a pattern.
pub(super) struct Reader<'a> {
    pub(super) rest: &'a str,
    pub(super) flags: Flags,
    /// The number of properties before it.
    pub(super) properties: usize,
}

enum Item {
    Char(char),
    Class(ClassUnicode),
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { rest: text, flags: Flags::default(), properties: 0 }
    }

    /// Skips `prefix`, and returns whether it was there.
    pub(super) fn eat(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }

    pub(super) fn next_char(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    pub(super) fn take_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let (taken, rest) = self.rest.split_at(self.rest.find(|c| !is_wanted(c)).unwrap_or(self.rest.len()));
        self.rest = rest;
        taken
    }

    fn take(&mut self, bytes: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(bytes)?;
        self.rest = rest;
        Some(taken)
    }

    /// Reads an escape's argument, which is in braces or else has that length.
    fn argument(&mut self, length: usize) -> Option<&'a str> {
        if !self.eat("{") {
            return self.take(length);
        }
        let argument = self.take_while(|c| c != '}');
        self.eat("}").then_some(argument)
    }

    /// Reads the character or escape that starts with `first`, outside a class.
    pub(super) fn single(&mut self, first: char) -> Option<ClassUnicode> {
        Some(match self.item(first)? {
            Item::Char(c) => self.range(c, c),
            Item::Class(class) => class,
        })
    }

    /// Reads a class after its `[`. A `]` in the first place stands for itself.
    pub(super) fn bracketed(&mut self) -> Option<ClassUnicode> {
        let is_negated = self.eat("^");
        let mut class = ClassUnicode::empty();
        for _ in 0..MAX_ITEMS {
            class.union(&match self.class_item()? {
                Item::Char(start) if !self.rest.starts_with("-]") && self.eat("-") => {
                    match self.class_item()? {
                        Item::Char(end) if start <= end => self.range(start, end),
                        _ => return None,
                    }
                }
                Item::Char(c) => self.range(c, c),
                Item::Class(part) => part,
            });
            if self.eat("]") {
                return Some(negated_if(is_negated, class));
            }
        }
        None
    }

    fn class_item(&mut self) -> Option<Item> {
        match self.next_char()? {
            // Java nests and intersects classes, so that its `[[:alpha:]]` is not what the author has meant.
            '[' => None,
            '&' if self.rest.starts_with('&') => None,
            c if self.flags.has('x') && (c == '#' || is_space(c)) => None,
            c => self.item(c),
        }
    }

    fn item(&mut self, first: char) -> Option<Item> {
        if first != '\\' {
            return Some(Item::Char(first));
        }
        let letter = self.next_char()?;
        let class = match letter {
            'd' | 'D' => of_ranges(&[('0', '9')]),
            's' | 'S' => of_ranges(&[('\t', '\r'), (' ', ' ')]),
            'w' | 'W' => of_ranges(&[('0', '9'), ('A', 'Z'), ('_', '_'), ('a', 'z')]),
            'p' | 'P' if self.properties < MAX_PROPERTIES => {
                self.properties += 1;
                properties::class(self.argument(1)?, self.flags.has('i'))?
            }
            _ => return self.escaped_char(letter).map(Item::Char),
        };
        Some(Item::Class(negated_if(letter.is_ascii_uppercase(), class)))
    }

    fn escaped_char(&mut self, letter: char) -> Option<char> {
        match letter {
            'a' => Some('\x07'),
            'f' => Some('\x0c'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'x' => code_point(self.argument(2)?),
            'u' => code_point(self.take(4)?),
            _ => (!letter.is_ascii_alphanumeric()).then_some(letter),
        }
    }

    /// Returns a range, under the flag `i` with the other case of its ASCII letters.
    fn range(&self, start: char, end: char) -> ClassUnicode {
        let mut ranges = vec![(start, end)];
        if self.flags.has('i') {
            let letters = (start.max('A')..=end.min('z'))
                .flat_map(|c| [c.to_ascii_lowercase(), c.to_ascii_uppercase()]);
            ranges.extend(letters.map(|c| (c, c)));
        }
        of_ranges(&ranges)
    }
}

fn code_point(hex: &str) -> Option<char> {
    char::from_u32(u32::from_str_radix(hex, 16).ok()?).filter(|_| !hex.starts_with('+'))
}

fn of_ranges(ranges: &[(char, char)]) -> ClassUnicode {
    ClassUnicode::new(ranges.iter().map(|(start, end)| ClassUnicodeRange::new(*start, *end)))
}

fn negated_if(is_negated: bool, mut class: ClassUnicode) -> ClassUnicode {
    if is_negated {
        class.negate();
    }
    class
}

pub(super) fn all_except(chars: &[char]) -> ClassUnicode {
    negated_if(true, ClassUnicode::new(chars.iter().map(|c| ClassUnicodeRange::new(*c, *c))))
}

pub(super) fn is_space(c: char) -> bool {
    matches!(c, '\t'..='\r' | ' ')
}

/// Writes a class in the engine's syntax; `None` for an empty one, which that lacks.
pub(super) fn write(class: &ClassUnicode) -> Option<String> {
    match class.ranges() {
        [] => None,
        [only] if only.start() == only.end() => Some(format!(r"\x{{{:x}}}", u32::from(only.start()))),
        ranges => {
            let mut text = String::from("[");
            for range in ranges {
                write!(text, r"\x{{{:x}}}-\x{{{:x}}}", u32::from(range.start()), u32::from(range.end()))
                    .ok()?;
            }
            Some(text + "]")
        }
    }
}
