//! The expected matches are those of `java.util.regex`.

#[path = "../../../../tests/fixtures/java-patterns/cases.rs"]
mod cases;

use super::*;

#[test]
fn pattern_matches_as_in_java_or_is_refused() {
    cases::assert_agrees_with_java("authz", |pattern, text| {
        let matches = Pattern::new(pattern)?.test(text)?;
        Some(serde_json::json!({"matches": matches}))
    });
}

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
    for (part, times) in [("(?=a)", 65), ("(?=a{30000})", 2), ("a{200000}", 1), ("(", 5_000)] {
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

#[test]
fn construct_with_another_meaning_is_refused() {
    for text in [
        "[a-z]++a",
        "a{2}+",
        "a{2}{3}",
        "a{ 2}",
        "[[:alpha:]]+",
        "[a[b]]",
        "[a&&b]",
        "a)|(b",
        "(?U)a",
        "(?iu)é",
        r"\v",
        r"(a)\1",
        "(?<=a)b",
        "a(?=b)b",
        "(?=a)?b",
        "(?>a)",
        "((?=a)a)(b)",
        r"\Qa\E",
        r"\b{start}a",
        r"\u{61}",
        r"\p{Latin}",
        "(?x)[a b]",
    ] {
        assert!(Pattern::new(text).is_none(), "{text}");
    }
}

#[test]
fn accepted_pattern_matches_as_in_java() {
    for (text, good, bad) in [
        (r"^(?=.*\d).{8,}$|^.{20,}$", "correct-horse-battery-staple", "correct-horse"),
        (r"^.{20,}$|^(?=.*\d).{8,}$", "correct-7", "horse-7"),
        ("(?i)(?!a).|aa", "AA", "A"),
        (r"((?=.*\d)(?=.*[a-z]).{6,20})", "horse7", "horses"),
        ("a.b", "a-b", "a\rb"),
        ("a(?s).b", "a\nb", "ab"),
        ("((?i)a)a", "Aa", "AA"),
        ("(?i)[Z-a]", "z", "b"),
        ("(?i)[^a]é", "bé", "bÉ"),
        (r"(?i)\p{Lu}\P{Lower}", "é1", "éA"),
        (r"[\w-.]+", "a-.", "/"),
        ("[--/][]a]", ".]", "a]"),
        ("[.+]+?x", ".+x", "ax"),
        ("(?x) a + # comment\n b", "aab", "a b"),
        (r"\<\p{L}+\>", "<é>", "é"),
        (r"^(?!x)(?i:a|b)\.", "B.", "b-"),
        ("^a$", "a", "a\n"),
    ] {
        let pattern = Pattern::new(text).expect(text);

        assert_eq!((pattern.test(good), pattern.test(bad)), (Some(true), Some(false)), "{text}");
    }
}

#[test]
fn text_in_which_java_places_an_anchor_differently_has_no_result() {
    for (text, good, undecided) in
        [("(?!root$)(?s).*", "ann", "root\n"), (r"(?m)^a$\s*", "a", "a\r "), (r"a\b.", "a-", "a\u{301}")]
    {
        let pattern = Pattern::new(text).expect(text);

        assert_eq!((pattern.test(good), pattern.test(undecided)), (Some(true), None), "{text}");
        assert!(!pattern.matches(undecided), "{text}");
    }
}
