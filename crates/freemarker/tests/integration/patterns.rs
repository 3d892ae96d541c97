//! Compares regular expressions with those of Java.

#[path = "../../../../tests/fixtures/java-patterns/cases.rs"]
mod cases;

use keyraft_freemarker::Text;
use serde_json::json;

use crate::support::{model, render, render_with};

#[test]
fn pattern_matches_as_in_java_or_is_refused() {
    cases::assert_agrees_with_java("freemarker", |pattern, text| {
        let model = model(&json!({"pattern": pattern, "text": text}), Text::trusted);
        let matches = render_with("${text?matches(pattern)?c}", &model, false).ok()?;
        let marked = render_with("${text?replace(pattern, '<$0>', 'r')?no_esc}", &model, false).ok()?;
        Some(json!({"matches": matches == "true", "marked": marked}))
    });
}

#[test]
fn end_anchor_before_a_final_line_break_adds_no_group() {
    assert_eq!(render(r"${'a\n'?matches('(a)$')[0]?groups?size}").unwrap(), "2");
    assert!(render(r"${'a\n'?replace('(a)$', '$2', 'r')}").is_err());
}
