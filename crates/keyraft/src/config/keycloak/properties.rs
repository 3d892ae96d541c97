//! Parses Java's properties format, in which `keycloak.conf` is written.

/// One `key=value` of a file.
#[derive(PartialEq, Eq)]
pub(super) struct Property {
    pub(super) key: String,
    pub(super) value: String,
    /// The line on which it starts, counted from 1.
    pub(super) line: usize,
}

keyraft_model::redacted_debug!(Property: key, line);

/// Parses the properties in the order of the file. Every input is a valid properties file.
pub(super) fn parse(text: &str) -> Vec<Property> {
    let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_start).zip(1..);
    let mut properties = Vec::new();
    while let Some((first, line)) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut joined = first.to_owned();
        while joined.chars().rev().take_while(|letter| *letter == '\\').count() % 2 == 1 {
            joined.pop();
            joined.push_str(lines.next().map_or("", |(next, _)| next));
        }
        let (key, rest) = joined.split_at(joined.find(['=', ':', ' ', '\t']).unwrap_or(joined.len()));
        let rest = rest.trim_start();
        let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
        properties.push(Property { key: unescape(key), value: unescape(value), line });
    }
    properties
}

fn unescape(text: &str) -> String {
    let (mut units, mut letters) = (Vec::new(), text.chars());
    while let Some(letter) = letters.next() {
        let letter = match (letter == '\\').then(|| letters.next()).flatten() {
            None => letter,
            Some('t') => '\t',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('f') => '\u{c}',
            Some('u') => match letters.as_str().get(..4).and_then(|hex| u16::from_str_radix(hex, 16).ok()) {
                Some(unit) => {
                    units.push(unit);
                    letters.nth(3);
                    continue;
                }
                None => 'u',
            },
            Some(other) => other,
        };
        units.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_have_comments_three_separators_continuations_and_escapes() {
        let text = "\u{feff}# no\n! no\r\n a = b=c\r\nd:e\\\n   f\ng h\\\\\ni=\\u00e9\\t\\:\\uZ\nj\nk=\\";

        let parsed = parse(text);

        let found: Vec<_> = parsed.iter().map(|it| (&*it.key, &*it.value, it.line)).collect();
        assert_eq!(
            found,
            [
                ("a", "b=c", 3),
                ("d", "ef", 4),
                ("g", "h\\", 6),
                ("i", "é\t:uZ", 7),
                ("j", "", 8),
                ("k", "", 9)
            ]
        );
    }
}
