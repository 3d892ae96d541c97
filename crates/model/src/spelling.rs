//! Finds the known name that a misspelled one was meant to be.

/// The length from which a name may be two edits away. Shorter names would match unrelated words.
const LONG: usize = 8;

/// Returns the known name of which `name` is a near miss; `None` if it is known itself, or resembles none.
///
/// Case, spaces and the separators `-`, `_` and `.` are ignored. Beyond that, one character may be added, missing, replaced or
/// swapped with the next, or two in a name of eight or more. The closest name wins, and then the first.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let written = letters(name);
    let mut near = Vec::new();
    for candidate in known {
        if candidate == name {
            return None;
        }
        let meant = letters(candidate);
        let limit = if meant.len() < LONG { 1 } else { 2 };
        near.extend((0..=limit).find(|edits| is_within(&written, &meant, *edits)).zip(Some(candidate)));
    }
    near.into_iter().min_by_key(|(edits, _)| *edits).map(|(_, candidate)| candidate)
}

fn letters(name: &str) -> Vec<char> {
    let counts = |letter: &char| !letter.is_whitespace() && !['-', '_', '.'].contains(letter);
    name.chars().filter(counts).flat_map(char::to_lowercase).collect()
}

/// Whether that many edits turn `a` into `b`. Unlike a full edit distance, it takes linear time, so it suits request input.
fn is_within(a: &[char], b: &[char], edits: u8) -> bool {
    let common = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    let a = &a[common..];
    let b = &b[common..];
    let rest_matches = |in_a: usize, in_b: usize| {
        edits > 0 && a.get(in_a..).zip(b.get(in_b..)).is_some_and(|(a, b)| is_within(a, b, edits - 1))
    };
    let is_swap = a.first() == b.get(1) && a.get(1) == b.first();
    a == b
        || rest_matches(1, 0)
        || rest_matches(0, 1)
        || rest_matches(1, 1)
        || (is_swap && rest_matches(2, 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearest_name_is_found_only_for_a_near_miss() {
        for (name, expected) in [
            ("if", None),
            ("roles", None),
            ("IF ", Some("if")),
            ("fi", Some("if")),
            ("iff", Some("if")),
            ("Roles", Some("roles")),
            ("rule", Some("role")),
            ("note", None),
            ("batchSize", Some("batch-size")),
            ("bach_sise", Some("batch-size")),
            ("bag-size", None),
            ("", None),
        ] {
            assert_eq!(nearest(name, ["if", "role", "roles", "batch-size"]), expected, "{name}");
        }
    }
}
