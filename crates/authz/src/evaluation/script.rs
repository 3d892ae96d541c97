//! Recognises Keycloak's default JavaScript policy. No script is run.

/// Whether a script is `$evaluation.grant();`, apart from comments and white space.
pub(super) fn only_grants(code: &str) -> bool {
    let mut tokens = ["$evaluation", ".", "grant", "(", ")"].into_iter();
    let rest = tokens.try_fold(code, |rest, token| next_token(rest).strip_prefix(token)).map(next_token);
    rest.is_some_and(|rest| next_token(rest.strip_prefix(';').unwrap_or(rest)).is_empty())
}

/// Skips comments and white space.
fn next_token(mut code: &str) -> &str {
    loop {
        code = code.trim_start();
        if let Some(comment) = code.strip_prefix("//") {
            code = comment.split_once(['\n', '\r', '\u{2028}', '\u{2029}']).unwrap_or_default().1;
        } else if let Some((_, rest)) = code.strip_prefix("/*").and_then(|comment| comment.split_once("*/")) {
            code = rest;
        } else {
            return code;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::only_grants;

    #[test]
    fn only_the_default_script_is_recognised() {
        for (code, expected) in [
            (
                "// by default, grants any permission associated with this policy\n$evaluation.grant();\n",
                true,
            ),
            ("/* a */ $evaluation . grant ( ) // b", true),
            ("// $evaluation.grant();", false),
            ("$evaluation.grant(); $evaluation.deny();", false),
            ("$evaluation.grant(); // a\u{2028}$evaluation.deny();", false),
            ("if (false) $evaluation.grant();", false),
            ("$evaluation.gr ant();", false),
            ("$evaluation.grant(); /*", false),
            ("", false),
        ] {
            assert_eq!(only_grants(code), expected, "{code}");
        }
    }
}
