//! Finds the constructs that the engine accepts with another meaning than Java's.

/// Java's `.`, which matches none of its line terminators.
const DOT: &str = r"[^\n\r\x{85}\x{2028}\x{2029}]";

/// Rewrites an expression so that the engine reads it as Java does; `None` if that is not possible.
pub(super) fn translate(text: &str) -> Option<String> {
    let start = text.strip_prefix('^').unwrap_or(text);
    let has_look_ahead = start.starts_with("(?=") || start.starts_with("(?!");
    let (mut out, mut chars) = (String::new(), text.chars());
    let (mut depth, mut in_class, mut after_quantifier, mut dot_is_all) = (0usize, false, false, false);
    while let Some(c) = chars.next() {
        let follows_quantifier = std::mem::take(&mut after_quantifier);
        let rest = chars.as_str();
        match c {
            '\\' => {
                out.push_str(&escape(&mut chars)?);
                continue;
            }
            // Java nests classes, and has no `[:alpha:]`.
            '[' if in_class => return None,
            '[' if rest.starts_with(']') || rest.starts_with("^]") => return None,
            '[' | ']' => in_class = c == '[',
            _ if in_class => {}
            '.' if !dot_is_all => {
                out.push_str(DOT);
                continue;
            }
            // A possessive quantifier would be read as a second repetition.
            '+' | '*' | '{' if follows_quantifier => return None,
            '+' | '*' | '?' | '}' => after_quantifier = true,
            '(' => {
                depth += 1;
                let flags = rest.strip_prefix('?').unwrap_or_default();
                let end = flags.find(|c: char| !c.is_ascii_alphabetic() && c != '-').unwrap_or(flags.len());
                let is_global = out.is_empty() && flags[end..].starts_with(')');
                match &flags[..end] {
                    "" | "i" | "-i" => {}
                    "s" | "is" | "si" if is_global => dot_is_all = true,
                    _ => return None,
                }
            }
            ')' => depth = depth.checked_sub(1)?,
            // A leading look-ahead is tested apart, but in Java it belongs to the first alternative only.
            '|' if depth == 0 && has_look_ahead => return None,
            _ => {}
        }
        out.push(c);
    }
    Some(out)
}

/// Translates the escape sequence that follows a backslash.
fn escape(chars: &mut std::str::Chars<'_>) -> Option<String> {
    match chars.next()? {
        'v' | 'U' => None,
        // The engine has word boundaries in their place.
        c @ ('<' | '>') => Some(c.to_string()),
        c @ ('p' | 'P' | 'x') if chars.as_str().starts_with('{') => {
            let (argument, rest) = chars.as_str().split_once('}')?;
            *chars = rest.chars();
            Some(format!("\\{c}{argument}}}"))
        }
        c => Some(format!("\\{c}")),
    }
}

#[cfg(test)]
mod tests {
    use crate::pattern::Pattern;

    #[test]
    fn construct_with_another_meaning_is_refused() {
        for text in [
            "a*+a",
            "a{2}+",
            "[[:alpha:]]",
            "[a[b]]",
            "[a&&b]",
            "a)|(b",
            "(?=a)a|b",
            "(?U)a",
            "(?m)^a",
            "a(?s).",
            r"\v",
            r"(a)\1",
            "(?<=a)b",
            r"\Qa\E",
        ] {
            assert!(Pattern::exact(text).is_none(), "{text}");
        }
    }

    #[test]
    fn accepted_pattern_matches_as_in_java() {
        for (text, good, bad) in [
            ("a.b", "a-b", "a\rb"),
            ("(?s)a.b", "a\nb", "ab"),
            ("[.+]+?x", ".+x", "ax"),
            (r"\<\p{L}+\>", "<é>", "é"),
            (r"^(?!x)(?i:a|b)\.", "B.", "b-"),
        ] {
            let pattern = Pattern::exact(text).expect(text);

            assert!(pattern.matches(good) && !pattern.matches(bad), "{text}");
        }
    }
}
