//! Folding of names for comparison and search.

use unicode_normalization::UnicodeNormalization;

/// Folds a username or email address as Keycloak stores it: lower case, nothing else.
pub fn lower(text: &str) -> String {
    text.to_lowercase()
}

/// Folds text for a search column: NFKC, then lower case. Never use it to identify a user.
pub fn search_key(text: &str) -> String {
    text.nfkc().collect::<String>().to_lowercase()
}

/// Evaluates SQL's `text LIKE pattern ESCAPE '!'`: `%` matches any string and `_` one character.
pub fn is_like(text: &str, pattern: &str) -> bool {
    let text: Vec<char> = text.chars().collect();
    let pattern: Vec<char> = pattern.chars().collect();
    // The position of the last `%`, and how much of the text it has matched so far.
    let mut any: Option<(usize, usize)> = None;
    let mut at = 0;
    let mut next = 0;
    while at < text.len() {
        let is_escaped = pattern.get(next) == Some(&'!');
        let wanted = pattern.get(next + usize::from(is_escaped));
        if !is_escaped && wanted == Some(&'%') {
            any = Some((next + 1, at));
            next += 1;
        } else if wanted == Some(&text[at]) || !is_escaped && wanted == Some(&'_') {
            at += 1;
            next += 1 + usize::from(is_escaped);
        } else if let Some((after, taken)) = any {
            any = Some((after, taken + 1));
            (at, next) = (taken + 1, after);
        } else {
            return false;
        }
    }
    pattern[next..].iter().all(|left| *left == '%')
}

/// Whether a name contains a search term, ignoring case, with `%` and `_` as in [`is_like`].
pub fn holds(name: &str, part: &str) -> bool {
    is_like(&lower(name), &format!("%{}%", lower(part).replace('!', "!!")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_key_folds_more_than_lower() {
        assert_eq!(search_key("ﬁlm"), "film");
        assert_eq!(lower("ﬁLM"), "ﬁlm");
    }

    #[test]
    fn like_patterns_match_as_in_sql() {
        for (text, pattern) in [
            ("alice", "al%"),
            ("alice", "%lic%"),
            ("alice", "a_i%e"),
            ("50%", "50!%"),
            ("a!b", "a!!b"),
            ("", "%"),
        ] {
            assert!(is_like(text, pattern), "{text} {pattern}");
        }
        for (text, pattern) in [("alice", "lic%"), ("alice", "alic"), ("50x", "50!%"), ("a", "a_"), ("", "a")]
        {
            assert!(!is_like(text, pattern), "{text} {pattern}");
        }
    }

    #[test]
    fn search_matches_substrings_and_wildcards() {
        assert!(holds("View-Users", "w-u") && holds("view-users", "VIEW_") && holds("a!b", "!"));
        assert!(!holds("view-users", "view!") && !holds("", "_"));
    }
}
